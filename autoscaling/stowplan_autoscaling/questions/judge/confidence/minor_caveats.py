"""Find the caveats that concern under 1% of a cluster, which an answer shows only with --details."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.owners import Owners
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.cosim.results.notes import AnswerKind, Note, place_of
from stowplan_autoscaling.inputs.spec.gaps import NodeGap
from stowplan_scheduler.resources import pod_requests

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.diff.effects import Changes

_MINOR: Final = 0.01


def minor_gaps(baseline: LoadedSimulation, changes: Collection[Changes] = ()) -> list[Gap]:
    """Return the gaps about a few nodes or pods, unless one of the changes touches those."""
    limited = [gap for gap in baseline.gaps if gap.workloads or isinstance(gap, NodeGap)]
    if not limited:
        return []
    pods = _Pods(baseline)
    changed = {name for change in changes for name in change.workloads}
    may_use_any_node = any(change.is_cluster_wide or change.started or change.constrained for change in changes)
    minor: list[Gap] = []
    for gap in limited:
        if isinstance(gap, NodeGap):
            is_small = len(gap.nodes) < _MINOR * len(baseline.of("Node"))
            is_touched = may_use_any_node or any(changed & pods.owners_on[node] for node in gap.nodes)
        else:
            is_small = pods.are_minor(gap.workloads)
            is_touched = not changed.isdisjoint(gap.workloads)
        if is_small and not is_touched:
            minor.append(gap)
    return minor


def minor_frozen(loaded: LoadedSimulation) -> list[Note]:
    """Return the note about the frozen workloads, if they are a minor part of the cluster."""
    if loaded.frozen and _Pods(loaded).are_minor([found.workload for found in loaded.frozen.workloads]):
        return [note for note in loaded.notes if note.code == "frozen"]
    return []


def notable_warnings(loaded: LoadedSimulation, kind: AnswerKind) -> list[str]:
    """Return the warnings that go to standard error before an answer of this kind."""
    minor = [*minor_frozen(loaded), *(gap.note for gap in minor_gaps(loaded))]
    return [note.warning for note in loaded.notes if place_of(note, kind, minor) == "stderr"]


class _Pods:
    """What the pods of a snapshot request, and where they run."""

    def __init__(self, loaded: LoadedSimulation) -> None:
        self.owners_on: defaultdict[str, set[str]] = defaultdict(set)
        self._by_owner: defaultdict[str, Counter[str]] = defaultdict(Counter)
        self._total: Counter[str] = Counter()
        owners = Owners(loaded.objects)
        for pod in loaded.of("Pod"):
            spec = pod.value["spec"]
            requests = pod_requests(pod_of({}, spec), use_status=False, pod_level=True)
            self._total.update(requests)
            for owner in owners.chain(pod):
                self._by_owner[owner].update(requests)
                self.owners_on[spec.get("nodeName", "")].add(owner)

    def are_minor(self, workloads: Collection[str]) -> bool:
        """Return whether workloads have under 1% of the requests of each resource. One without pods may be large."""
        if any(name not in self._by_owner for name in workloads):
            return False
        requested = sum((self._by_owner[name] for name in workloads), Counter[str]())
        return all(amount < _MINOR * self._total[resource] for resource, amount in requested.items())
