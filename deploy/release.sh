#!/usr/bin/env bash
# Builds the files of a release into DIRECTORY: the wheel, the chart with IMAGE as its default repository, crds.yaml,
# and the version's section of the changelog as notes.md.
#
#   deploy/release.sh TAG IMAGE DIRECTORY      as in: deploy/release.sh v1.2.3 registry.example.com/stowplan dist
#
# Needs helm and `make venv`. It publishes nothing: .github/workflows/release.yaml does.
set -euo pipefail

if [ $# -ne 3 ]; then
    echo "usage: deploy/release.sh TAG IMAGE DIRECTORY" >&2
    exit 2
fi
tag=$1 image=$2 out=$3
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
version=$(awk -F '"' '/^__version__/ {print $2}' "$root/scheduler/stowplan_scheduler/__init__.py")
if [ "$tag" != "v$version" ]; then
    echo "release.sh: the tag is $tag, but the code has version $version" >&2
    exit 2
fi
if [[ ! $image =~ ^([a-z0-9.:_-]+/)+[a-z0-9._-]+$ ]]; then
    echo "release.sh: '$image' is not an image repository such as registry.example.com/stowplan" >&2
    exit 2
fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cp -RL "$root/deploy/helm/stowplan" "$scratch"
sed -e '/# No image is published/d' -e "s|^  repository: stowplan\$|  repository: $image|" \
    "$root/deploy/helm/stowplan/values.yaml" >"$scratch/stowplan/values.yaml"
helm package "$scratch/stowplan" --destination "$out"
for file in "$root"/crds/*.stowplan.io.yaml; do echo --- && cat "$file"; done >"$out/crds.yaml"
awk -v version="$version" '/^## / {inside = $2 == version; next} inside' "$root/CHANGELOG.md" >"$out/notes.md"
"${PYTHON:-$root/.venv/bin/python}" -m pip wheel --quiet --no-deps --no-build-isolation --no-index --wheel-dir "$out" "$root"
