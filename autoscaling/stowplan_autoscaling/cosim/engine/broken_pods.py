"""Keeps the pods that are broken in the snapshot unready throughout a drill."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cluster.kubelet.application import ApplicationModel, ContainerModel, Probe
from stowplan_autoscaling.cluster.kubelet.delays import fixed
from stowplan_autoscaling.cluster.kubelet.kubelets import Kubelets
from stowplan_autoscaling.cosim.loading.dumps.health import broken_pods
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.workloads import REVISION_HASH_LABEL
from stowplan_scheduler.objects import controller_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_YEAR: Final = 365 * 86_400
NEVER_READY: Final = ApplicationModel(
    default=ContainerModel(start=fixed(_YEAR), readiness_probe=Probe(initial_delay=_YEAR))
)


class BrokenPods:
    """Tells which pods are broken.

    A replacement is broken too if it has the same name, and so the same disk, or if all pods of its revision were.
    A new revision is assumed to work.
    """

    def __init__(self, simulation: LoadedSimulation) -> None:
        broken = set() if simulation.spec.drill is None else broken_pods(simulation.objects)
        revisions: dict[tuple[str, str], list[str]] = defaultdict(list)
        self._pending = set[tuple[str, str]]()
        for each in simulation.of("Pod") if broken else ():
            revision = (
                each.owner or each.described,
                at(each.value, "metadata", "labels").get(REVISION_HASH_LABEL, ""),
            )
            revisions[revision].append(each.key)
            if each.key in broken and at(each.value, "status").get("phase") == "Pending":
                self._pending.add(revision)
        self._pods = {(revision, key) for revision, keys in revisions.items() for key in keys if key in broken}
        self._revisions = {revision for revision, keys in revisions.items() if broken.issuperset(keys)}

    def __contains__(self, pod: ClusterPod) -> bool:
        if not self._pods:
            return False
        revision = _revision(pod)
        return revision in self._revisions or (revision, pod.key) in self._pods

    def keep_pending(self, kubelets: Kubelets) -> None:
        """Keep broken pods that never started in the phase Pending, in which no budget protects them."""
        waits_for_volumes = kubelets.waits_for_volumes

        def waits(pod: ClusterPod, start: Callable[[], None]) -> bool:
            return (pod in self and _revision(pod) in self._pending) or waits_for_volumes(pod, start)

        if self._pending:
            kubelets.waits_for_volumes = waits


def _revision(pod: ClusterPod) -> tuple[str, str]:
    owner = controller_of(pod.metadata)
    name = f"Pod {pod.key}" if owner is None else f"{owner.kind} {pod.metadata.namespace}/{owner.name}"
    return name, pod.metadata.labels.get(REVISION_HASH_LABEL, "")
