name: Prepare the runner
description: The runner has conda, Chrome and a Go that fetches the toolchain of go.mod. .ci/run installs the rest.
runs:
  using: composite
  steps:
  - name: micromamba
    shell: bash
    run: |
      "$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
      sudo install "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      echo GOTOOLCHAIN=auto >> "$GITHUB_ENV"
  # A job has no root, and Ubuntu's AppArmor refuses it the `unshare -rn` in which Argo CD is tested.
  - name: Allow user namespaces
    shell: bash
    run: sudo sysctl --write kernel.apparmor_restrict_unprivileged_userns=0
