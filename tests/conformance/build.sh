#!/usr/bin/env bash
# Builds the Go programs that the tests and benchmarks compare with: the real kube-scheduler and the real controllers
# behind a JSON interface, a real control plane (etcd, kube-apiserver, kube-controller-manager, kube-scheduler), kwok,
# which plays its nodes and kubelets, and metrics-server.
#
#   tests/conformance/build.sh [--kubernetes RELEASE] [PROGRAM]...
#   tests/conformance/build.sh karpenter-RELEASE
#
# The programs are oracle, controllers, bench, rig, kwok and metrics-server, which are the default, and karpenter,
# cluster-autoscaler and e2e. The oracles of the two autoscalers only record answers anew; no test needs them.
# karpenter has dependencies of its own, and may need a newer Go. upstream.txt has the releases and their versions.
#
# The programs are written to $STOWPLAN_BUILD/bin, by default to the user's cache folder, never into the tree. Those of
# another release of Kubernetes than the default go to $STOWPLAN_BUILD/kubernetes-RELEASE/bin.
# The paths of what was built are printed on stdout, progress goes to stderr.
# Exit codes: 0 built, 1 the build failed, 2 bad use, 3 there is no Go, or it is too old.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=tests/conformance/pinned.sh
source "$root/tests/conformance/pinned.sh"
build=${STOWPLAN_BUILD:-${XDG_CACHE_HOME:-$HOME/.cache}/stowplan}
default_release=$(pinned release kubernetes)
release=$default_release
if [ "${1:-}" = --kubernetes ]; then
    release=${2:?build.sh: --kubernetes needs a release, such as $default_release}
    shift 2
fi
kubernetes=$(pinned version kubernetes "$release")
if [ "$release" != "$default_release" ]; then build=$build/kubernetes-$release; fi
out=$build/bin

# One set of flags for every program, so that they share the compiled packages of k8s.io/kubernetes: the second build takes seconds.
# -trimpath makes the result independent of the folder of the clone, so that another clone finds the same cache entries.
export CGO_ENABLED=0
# The compiler spends much of its time collecting garbage. This does not change what is built.
if [ "${STOWPLAN_QUICK_BUILD:-}" = 1 ]; then GOGC=${GOGC:-1000}; fi
export GOGC=${GOGC:-300} GOMEMLIMIT=${GOMEMLIMIT:-3GiB}
# The linker drops the debug information, so the compiler need not make it.
flags=(-trimpath -gcflags all=-dwarf=false -buildvcs=false -mod=readonly -ldflags "-s -w")
# Without inlining outside the standard library, they compile a third faster. They also run more slowly, so no benchmark may use them.
if [ "${STOWPLAN_QUICK_BUILD:-}" = 1 ]; then flags+=(-gcflags "all=-dwarf=false -l" -gcflags std=-dwarf=false); fi

module_of() {
    case $1 in
        oracle) echo "$root/tests/conformance/oracle" ;;
        controllers) echo "$root/tests/conformance/controllers" ;;
        bench) echo "$root/tests/benchmarks/upstream" ;;
        rig | e2e) echo "$root/tests/integration/rig" ;;
        karpenter | karpenter-*) echo "$root/tests/conformance/karpenter" ;;
        cluster-autoscaler) echo "$root/tests/live/cluster-autoscaler" ;;
        kwok | metrics-server) ;;
        *) echo "build.sh: unknown program '$1': one of oracle, controllers, bench, rig, kwok, metrics-server, karpenter, cluster-autoscaler, e2e" >&2; return 2 ;;
    esac
}

# Not a module of this tree. The version is part of the file's name.
install_module() {
    local name=$1 package=$2 version=$3
    local file=$out/$name-$version rig=$root/tests/integration/rig
    if [ ! -x "$file" ]; then
        require_go "$rig"
        echo "build.sh: building $name $version (a minute or two the first time)" >&2
        if [ "$name" = kwok ]; then
            # With the rig's versions of Kubernetes' libraries, nine tenths of its packages are compiled already.
            mkdir "$scratch/kwok.module"
            cp "$rig"/go.{mod,sum} "$scratch/kwok.module"
            go -C "$scratch/kwok.module" mod edit -require "sigs.k8s.io/kwok@$version"
            go -C "$scratch/kwok.module" build "${flags[@]}" -mod=mod -o "$scratch/kwok" "$package" || exit 1
        else
            (cd "$scratch" && GOBIN=$scratch go install -trimpath -gcflags all=-dwarf=false -ldflags "-s -w" "$package@$version") || exit 1
        fi
        cp "$scratch/$name" "$file.new.$$"
        mv -f "$file.new.$$" "$file"
    fi
    echo "$file"
}

