# A GitHub workflow that keeps one pull request open with Stowplan's advice. Copy it to .github/workflows.
# Replace OWNER, REF (a commit hash), the overlay `prod`, and the Service of Prometheus. See docs/adopt-advice.md.
name: stowplan-advice
on:
  schedule:
  - cron: "17 4 * * *"
  workflow_dispatch:
permissions:
  contents: write
  pull-requests: write
concurrency: stowplan-advice
jobs:
  advice:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    environment: cluster # It holds the secret, and allows only the default branch.
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        persist-credentials: true # The action pushes its branch with these.
    - name: Log in to the cluster
      env:
        KUBECONFIG_TEXT: ${{ secrets.KUBECONFIG }}
      run: |
        printenv KUBECONFIG_TEXT > "$RUNNER_TEMP/kubeconfig"
        echo "KUBECONFIG=$RUNNER_TEMP/kubeconfig" >> "$GITHUB_ENV"
    - uses: OWNER/stowplan/deploy/github-action/adopt@REF
      with:
        overlay: prod
        args: --prometheus-service=monitoring/prometheus-operated:9090
