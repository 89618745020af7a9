"""The load that a dump shows: without an entry in spec.demand, a workload keeps what its HPA last measured."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.admission.applying import amounts_of
from stowplan_autoscaling.cosim.loading.admission.mutations import Mutation
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries, target_of
from stowplan_autoscaling.inputs.keys import REPLICATED
from stowplan_autoscaling.inputs.spec.demand import Demand
from stowplan_scheduler.quantity import NANOS, parse_quantity

_MOST_CONTAINERS: Final = 33
_LARGEST: Final = {"cpu": 10**4, "memory": 2**50}
"""Per pod, in cores and bytes. A status that shows more is a fault of the metrics pipeline."""


@dataclass(frozen=True, slots=True)
class Observed:
    """What the pods of a workload use: cores and bytes per pod, by resource, of those that the status shows."""

    target: Manifest
    replicas: int
    per_pod: Mapping[str, float]
    containers: Sequence[Mapping[str, Any]] = ()
    """Those that the figures are about."""

    def _usage(self) -> dict[str, Any]:
        """Containers share the use by their requests: one alone might exceed its limit with that of the whole pod."""
        memory = self.per_pod.get("memory", 0)
        cpu, held = (sum(_request(each, name) for each in self.containers) or 1 for name in ("cpu", "memory"))
        sidecars = [
            {
                "name": each["name"],
                "share": f"{_request(each, 'cpu') * 1000 // cpu}m",
                "memory": int(memory * _request(each, "memory") / held),
            }
            for each in self.containers[1:_MOST_CONTAINERS]
        ]
        main = self.containers[0]["name"] if self.containers else ""
        return {"memory": round(memory), "container": main, "sidecars": sidecars}

    def entry(self, name: str) -> dict[str, Any]:
        """Return the load as it is written in spec.demand."""
        return {
            "name": name,
            "target": {"kind": self.target.kind, "namespace": self.target.namespace, "name": self.target.name},
            "series": {"constant": {"value": f"{round(self.per_pod.get('cpu', 0) * self.replicas * 10**6)}u"}},
            "usage": self._usage(),
        }

    def demand(self) -> Demand:
        """The same as constant demand. CPU spreads over however many pods there are; memory stays per pod."""
        target = self.target
        entry = Demand.model_validate(self.entry("observed"))
        kind = "" if target.kind == "Deployment" else f".{target.kind.lower()}"
        return entry.model_copy(update={"name": f"observed.{target.namespace}.{target.name}{kind}"})


def observed_loads(
    objects: Sequence[Manifest], owners: Owners, mutations: Mapping[str, Mutation]
) -> dict[str, Observed]:
    """By workload, for those whose dumped HPA shows CPU or memory in its status."""
    found = {}
    for hpa in (each for each in objects if each.dumped and each.kind == "HorizontalPodAutoscaler"):
        target = owners.objects.get(target_of(hpa))
        if target is None or target.kind not in REPLICATED:
            continue
        status = at(hpa.value, "status")
        spec = target.pod_spec
        containers = entries(
            mutations[target.described].of(spec) if target.described in mutations else spec, "containers"
        )
        measured = {at(each, "containerResource").get("container") for each in entries(status, "currentMetrics")}
        if len(measured) == 1 and None not in measured:
            containers = [each for each in containers if each.get("name") in measured]
        try:
            per_pod = dict(_usage(status, containers))
            replicas = int(status.get("currentReplicas") or target.replicas)
        except (ValueError, TypeError):
            continue
        if per_pod and replicas > 0:
            found[target.described] = Observed(
                target, replicas, per_pod, [each for each in containers if each.get("name")]
            )
    return found


def _usage(status: Mapping[str, Any], containers: Sequence[Mapping[str, Any]]) -> Iterator[tuple[str, float]]:
    """Per pod, by resource; figures of whole pods come after those estimated from one container."""
    metrics = entries(status, "currentMetrics")
    shown = [at(each, part) for part in ("containerResource", "resource") for each in metrics]
    if status.get("currentCPUUtilizationPercentage") is not None:
        shown.append({"name": "cpu", "current": {"averageUtilization": status["currentCPUUtilizationPercentage"]}})
    for metric in (each for each in shown if each.get("name") in _LARGEST):
        name, current = metric["name"], at(metric, "current")
        requests = {each.get("name"): _request(each, name) for each in containers}
        whole = requests.get(metric["container"], 0) if metric.get("container") else sum(requests.values())
        if current.get("averageValue") is not None:
            used = parse_quantity(current["averageValue"]) / NANOS
        elif current.get("averageUtilization") is not None and whole:
            used = current["averageUtilization"] / 100 * whole / NANOS
        else:
            continue
        if 0 <= used <= _LARGEST[name]:
            yield name, used


def _request(container: Mapping[str, Any], name: str) -> int:
    amounts = amounts_of(container.get("resources"))
    return amounts["requests"].get(name, amounts["limits"].get(name, 0))
