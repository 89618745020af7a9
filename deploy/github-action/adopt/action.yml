name: Stowplan advice
description: Writes Stowplan's advice into your manifests and Helm values, checks the rendered result, and keeps one pull request open.
inputs:
  overlay:
    description: What is deployed to the cluster, one per line. Each is an overlay, a folder of plain manifests or a Helm values file.
    required: true
  folder:
    description: A component that the one overlay lists, and that gets the advice as patches. Empty edits the overlay itself.
    default: ""
  review:
    description: The name of the operator's review, such as nightly, whose advice is fetched. Empty runs stowplan tune --quick.
    default: ""
  args:
    description: Arguments that say where the cluster and its history are, one per line. Both tune and plan get them.
    default: ""
  advice-args:
    description: More arguments of stowplan tune, or with review of stowplan report, one per line, as in --only=shop or --helm-chart=charts/web.
    default: ""
  check-args:
    description: More arguments of stowplan plan, which checks the advice, one per line, as in --min-history=3d or --no-peak.
    default: ""
  fail-on:
    description: The results of the check that fail the step and keep the advice out of the pull request, as for --fail-on.
    default: harm,not-evaluated
  branch:
    description: The branch of the pull request. Give each folder its own.
    default: stowplan/advice
  token:
    description: A token that may write pull requests. The branch is pushed with the credentials of the checkout.
    default: ${{ github.token }}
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
      bash "$GITHUB_ACTION_PATH/../install.sh"
  - id: adopt
    name: Merge, check and propose
    shell: bash
    # Inputs pass through the environment, so that the shell never reads them as code.
    env:
      PYTHON: ${{ steps.python.outputs.python-path }}
      STOWPLAN: ${{ runner.temp }}/stowplan/bin/stowplan
      FOLDER: ${{ inputs.folder }}
      OVERLAY: ${{ inputs.overlay }}
      REVIEW: ${{ inputs.review }}
      ARGS: ${{ inputs.args }}
      ADVICE_ARGS: ${{ inputs.advice-args }}
      CHECK_ARGS: ${{ inputs.check-args }}
      FAIL_ON: ${{ inputs.fail-on }}
      BRANCH: ${{ inputs.branch }}
      GH_TOKEN: ${{ inputs.token }}
    run: |
      export LD_LIBRARY_PATH="${PYTHON%/bin/*}/lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
      bash "$GITHUB_ACTION_PATH/adopt.sh"
