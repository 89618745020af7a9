"""Find the few values with which an otherwise harmless field stops, evicts or resizes pods. No run shows that."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.leaves import Leaf, Object

_SAFE_SYSCTLS: Final = frozenset(
    "kernel.shm_rmid_forced net.ipv4.ip_local_port_range net.ipv4.ip_local_reserved_ports "
    "net.ipv4.ip_unprivileged_port_start net.ipv4.ping_group_range net.ipv4.tcp_fin_timeout "
    "net.ipv4.tcp_keepalive_intvl net.ipv4.tcp_keepalive_probes net.ipv4.tcp_keepalive_time net.ipv4.tcp_notsent_lowat "
    "net.ipv4.tcp_rmem net.ipv4.tcp_slow_start_after_idle net.ipv4.tcp_syncookies net.ipv4.tcp_wmem".split()
)
"""The kubelet allows these by default. The list follows pkg/kubelet/sysctl/safe_sysctls.go of Kubernetes 1.37."""
_KNOWN_TO_VPA: Final = frozenset(
    "CronJob DaemonSet Deployment Job ReplicaSet ReplicationController StatefulSet".split()
)
"""The VPA finds a target of these kinds whatever its apiVersion says."""


def remedy_for_value(was: Manifest | None, now: Manifest | None, leaf: Leaf) -> str:
    """Return what to check if the new value of a harmless field acts on pods, or "" if it does not."""
    if now is None:
        return ""
    path = leaf.path
    if path.endswith(".sysctls.name") and leaf.new and str(leaf.new).replace("/", ".") not in _SAFE_SYSCTLS:
        return "check that the kubelets have it in allowedUnsafeSysctls, or they refuse the pods"
    if was is None:
        return ""
    if path.endswith("spec.os.name") and leaf.new and leaf.new != _selected_system(now):
        return "select that system with kubernetes.io/os in nodeSelector, since the kubelet of another refuses the pods"
    if path == "spec.restartAt" and leaf.new:
        return "check that the Rollout can spare pods, since a restart evicts them before it replaces them"
    is_strategy = path in {"spec.rollout.strategy", "spec.rolloutStrategy"}
    if is_strategy and is_gradual(was.value) and not is_gradual(now.value):
        return "keep the strategy gradual, or KEDA deletes the running Jobs"
    if path == "spec.targetRef.apiVersion" and str(at(now.value, "spec", "targetRef").get("kind")) not in _KNOWN_TO_VPA:
        return "check the API group, since the VPA resizes the pods only if it finds its target there"
    return ""


def _selected_system(workload: Manifest) -> str:
    return str(at(workload.pod_spec, "nodeSelector").get("kubernetes.io/os", "linux"))


def strategy_of(scaled_job: Object) -> str:
    """Return the rollout strategy that a ScaledJob names, or ""."""
    spec = at(scaled_job, "spec")
    return str(spec.get("rolloutStrategy") or at(spec, "rollout").get("strategy") or "")


def is_gradual(scaled_job: Object) -> bool:
    """Return whether KEDA lets the running Jobs finish when a ScaledJob changes."""
    return strategy_of(scaled_job) == "gradual"
