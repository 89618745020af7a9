"""The rules for edits of a service's probes, grace period, rollout strategy or budget.

A small run has no node autoscaler, so it cannot show what such an edit does to a drain, or a drain to the service.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.kubelet.termination import DEFAULT_GRACE
from stowplan_autoscaling.cosim.loading.owners import at, long_running
from stowplan_autoscaling.cosim.loading.preparing.needs import desired_healthy
from stowplan_autoscaling.cosim.loading.schema.fields import Use
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.queries.placement import Placement
    from stowplan_autoscaling.questions.diff.records import ChangeRecord

    from .rules import WorkloadSeries

_FIELDS: Final = re.compile(
    r"Probe\.|\.terminationGracePeriodSeconds$|^spec\.(strategy|updateStrategy|minReadySeconds)"
)
# The thresholds are chosen. Times are in seconds.
_LONGEST_GRACE: Final = 120
_MOST_ADDED_DELAY: Final = 30
_SLOW_START: Final = 3
"""A start on a new or busy node may take this many times the median."""
_MOST_BLOCKED: Final = 0.1
"""A budget may allow no eviction for this share of the window, as it does while new pods start."""


def is_timing_edit(record: ChangeRecord) -> bool:
    """Return whether a record edits the probes, the grace period, the strategy or the budget of a single service."""
    if len(record.workloads) != 1 or Key.parse(record.workloads[0]).kind not in REPLICATED:
        return False
    if record.target.kind == "PodDisruptionBudget":
        return record.use is Use.PLACEMENT
    return record.use is Use.TIMING and record.action == "changed" and bool(_FIELDS.search(record.leaf.path))


def why_drains_wait(name: str, side: Placement, series: WorkloadSeries) -> Iterator[str]:
    """Yield the reasons why a service may hold a node, which changes the cost and what happens to its neighbours."""
    if name not in side.workloads:
        return
    if (_pod_spec(side, name).get("terminationGracePeriodSeconds") or DEFAULT_GRACE) > _LONGEST_GRACE:
        yield f"the grace period of {name} may hold a node for minutes"
    need = side.loaded.needs.get(name, ONE_POD)
    is_blocked = (series.pods > 0) & (series.ready <= protected_pods(name, side, series.pods))
    # The eviction API refuses a pod that has two budgets.
    if len(need.budgets) > 1 or need.job_budgets or (need.budgets and series.shares @ is_blocked > _MOST_BLOCKED):
        yield f"a budget of {name} may block drains"


def why_drains_hurt(name: str, before: Placement, after: Placement, series: WorkloadSeries) -> Iterator[str]:
    """Yield the reasons why evictions may hurt a service more than today, even if it has a spare replica."""
    if name not in before.workloads:
        return
    was_protected, is_protected = (protected_pods(name, side, series.pods) for side in (before, after))
    if (is_protected < np.minimum(was_protected, 2 * series.pods / 3)).any():
        yield f"a drain may now evict over a third of the pods of {name} at once"
    starts = (startup.median / SECOND for startup in after.loaded.spec.kubelet.startups if str(startup.target) == name)
    slow_start = _SLOW_START * max(starts, default=0.0)
    earlier = {container["name"]: container for container in long_running(_pod_spec(before, name))}
    for new in long_running(_pod_spec(after, name)):
        old = earlier.get(new["name"], {})
        if _ready_delay(new) > _ready_delay(old) + _MOST_ADDED_DELAY:
            yield f"the pods that replace evicted ones of {name} become ready much later"
        if kill_deadline(new) < min(kill_deadline(old), slow_start):
            yield f"a probe may kill the pods that replace evicted ones of {name} while they start"
        if any(old.get(probe) and not new.get(probe) for probe in ("readinessProbe", "startupProbe")):
            yield f"the pods that replace evicted ones of {name} may count as ready before they are"


def protected_pods(name: str, side: Placement, pods: Floats) -> Floats:
    """Return how many of each number of pods the budgets of a workload protect from eviction."""
    names = side.loaded.needs.get(name, ONE_POD).budgets
    budgets = [budget for budget in side.loaded.of("PodDisruptionBudget") if budget.described in names]
    return np.array([max((desired_healthy(budget, int(count)) for budget in budgets), default=0) for count in pods])


def kill_deadline(container: Mapping[str, Any]) -> float:
    """Return the seconds after which the kubelet may kill a container that does not answer yet."""
    probe = at(container, "startupProbe") or at(container, "livenessProbe")
    if not probe:
        return math.inf
    retries = (probe.get("failureThreshold") or 3) - 1
    return float((probe.get("initialDelaySeconds") or 0) + retries * (probe.get("periodSeconds") or 10))


def _ready_delay(container: Mapping[str, Any]) -> int:
    """Return the most seconds that the probes of a container add until it is ready."""
    delay = 0
    for probe in filter(None, (at(container, "startupProbe"), at(container, "readinessProbe"))):
        successes = probe.get("successThreshold") or 1
        delay += (probe.get("initialDelaySeconds") or 0) + successes * (probe.get("periodSeconds") or 10)
    return delay


def _pod_spec(side: Placement, name: str) -> dict[str, Any]:
    return side.workloads[name].pod_spec
