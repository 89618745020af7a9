"""Find the reach of a change: the workloads that it edits, and those that are tied to them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from stowplan_autoscaling.cosim.loading.owners import entries, is_selected_by, selects
from stowplan_autoscaling.cosim.loading.queries.placement import Placement, required_terms
from stowplan_autoscaling.inputs.keys import Key

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.manifests import Manifest


def reach_of(edited: Collection[str], sides: Sequence[Placement]) -> set[str]:
    """Return the edited workloads, and those tied to them by a quota, budget, downstream or hard placement rule."""
    reach, waiting = set(edited), list(edited)
    ties = [_Ties(side) for side in sides]
    while waiting:
        workload = waiting.pop()
        tied = {other for side in ties for other in side.of(workload)}
        waiting += sorted(tied - reach)
        reach |= tied
    return reach


class _Ties:
    """The ties between the workloads of one simulation."""

    def __init__(self, side: Placement) -> None:
        self._loaded, self._workloads = side.loaded, side.workloads
        self._by_namespace: dict[str, list[str]] = defaultdict(list)
        for name in side.workloads:
            self._by_namespace[Key.parse(name).namespace].append(name)
        self._with_quota = {quota.namespace for quota in side.loaded.of("ResourceQuota")}
        self._budgets = side.loaded.of("PodDisruptionBudget")
        self._terms = {name: terms for name, workload in side.workloads.items() if (terms := _hard_terms(workload))}

    def of(self, name: str) -> Iterator[str]:
        """Yield the workloads that are directly tied to one."""
        if name not in self._workloads:
            return
        neighbours = self._by_namespace[Key.parse(name).namespace]
        if Key.parse(name).namespace in self._with_quota:
            yield from neighbours
        for budget in self._budgets:
            if is_selected_by(self._workloads[name], budget):
                yield from (other for other in neighbours if is_selected_by(self._workloads[other], budget))
        if name in self._loaded.needs:
            yield from self._loaded.needs[name].peers
        yield from self._sharing_downstreams(name)
        yield from (other for other in self._terms if self._counts(other, name))
        if name in self._terms:
            yield from (other for other in self._workloads if self._counts(name, other))

    def _sharing_downstreams(self, name: str) -> list[str]:
        users = [(str(entry.target), set(entry.costs.downstreams)) for entry in self._loaded.spec.demand if entry.costs]
        own = {downstream for target, downstreams in users if target == name for downstream in downstreams}
        return [target for target, downstreams in users if own & downstreams]

    def _counts(self, name: str, other: str) -> bool:
        """Return whether a hard placement rule of one workload may count the pods of another."""
        ours, theirs = self._workloads[name], self._workloads[other]
        return any(
            selects(term.get("labelSelector"), theirs.pod_labels)
            for term in self._terms[name]
            if ours.namespace == theirs.namespace or term.get("namespaces") or term.get("namespaceSelector") is not None
        )


def _hard_terms(workload: Manifest) -> list[dict[str, Any]]:
    spreads = entries(workload.pod_spec, "topologySpreadConstraints")
    return [
        *required_terms(workload, "podAffinity"),
        *required_terms(workload, "podAntiAffinity"),
        *(spread for spread in spreads if spread.get("whenUnsatisfiable") == "DoNotSchedule"),
    ]
