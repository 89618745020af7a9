"""The pod that Karpenter expects of each DaemonSet on a new node.

It is the newest real one that a poll has found, with what admission made of it; until there is one, the template's.
Follows getDaemonSetPods of pkg/controllers/provisioning/provisioner.go and pkg/controllers/state/informer/daemonset.go
of Karpenter core v1.15.0.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import MINUTE, Kernel
from stowplan_autoscaling.cluster.controllers.daemon_set.placement import new_pod
from stowplan_scheduler.objects import key_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.informers import Informers
    from stowplan_autoscaling.cluster.objects.daemon_set import DaemonSet
    from stowplan_scheduler.objects import Container, Pod, PodSpec

POLL: Final = MINUTE
"""Time between two looks for the pods of a DaemonSet, from its creation on."""


class DaemonPods:
    """Those of a cluster. `on_change` is told all of them whenever one is another."""

    def __init__(self, kernel: Kernel, informers: Informers, on_change: Callable[[Sequence[Pod]], None]) -> None:
        self._kernel = kernel
        self._informers = informers
        self._on_change = on_change
        self._real: dict[str, PodSpec] = {}
        """By uid of the DaemonSet; without what ties the pod to its node."""
        informers.handle("DaemonSet", self._changed)

    def _changed(self, old: DaemonSet | None, new: DaemonSet | None) -> None:
        if old is None and new is not None:
            self._poll(key_of(new.metadata), new.metadata.uid)
        if old is None or new is None or old.spec != new.spec:
            self._tell()

    def _poll(self, key: str, uid: str) -> None:
        daemon_set: DaemonSet | None = self._informers.get("DaemonSet", key)
        if daemon_set is None or daemon_set.metadata.uid != uid:
            self._real.pop(uid, None)
            return
        self._kernel.at(self._kernel.now + POLL, lambda: self._poll(key, uid), periodic=True)
        newest = next(reversed(self._informers.group(uid).pods.values()), None)
        if newest is not None:
            spec = replace(newest.spec, node_name="", affinity=None)
            if spec != self._real.get(uid):
                self._kernel.disturb()
                self._real[uid] = spec
                self._tell()

    def _tell(self) -> None:
        self._on_change([self._pod(each) for each in self._informers.all("DaemonSet").values()])

    def _pod(self, daemon_set: DaemonSet) -> Pod:
        pod, real = daemon_pod(daemon_set), self._real.get(daemon_set.metadata.uid)
        return pod if real is None else replace(pod, spec=replace(real, affinity=pod.spec.affinity))


def daemon_pod(daemon_set: DaemonSet) -> Pod:
    """A pod of its template; limits stand in for requests that are missing."""
    pod = new_pod(daemon_set, "")
    containers = tuple(map(_filled, pod.spec.containers))
    init_containers = tuple(map(_filled, pod.spec.init_containers))
    return replace(pod, spec=replace(pod.spec, containers=containers, init_containers=init_containers))


def _filled(container: Container) -> Container:
    resources = container.resources
    requests = {**(resources.limits or {}), **(resources.requests or {})}
    return replace(container, resources=replace(resources, requests=requests))
