"""Decide which pools and node autoscalers of a real cluster launch nothing.

Runs, drills and the findings about today all ask `supply_faults`, so that they agree.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, Literal, NamedTuple

from stowplan_autoscaling.cosim.loading.dumps.fields import Object, condition_of, seconds_of
from stowplan_autoscaling.cosim.loading.dumps.health import container_failure
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, dig
from stowplan_autoscaling.cosim.loading.pool_objects import KARPENTER, POOL, group_of
from stowplan_autoscaling.cosim.loading.schema.cluster_settings import ClusterSettings
from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_STATUS
from stowplan_autoscaling.inputs.ecosystem.clouds.aws import AUTO_MODE_CLASS

from .autoscaler_flags import is_autoscaler
from .autoscaler_groups import failing_groups, scaled_pools
from .autoscaler_health import health_of
from .flag_checksums import node_autoscaler_in, withheld_flags

_LASTING: Final = 600
"""A state that has lasted this many seconds is no longer a start, a rollout or one failed attempt."""
_STATUS_FLAGS: Final = ("--write-status-configmap", "--status-config-map-name")
"""With one of these, a working Cluster Autoscaler may leave an old status behind."""
_IS_DOWN: Final = "stowplan.io/is-down"
"""The key in the status of a node autoscaler's Deployment that `with_autoscaler_health` writes."""
_CLAUSES: Final = {
    "pool": "{subject} is not ready",
    "pool-unregistered": "the new nodes of {subject} do not register",
    "backoff": "the scale-ups of {subject} fail",
    "autoscaler-down": "the node autoscaler {subject} has no working replica",
    "autoscaler-silent": "the Cluster Autoscaler no longer writes its status",
    "autoscaler-halted": "the Cluster Autoscaler has stopped because too many nodes are not ready",
}


class SupplyFault(NamedTuple):
    """Why some pools get no new node. `subject` is the broken object, as in "NodePool default"."""

    cause: Literal["pool", "pool-unregistered", "backoff", "autoscaler-down", "autoscaler-silent", "autoscaler-halted"]
    subject: str
    pools: frozenset[str]
    lasted: float = 0
    """The seconds for which it has been so, or 0 if that is not known."""

    @property
    def clause(self) -> str:
        """Return the fault in words."""
        return _CLAUSES[self.cause].format(subject=self.subject)

    @property
    def remedy(self) -> str:
        """Return what lets a change be evaluated."""
        return f"repair {'the node autoscaler' if self.stops_autoscaler else self.subject}, and plan again"

    @property
    def stops_autoscaler(self) -> bool:
        """Return whether no node is removed either."""
        return self.cause in {"autoscaler-down", "autoscaler-silent", "autoscaler-halted"}


def supply_faults(dumped: Sequence[Manifest], settings: ClusterSettings, now: float | None) -> list[SupplyFault]:
    """Return what keeps the pools of a snapshot from growing. `now` is its Unix time, or None if it does not say."""
    supply = _Supply(dumped, settings, now)
    return [*supply.karpenter_faults(), *supply.cluster_autoscaler_faults(), *supply.pool_faults()]


def with_autoscaler_health(objects: Sequence[Object], now: float | None) -> list[Object]:
    """Return a snapshot in which each node autoscaler's status says whether it is down.

    A replay begins without the pods of younger nodes, so it could not tell that from the pods.
    """
    pods = [value for value in objects if value["kind"] == "Pod"]
    stated = []
    for value in objects:
        if node_autoscaler_in(value):
            stated.append({**value, "status": {**at(value, "status"), _IS_DOWN: _is_down(value, pods, now)}})
        else:
            stated.append(value)
    return stated


