# A GitHub workflow that records the cluster every night, and checks pull requests against that recording.
# Replace OWNER and REF, the overlay `prod`, and the Service of Prometheus. See docs/pull-requests.md.
name: stowplan
on:
  schedule:
  - cron: "17 3 * * *"
  workflow_dispatch:
  pull_request:
permissions:
  contents: read
jobs:
  record:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-24.04
    environment: cluster # It holds the secret, and allows only the default branch.
    steps:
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
    - uses: actions/cache/save@v4
      with:
        key: stowplan-REF-${{ github.run_id }}
        path: |
          day.stowplan
          stowplan-plan
  check:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      pull-requests: write
    steps:
    - uses: actions/checkout@v7
      with:
        ref: ${{ github.event.pull_request.base.sha }}
        path: old
    - uses: actions/checkout@v7
      with:
        path: new
    - run: |
        kubectl kustomize old/prod > old.yaml
        kubectl kustomize new/prod > new.yaml
    - uses: actions/cache/restore@v4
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
        fail-on: harm,not-evaluated
        quick: true
        results: stowplan-plan
        args: --snapshot=day.stowplan
