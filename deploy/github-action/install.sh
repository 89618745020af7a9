#!/usr/bin/env bash
# Installs this checkout of Stowplan for $PYTHON into $RUNNER_TEMP/stowplan. Every download is checked by its hash.
set -euo pipefail

deploy=$(cd "$(dirname "$0")/.." && pwd)
if [[ -f ${PIP_CERT:-} ]]; then PIP_CERT=$(realpath "$PIP_CERT"); fi
# In the workspace, pip and uv would read the modules and settings of the pull request.
cd "$(mktemp -d "$RUNNER_TEMP/stowplan-install.XXXXXX")"

"$PYTHON" -m pip install --quiet --disable-pip-version-check --no-deps --require-hashes --only-binary :all: \
  --target . -r "$deploy/github-action/uv-requirements.txt"

venv=$RUNNER_TEMP/stowplan
# An earlier step of the same job may have made it already.
bin/uv venv --quiet --allow-existing --python "$PYTHON" "$venv"
packages=(--quiet --no-deps --require-hashes --only-binary :all:
  -r "$deploy/image/requirements.txt" -r "$deploy/image/build-requirements.txt")
# uv is several times faster, but reads none of pip's settings, such as a CA in pip.conf. pip has just reached the index.
if ! bin/uv pip install --python "$venv" --system-certs ${PIP_CERT:+--cert "$PIP_CERT"} "${packages[@]}"; then
  echo "::notice::uv could not install the packages, so pip installs them, which takes longer"
  "$PYTHON" -m pip --python "$venv" install --disable-pip-version-check --no-compile "${packages[@]}"
fi
bin/uv pip install --quiet --python "$venv" --no-deps --no-index --no-build-isolation "$deploy/.."
