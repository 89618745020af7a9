# A GitHub workflow that records the cluster every night, and checks pull requests against that recording.
# Replace OWNER, REF (a commit hash), the overlay `prod`, and the Service of Prometheus. See docs/pull-requests.md.
name: stowplan
on:
  schedule:
  - cron: "17 3 * * *"
  workflow_dispatch:
  pull_request:
    types: [opened, synchronize, reopened, labeled, unlabeled]
permissions:
  contents: read
jobs:
  record:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-24.04
    environment: cluster # It holds the secret, and allows only the default branch.
    steps:
    # GitHub documents no payload for the event `schedule`, so this step asks the API.
    - name: Refuse a public repository
      env:
        TOKEN: ${{ github.token }}
      run: |
        repository=$(curl -fsS --retry 3 -H "Authorization: Bearer $TOKEN" "$GITHUB_API_URL/repos/$GITHUB_REPOSITORY")
        if [ "$(jq .private <<<"$repository")" != true ]; then
          echo "::error::Nothing was recorded, since anyone could read the recording from the cache. Use a private repository."
          exit 1
        fi
    - run: pipx install 'stowplan[aws,devices] @ git+https://github.com/OWNER/stowplan@REF'
    - name: Record a day
      env:
        KUBECONFIG: ${{ runner.temp }}/kubeconfig
        KUBECONFIG_TEXT: ${{ secrets.KUBECONFIG }}
      run: |
        printenv KUBECONFIG_TEXT > "$KUBECONFIG"
        stowplan snapshot --history 24h --prometheus-service monitoring/prometheus-operated:9090 day.stowplan
    - name: Run the unchanged cluster
      run: stowplan plan --snapshot day.stowplan --seeds 3
    - uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        key: stowplan-REF-${{ github.run_id }}
        path: |
          day.stowplan
          stowplan-plan
  check:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    # Only a push cancels a run, since a cancelled run of the newest commit blocks the merge. Other events get a group
    # of their own: within a group, GitHub cancels waiting runs even without cancel-in-progress.
    concurrency:
      group: stowplan-${{ github.event.number }}-${{ github.event.action == 'synchronize' && 'push' || github.run_id }}
      cancel-in-progress: true
    permissions:
      contents: read
      pull-requests: write
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        path: new
        fetch-depth: 2
        persist-credentials: false
    # The checkout is GitHub's merge commit, so its first parent lacks only this pull request.
    - run: |
        git -C new worktree add --detach ../old HEAD^1
        kubectl kustomize old/prod > old.yaml
        kubectl kustomize new/prod > new.yaml
    - uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        key: stowplan-REF-${{ github.run_id }}
        restore-keys: stowplan-REF-
        fail-on-cache-miss: true
        path: |
          day.stowplan
          stowplan-plan
    - uses: OWNER/stowplan/deploy/github-action@REF
      with:
        base: old.yaml
        files: new.yaml
        accept-label: capacity-reviewed
        quiet: true
        results: stowplan-plan
        args: --snapshot=day.stowplan
