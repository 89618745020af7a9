"""Stops a node autoscaler, a Stowplan worker or a webhook while it has no ready pod.

This holds from a run's first fault on. Before that all pods may be starting at once, which no real cluster does.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.cosim.loading.components import Component, ComponentFinder
from stowplan_autoscaling.cosim.loading.owners import at

from .observers.pods import PENDING, READY

if TYPE_CHECKING:
    from collections.abc import Sequence

    from stowplan_autoscaling.cluster.admission.webhooks import Webhook
    from stowplan_autoscaling.cluster.pods import ClusterPod

    from .assembly import Assembly
    from .observers.pods import PodLife

_LONGEST_BACK_OFF: Final = 1000 * SECOND
"""A controller waits at most this long before it tries again to create a pod."""


def is_ready(assembly: Assembly, life: PodLife) -> bool:
    """Return whether a pod is Ready on a node whose kubelet runs."""
    return life.state == READY and assembly.kubelets.is_up(life.node)


class _Refusal(NamedTuple):
    webhook: Webhook
    backend: Component
    time: int


class Components:
    """Follows the pods of the cluster's own components in a run with faults."""

    def __init__(self, assembly: Assembly) -> None:
        self._assembly = assembly
        loaded = assembly.world.simulation
        finder = ComponentFinder(loaded)
        self._autoscaler = finder.node_autoscaler()
        self._schedulers = dict(finder.schedulers())
        self._webhooks = list(finder.webhooks())
        self._namespaces = {each.name: at(each.value, "metadata", "labels") for each in loaded.of("Namespace")}
        self._pods: dict[Component, dict[str, PodLife]] = {}
        self._refused: dict[str, _Refusal] = {}
        self.uncertain_webhooks: set[str] = set()
        """These webhooks may have refused a pod that the run admitted."""

    def start(self) -> None:
        """Let the components fail from now on. One that has pods neither in the dump nor ready now runs elsewhere."""
        assembly = self._assembly
        backends = (backend for _, backend in self._webhooks)
        for component in filter(None, (self._autoscaler, *self._schedulers.values(), *backends)):
            lives = {
                key: assembly.book.lives[key]
                for key, pod in assembly.server.all("Pod").items()
                if component.selects(pod.metadata.namespace, pod.metadata.labels)
            }
            if component.is_dumped or any(is_ready(assembly, life) for life in lives.values()):
                self._pods[component] = lives
        assembly.book.listeners.append(self._pod_changed)
        assembly.admission.call_webhooks = self._call_webhooks
        if assembly.supply is not None:
            assembly.supply.is_up = lambda: self._is_up(self._autoscaler)
        if self._schedulers:
            self._check_schedulers()

    def _pod_changed(self, life: PodLife, old: ClusterPod | None, new: ClusterPod | None) -> None:
        for component, lives in self._pods.items():
            if new is None:
                lives.pop(life.key, None)
            elif old is None and component.selects(new.metadata.namespace, new.metadata.labels):
                lives[life.key] = life

    def _is_up(self, component: Component | None) -> bool:
        if component is None or component not in self._pods:
            return True
        return any(is_ready(self._assembly, life) for life in self._pods[component].values())

    def _check_schedulers(self) -> None:
        kernel = self._assembly.kernel
        self._assembly.process.set_down({name for name, each in self._schedulers.items() if not self._is_up(each)})
        kernel.later(kernel.now + SECOND, self._check_schedulers, periodic=True)

    def _call_webhooks(self, pod: ClusterPod) -> None:
        """Raise ApiError if a webhook that matches the pod has no ready backend."""
        meta, workload = pod.metadata, self._assembly.book.name_of(pod)
        for webhook, backend in self._webhooks:
            if backend is not None and self._is_up(backend):
                continue
            matches = webhook.matches(meta.labels, meta.namespace, self._namespaces.get(meta.namespace))
            if matches and backend is not None:
                self._refused[workload] = _Refusal(webhook, backend, self._assembly.kernel.now)
                raise ApiError(f'failed calling webhook "{webhook.name}": no endpoints available')
            if matches is not False:
                self.uncertain_webhooks.add(webhook.name)
        self._refused.pop(workload, None)

    @property
    def awaits_retry(self) -> bool:
        """Return whether a webhook is back, and a controller that it refused is still backing off."""
        since = self._assembly.kernel.now - _LONGEST_BACK_OFF
        return any(each.time >= since and self._is_up(each.backend) for each in self._refused.values())

    def elects_leader(self, workload: str) -> bool:
        """Return whether a workload is the node autoscaler or a scheduler, whose further replicas only stand by."""
        components = filter(None, (self._autoscaler, *self._schedulers.values()))
        return any(component.workload == workload for component in components)

    def shortage_of(self, workload: str, lives: Sequence[PodLife]) -> tuple[str, str] | None:
        """Return the cause and its detail if a workload lacks pods because a component is down."""
        if refusal := self._refused.get(workload):
            return "webhook-down", f"{refusal.webhook.name} of {refusal.backend.workload}"
        pending = next((life for life in lives if life.state == PENDING), None)
        if pending is None:
            return None
        scheduler = self._schedulers.get(self._assembly.server.get("Pod", pending.key).spec.scheduler_name)
        if scheduler is not None and not self._is_up(scheduler):
            return "scheduler-down", scheduler.workload
        if self._autoscaler is not None and not self._is_up(self._autoscaler):
            return "autoscaler-down", self._autoscaler.workload
        return None
