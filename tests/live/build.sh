#!/usr/bin/env bash
# Builds the peers of the live checks from the Go module proxy: Karpenter with its kwok provider, kube-state-metrics, Cluster API.
# kwok and metrics-server are left to ../conformance/build.sh, as is the control plane that they live beside (rig).
#
#   tests/live/build.sh [--missing] [kwok|metrics-server|karpenter|kube-state-metrics|cluster-api]...   (default: the first three)
#
# Each is a module of its own with versions of its own, so that each is installed alone. Programs go to
# $STOWPLAN_BUILD/bin, by default to the user's cache folder; --missing leaves out those that are there. The paths are
# printed on stdout, progress goes to stderr.
# Exit codes: 0 built, 1 the build failed, 2 bad use, 3 there is no Go.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
out=${STOWPLAN_BUILD:-${XDG_CACHE_HOME:-$HOME/.cache}/stowplan}/bin

# Karpenter asks for the newer Go of the two; one toolchain for both shares what is compiled. Go fetches it as a module.
export GOTOOLCHAIN=${STOWPLAN_LIVE_GO:-go1.27.3+auto}
export CGO_ENABLED=0
export GOGC=${GOGC:-300} GOMEMLIMIT=${GOMEMLIMIT:-3GiB}

# The version is part of the file's name: another one is another program.
target_of() {
    case $1 in
        kwok | metrics-server) ;;
        karpenter) echo "sigs.k8s.io/karpenter/kwok v1.15.0" ;;
        kube-state-metrics) echo "k8s.io/kube-state-metrics/v2 v2.20.0" ;;
        cluster-api) echo "sigs.k8s.io/cluster-api v1.13.6" ;;
        *) echo "build.sh: unknown program '$1': one of kwok, metrics-server, karpenter, kube-state-metrics, cluster-api" >&2; return 2 ;;
    esac
}

module_directory() {
    go mod download -json "$1" | sed -n 's/^[[:space:]]*"Dir": "\(.*\)",$/\1/p'
}

# Cluster API's CRDs and webhook configurations are files of its module.
copy_config() {
    rm -rf "$file.config"
    cp -R "$(module_directory "$package@$version")/config" "$file.config"
    chmod -R u+w "$file.config"
}

# So are Karpenter's CRDs.
copy_definitions() {
    local folder module
    folder=$out/karpenter-$1.crds
    module=$(module_directory "sigs.k8s.io/karpenter@$1")
    rm -rf "$folder"
    mkdir "$folder"
    cp "$module"/pkg/apis/crds/*.yaml "$module"/kwok/apis/crds/*.yaml "$folder"
    chmod u+w "$folder"/*.yaml
}

missing=no
if [ "${1:-}" = --missing ]; then missing=yes; shift; fi
if [ $# -eq 0 ]; then set -- kwok metrics-server karpenter; fi
for name in "$@"; do target_of "$name" >/dev/null; done
mkdir -p "$out"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch" # outside of any module
for name in "$@"; do
    if [ -z "$(target_of "$name")" ]; then env -u GOTOOLCHAIN "$root/tests/conformance/build.sh" "$name"; continue; fi
    read -r package version <<<"$(target_of "$name")"
    file=$out/$name-$version
    if [ $missing = no ] || [ ! -x "$file" ]; then
        if ! command -v go >/dev/null; then
            echo "build.sh: no 'go' on PATH; install Go 1.26 or newer" >&2
            exit 3
        fi
        [ "$name" != karpenter ] || copy_definitions "$version"
        [ "$name" != cluster-api ] || copy_config
        echo "build.sh: building $name $version (minutes the first time)" >&2
        GOBIN=$scratch/bin go install -trimpath -gcflags all=-dwarf=false -ldflags "-s -w" "$package@$version" || exit 1
        # It is the only program there. A rename keeps one that runs right now whole.
        cp "$scratch"/bin/* "$file.new.$$"
        mv -f "$file.new.$$" "$file"
        rm -rf "$scratch/bin"
    fi
    echo "$file"
done