class _Supply:
    def __init__(self, dumped: Sequence[Manifest], settings: ClusterSettings, now: float | None) -> None:
        self._dumped, self._settings, self._now = dumped, settings, now
        self._pools = [found for found in dumped if found.kind == POOL and found.dumped]
        self._karpenter_pools = [found for found in dumped if found.kind == POOL and group_of(found) == KARPENTER]
        """These include the pools that a change adds, since a Karpenter that is down launches no node of them."""
        self._karpenters: list[Manifest] = []
        self._autoscalers: list[Manifest] = []
        for found in dumped:
            if found.kind == "Deployment" and found.dumped and (container := node_autoscaler_in(found.value)):
                (self._autoscalers if is_autoscaler(container) else self._karpenters).append(found)

    def pool_faults(self) -> Iterator[SupplyFault]:
        """Yield the NodePools whose own conditions say that they launch nothing."""
        for pool in self._pools:
            if pool not in self._karpenter_pools and at(pool.value, "spec").get("mode") != "Scale":
                continue
            ready, registered = (condition_of(pool.value, name) for name in ("Ready", "NodeRegistrationHealthy"))
            names = frozenset({pool.name})
            # Karpenter also skips a pool whose readiness is Unknown. For registration, that is the state of a new pool.
            if str(ready.get("status", "True")) != "True" and _has_lasted(ready, self._now):
                yield SupplyFault("pool", pool.described, names, self._age(ready))
            elif str(registered.get("status")) == "False" and _has_lasted(registered, self._now):
                yield SupplyFault("pool-unregistered", pool.described, names, self._age(registered))

    def karpenter_faults(self) -> Iterator[SupplyFault]:
        """Yield a fault if no Karpenter works. EKS runs the one for Auto Mode outside the cluster."""
        class_kind = ("spec", "template", "spec", "nodeClassRef", "kind")
        names = {pool.name for pool in self._karpenter_pools if dig(pool.value, *class_kind) != AUTO_MODE_CLASS.name}
        if names and self._are_down(self._karpenters):
            yield SupplyFault("autoscaler-down", self._karpenters[0].described, frozenset(names))

    def cluster_autoscaler_faults(self) -> Iterator[SupplyFault]:
        """Yield what stops the Cluster Autoscaler, or else each of its groups that is in backoff."""
        status = self._settings.data(AUTOSCALER_STATUS).get("status", "")
        health, failing = health_of(status), failing_groups(status)
        silence = self._now - health.written_at if self._now and health.written_at else 0
        is_silent = silence >= _LASTING and not any(map(_may_write_elsewhere, self._autoscalers))
        wants_pods = any(_wants_pods(autoscaler.value) for autoscaler in self._autoscalers)
        # Where the status is fresh, another autoscaler than a Deployment without replicas writes it.
        is_replaced = health.written_at is not None and silence < _LASTING and not wants_pods
        is_down = self._are_down(self._autoscalers) and not is_replaced
        # A cluster that has moved to Karpenter keeps the last status, and often the Deployment.
        if self._karpenter_pools or not (is_down or is_silent or health.is_halted or failing):
            return
        pools = scaled_pools(self._dumped, self._settings)
        subject = f"ConfigMap {AUTOSCALER_STATUS}"
        if not pools:
            return
        if is_down:
            yield SupplyFault("autoscaler-down", self._autoscalers[0].described, frozenset(pools))
        elif is_silent:
            yield SupplyFault("autoscaler-silent", subject, frozenset(pools), silence)
        elif health.is_halted and silence < _LASTING:
            yield SupplyFault("autoscaler-halted", subject, frozenset(pools))
        else:
            for name, groups in pools.items():
                if groups and failing.issuperset(groups):
                    yield SupplyFault("backoff", f"node group {name}", frozenset({name}))

    def _are_down(self, deployments: Sequence[Manifest]) -> bool:
        pods = [found.value for found in self._dumped if found.kind == "Pod"]
        return bool(deployments) and all(_is_down(deployment.value, pods, self._now) for deployment in deployments)

    def _age(self, condition: Object) -> float:
        begin = seconds_of(condition.get("lastTransitionTime"))
        return 0 if self._now is None or begin is None else self._now - begin


def _is_down(deployment: Object, pods: Iterable[Object], now: float | None) -> bool:
    """Return whether none of a Deployment's replicas works. `pods` are those of the whole cluster."""
    if (stated := dig(deployment, "status", _IS_DOWN)) is not None:
        return bool(stated)
    if not _wants_pods(deployment):
        return True
    selector = at(deployment, "spec", "selector", "matchLabels").items()
    own = [
        pod
        for pod in pods
        if dig(pod, "metadata", "namespace") == dig(deployment, "metadata", "namespace")
        if selector and selector <= at(pod, "metadata", "labels").items()
        if dig(pod, "status", "phase") in ("Pending", "Running")
    ]
    if own:
        return all(_is_broken(pod, now) for pod in own)
    available = condition_of(deployment, "Available")
    return str(available.get("status")) == "False" and _has_lasted(available, now)


def _is_broken(pod: Object, now: float | None) -> bool:
    # A pod without a node has no condition Ready yet.
    ready = condition_of(pod, "Ready") or condition_of(pod, "PodScheduled")
    is_unready = str(ready.get("status", "True")) != "True"
    return container_failure(pod) is not None or (is_unready and _has_lasted(ready, now))


def _has_lasted(condition: Object, now: float | None) -> bool:
    """Return whether a condition is ten minutes old. One of unknown age counts as lasting."""
    begin = seconds_of(condition.get("lastTransitionTime"))
    return now is None or begin is None or now - begin >= _LASTING


def _wants_pods(deployment: Object) -> bool:
    return at(deployment, "spec").get("replicas") != 0


def _may_write_elsewhere(autoscaler: Manifest) -> bool:
    flags = withheld_flags(autoscaler.value) or {}
    return any(flag in flags for flag in _STATUS_FLAGS)
