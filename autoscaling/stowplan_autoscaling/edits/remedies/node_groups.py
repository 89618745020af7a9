"""Remedies that edit a node group or a flag of the Cluster Autoscaler."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from copy import deepcopy
from math import ceil
from typing import Final

from stowplan_autoscaling.edits.edit import ObjectEdit
from stowplan_autoscaling.edits.groups.offers import offer_for
from stowplan_autoscaling.edits.setters import set_key
from stowplan_autoscaling.kernel import MINUTE
from stowplan_autoscaling.loading.pools.group_objects import AUTOSCALER, AUTOSCALER_NAME, GROUP
from stowplan_autoscaling.spec.node_pools import NodePool
from stowplan_autoscaling.spec.supply import ClusterAutoscalerSpec

from .remedy import ANY, Problem, Remedy, Row, Rows, Setting


def _is_offered(problem: Problem, setting: Setting) -> bool:
    old = problem.origins.group_objects[setting.target]
    new = deepcopy(old)
    set_key(new, setting.key, setting.value)
    return not offer_for([ObjectEdit("", old, new)]).refusals


def _flag(key: str, value: str, helps: Callable[[ClusterAutoscalerSpec], bool] = lambda _: True) -> Row:
    def row(problem: Problem) -> Remedy:
        today = problem.origins.loaded.spec.supply.cluster_autoscaler
        if today is None or not problem.origins.node_groups or not helps(today):
            return Remedy()
        setting = Setting(f"{AUTOSCALER} {AUTOSCALER_NAME}", key, value)
        return Remedy(settings=[setting]) if _is_offered(problem, setting) else Remedy()

    return row


def _groups(problem: Problem) -> Iterator[tuple[str, NodePool]]:
    """Yield the object to edit and the present settings of each node group that the problem names."""
    for pool in problem.origins.loaded.pools:
        if f"{GROUP} {pool.name}" in problem.names and (target := problem.origins.node_groups.get(pool.name)):
            yield f"{GROUP} {target}", pool.spec


def _lower_minimum(problem: Problem) -> Remedy:
    spare = ceil(int(problem.evidence.get("nodes", 1)) / max(len(problem.names), 1))
    settings: dict[str, Setting] = {}
    for target, pool in _groups(problem):
        lower = (Setting(target, "min", str(count)) for count in range(max(pool.min - spare, 0), pool.min))
        if setting := next((setting for setting in lower if _is_offered(problem, setting)), None):
            settings[target] = setting
    return Remedy(settings=list(settings.values()))


def _double_maximum(problem: Problem) -> Remedy:
    maximums = {target: 2 * pool.max for target, pool in _groups(problem) if pool.max}
    return Remedy(settings=[Setting(target, "max", str(count)) for target, count in maximums.items()])


ROWS: Final[Rows] = {
    ("node-kept", "pool-minimum"): _lower_minimum,
    ("node-kept", "utilization-threshold"): _flag("threshold", "0.7"),
    ("node-kept", "scale-down-off"): _flag("scale-down-enabled", "true"),
    ("node-kept", "unneeded-time"): _flag(
        "unneededTime", "5m", lambda today: today.scale_down_unneeded_time > 5 * MINUTE
    ),
    ("node-kept", "scale-down-delay"): _flag(
        "delayAfterAdd", "2m", lambda today: today.scale_down_delay_after_add > 2 * MINUTE
    ),
    ("node-kept", "kube-system-pod"): _flag("skip-nodes-with-system-pods", "false"),
    ("node-kept", "local-storage"): _flag("skip-nodes-with-local-storage", "false"),
    ("node-kept", "min-replica-count"): _flag("min-replica-count", "0"),
    ("node-churn", ANY): _flag("unneededTime", "30m", lambda today: today.scale_down_unneeded_time < 30 * MINUTE),
    ("group-at-maximum", ANY): _double_maximum,
}
