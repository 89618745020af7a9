#!/usr/bin/env bash
# The rig's command line on top of packaged binaries, so that the integration tests can run on another Kubernetes version.
#
#   STOWPLAN_CONTROL_PLANE=DIR STOWPLAN_RIG=$PWD/tests/integration/packaged_rig.sh pytest tests/integration
#
# DIR holds etcd, kube-apiserver, kube-controller-manager, kube-scheduler and kubectl. `make test-old-kubernetes` sets both.
set -euo pipefail

bin=${STOWPLAN_CONTROL_PLANE:?names the directory with the Kubernetes binaries}
name=$1
shift

case $name in
    service-account-key) exec openssl ecparam -name prime256v1 -genkey -noout -out "$1" ;;
    kubectl) exec "$bin/kubectl" "$@" ;;
    etcd)
        # The flag lost its prefix in etcd 3.6.
        if [[ $("$bin/etcd" --version) == "etcd Version: 3."[45].* ]]; then
            set -- "${@/#--watch-progress-notify-interval/--experimental-watch-progress-notify-interval}"
        fi
        ;;
esac
# The program keeps this process ID, which tests signal, and dies with the test process.
exec python3 -S "$(dirname "${BASH_SOURCE[0]}")/../live/tether.py" "$bin/$name" "$@"