# Asked inside the module: a Go that may fetch a newer toolchain answers with that one.
require_go() {
    local module=$1 need have
    need=$(awk '$1 == "go" {print $2; exit}' "$module/go.mod")
    if ! command -v go >/dev/null; then
        echo "build.sh: no 'go' on PATH; install Go $need or newer" >&2
        return 3
    fi
    have=$(cd "$module" && go env GOVERSION 2>/dev/null) || have=$(go version | awk '{print $3}')
    have=${have#go}
    if [ "$(printf '%s\n' "$need" "$have" | sort -V | head -n 1)" != "$need" ]; then
        echo "build.sh: Go $have is too old for $module; install Go $need or newer" >&2
        return 3
    fi
}

# Copies a module, and points its go.mod at the chosen release of Kubernetes and at that release's staging modules.
copy_for_release() {
    local module=$1 copy=$2 upstream staging
    cp -R "$module" "$copy"
    cd "$copy"
    upstream=$(cd "$scratch" && go list -m -f '{{.GoMod}}' "k8s.io/kubernetes@$kubernetes")
    {
        grep '^module ' "$module/go.mod"
        grep -E '^(go|godebug) ' "$upstream"
        echo "require k8s.io/kubernetes $kubernetes"
        for staging in $(awk '$2 == "=>" && $3 ~ /^[.]\/staging/ {print $1}' "$upstream"); do
            echo "replace $staging => $staging v0.${kubernetes#v1.}"
        done
    } >go.mod
    # This adds the other requirements, at the versions that Kubernetes asks for.
    go list -mod=mod -deps -tags "kubernetes$release" . >/dev/null
    cd "$OLDPWD"
}

if [ $# -eq 0 ]; then set -- oracle controllers bench rig kwok metrics-server; fi
for name in "$@"; do module_of "$name" >/dev/null; done
mkdir -p "$out"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
for name in "$@"; do
    case $name in
        kwok) install_module kwok sigs.k8s.io/kwok/cmd/kwok "$(pinned version kwok)"; continue ;;
        metrics-server) install_module metrics-server sigs.k8s.io/metrics-server/cmd/metrics-server "$(pinned version metrics-server)"; continue ;;
    esac
    module=$(module_of "$name")
    if [[ $name = karpenter-* ]]; then
        toolchain=$(pinned toolchain karpenter "${name#karpenter-}")
        if [ -n "$toolchain" ]; then export GOTOOLCHAIN=$toolchain; fi
    fi
    require_go "$module"
    echo "build.sh: building $name (several minutes the first time)" >&2
    extra=()
    if [ "$release" != "$default_release" ]; then
        case $name in karpenter* | cluster-autoscaler)
            echo "build.sh: $name has a version of its own, and takes no --kubernetes" >&2
            exit 2
        esac
        toolchain=$(pinned toolchain kubernetes "$release")
        if [ -n "$toolchain" ]; then export GOTOOLCHAIN=$toolchain; fi
        copy_for_release "$module" "$scratch/$name.module"
        module=$scratch/$name.module
        # The tag selects the files that adapt a program to that release's Go API.
        extra=(-tags "kubernetes$release")
    fi
    if [ "$name" = controllers ]; then
        overlay=$("$module/overlay.sh" "$scratch")
        extra+=(-overlay "$overlay")
    elif [ "$name" = cluster-autoscaler ]; then
        "$module/prepare.sh" "$scratch/autoscaler"
        module=$scratch/autoscaler
        "$root/tests/conformance/cluster-autoscaler/declare_order.sh" "$module/upstream"
        cp "$root"/tests/conformance/cluster-autoscaler/*.go "$module"
        name=cluster-autoscaler-oracle
    elif [[ $name = karpenter-* ]]; then
        cp -R "$module" "$scratch/$name"
        module=$scratch/$name
        (cd "$module" && go get "sigs.k8s.io/karpenter@$(pinned version karpenter "${name#karpenter-}")") || exit 1
        extra+=(-mod=mod -tags "${name/-/}")
    elif [ "$name" = e2e ]; then
        # Kubernetes' scheduling specs take the rig's versions, and add their test libraries in a copy of its module.
        mkdir "$scratch/e2e"
        cp "$module"/go.{mod,sum} "$root/tests/conformance/e2e/main.go" "$scratch/e2e"
        module=$scratch/e2e
        extra+=(-mod=mod)
    elif [ "$name" = rig ]; then
        # What /version says; it is set when linking, so the compiled packages are still shared.
        extra+=(-ldflags "-s -w -X k8s.io/component-base/version.gitVersion=$kubernetes")
    fi
    # A rename keeps a program that is running right now whole.
    (cd "$module" && go build "${flags[@]}" ${extra[@]+"${extra[@]}"} -o "$out/$name.new.$$" .) || { rm -f "$out/$name.new.$$"; exit 1; }
    mv -f "$out/$name.new.$$" "$out/$name"
    echo "$out/$name"
done
