#!/usr/bin/env bash
# Sets the version of the package, the chart, the image and the install commands, and dates the changelog.
#
#   deploy/set-version.sh VERSION      or: make version VERSION=1.2.3
set -euo pipefail

version=${1:-}
if [[ ! $version =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]]; then
    echo "set-version.sh: '$version' is not a version such as 1.2.3" >&2
    exit 2
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."
if ! grep -qE "^## (Unreleased$|$version )" CHANGELOG.md; then
    echo "set-version.sh: CHANGELOG.md needs a section '## Unreleased' that says what is new in $version" >&2
    exit 2
fi

rewrite() {
    local rule=$1 file
    for file in "${@:2}"; do
        sed -E -i.old "$rule" "$file"
        rm "$file.old"
    done
}

number='[0-9]+\.[0-9]+\.[0-9]+'
rewrite "s/^(__version__ = \")$number/\1$version/" scheduler/stowplan_scheduler/__init__.py
rewrite "s/^(version|appVersion): $number/\1: $version/" deploy/helm/stowplan/Chart.yaml
rewrite "s/(newTag: |stowplan:|IMAGE:)$number/\1$version/g" deploy/kustomize/base/kustomization.yaml README.md docs/deploy.md
rewrite "s/^## Unreleased$/## $version ($(date -u +%F))/" CHANGELOG.md
