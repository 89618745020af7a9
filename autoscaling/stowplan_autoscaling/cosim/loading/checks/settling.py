"""What `spec.settle` would hide: before the start of a run pods use nothing, and so nothing kills them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.demand.contention.containers import main_container, running_containers
from stowplan_autoscaling.demand.contention.qos import UNLIMITED, pod_resources
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_scheduler.quantity import format_bytes, parse_quantity, value


def hidden_kills(spec: SimulationSpec, objects: Sequence[Manifest]) -> Iterator[str]:
    """A warning for each workload whose pods need more memory to start than their limit."""
    starting = {str(startup.target) for startup in spec.kubelet.startups} if spec.settle else set()
    needs: dict[str, int] = {}
    named: dict[str, str] = {}
    for entry in spec.demand:
        costs, target = entry.costs, str(entry.target)
        if costs is not None and target in starting:
            base = costs.memory - sum(each.memory for each in costs.sidecars)
            needs[target] = needs.get(target, 0) + base + costs.startup.memory
            named[target] = costs.container
    for manifest in (each for each in objects if each.described in needs):
        name, template = manifest.described, manifest.template
        pod = pod_of(template.get("metadata") or {}, template.get("spec") or {})
        main = running_containers(pod).get(main_container(pod, named[name]))
        own = None if main is None else (main.resources.limits or {}).get("memory")
        limit = value(parse_quantity(own)) if own else pod_resources(pod, memory_capacity=1).memory_limit
        if limit != UNLIMITED and needs[name] > limit:
            yield (
                f"{name}: its pods need {format_bytes(needs[name])} to start and have a limit of "
                f"{format_bytes(limit)}: they would be killed, but those that start before the run are not"
            )
