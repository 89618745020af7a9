name: Stowplan plan
description: Simulates a pull request's manifests on your cluster's recorded load, and keeps one comment with the answer.
inputs:
  files:
    description: The rendered manifests after the change. Files or directories, one per line.
    required: true
  base:
    description: The rendered manifests before the change, one per line. Without them, drift counts as part of the change.
    default: ""
  fail-on:
    description: The results that fail the step, as for --fail-on. Empty never fails on a result. To limit the cost, set max-cost-increase.
    default: harm,not-evaluated
  max-cost-increase:
    description: Fails the step if the cost rises by more than this, as an amount a month (200) or a percentage (5%). Empty sets no limit.
    default: ""
  quick:
    description: Only the workloads that the change can reach run, unless the rest of the cluster matters, as for --quick. With false, the whole cluster always runs.
    default: "true"
  quiet:
    description: With true, a change that passes and leaves capacity alone gets the job summary, and only updates a comment that exists.
    default: "false"
  accept-label:
    description: A label that accepts the gaps that were shown when it was set. Run the workflow on labeled and unlabeled too.
    default: ""
  args:
    description: More arguments of stowplan plan, one per line, as in --history=48h.
    default: ""
  name:
    description: Tells the comments and reports of several plans apart. Letters, digits, dots, hyphens and underscores.
    default: plan
  results:
    description: The results directory. Cache it to reuse the runs of the unchanged cluster. Empty uses a temporary one.
    default: ""
  token:
    description: A token that may write pull requests. Empty posts no comment.
    default: ${{ github.token }}
outputs:
  results:
    description: The results directory, with comparison.json and report.html.
    value: ${{ steps.plan.outputs.results }}
runs:
  using: composite
  steps:
  - id: python
    uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
    with:
      python-version: "3.12"
      update-environment: false
  - name: Install Stowplan
    shell: bash
    env:
      PYTHON: ${{ steps.python.outputs.python-path }}
    run: |
      # On a self-hosted runner, this Python does not find libpython by itself.
      export LD_LIBRARY_PATH="${PYTHON%/bin/*}/lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
      bash "$GITHUB_ACTION_PATH/install.sh"
  - id: plan
    name: Plan
    shell: bash
    # Inputs pass through the environment, so that the shell never reads them as code.
    env:
      PYTHON: ${{ steps.python.outputs.python-path }}
      STOWPLAN: ${{ runner.temp }}/stowplan/bin/stowplan
      FILES: ${{ inputs.files }}
      BASE: ${{ inputs.base }}
      FAIL_ON: ${{ inputs.fail-on }}
      MAX_COST_INCREASE: ${{ inputs.max-cost-increase }}
      QUICK: ${{ inputs.quick }}
      QUIET: ${{ inputs.quiet }}
      ACCEPT_LABEL: ${{ inputs.accept-label }}
      ARGS: ${{ inputs.args }}
      NAME: ${{ inputs.name }}
      RESULTS: ${{ inputs.results }}
      GH_TOKEN: ${{ inputs.token }}
      PULL_REQUEST: ${{ github.event.pull_request.number }}
    run: |
      export LD_LIBRARY_PATH="${PYTHON%/bin/*}/lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
      bash "$GITHUB_ACTION_PATH/plan.sh"
  - name: Keep the report
    if: ${{ !cancelled() && steps.plan.outputs.upload }}
    uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
    with:
      name: stowplan-${{ inputs.name }}
      path: |
        ${{ steps.plan.outputs.results }}/report.html
        ${{ steps.plan.outputs.results }}/comparison.json
      overwrite: true
