"""Checks what spec.demand says about an application against the containers of its workload."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.demand.contention.containers import main_container, running_containers
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.spec.demand import PodCosts
from stowplan_autoscaling.inputs.spec.errors import near
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_scheduler.objects import Pod


def check_applications(spec: SimulationSpec, objects: Sequence[Manifest]) -> Iterator[str]:
    """Yields warnings. Raises FieldError."""
    targets = {str(entry.target) for entry in spec.demand}
    pods = {each.described: _template(each) for each in objects if each.described in targets}
    used: dict[str, set[str]] = {}
    for index, entry in enumerate(spec.demand):
        costs, target = entry.costs, str(entry.target)
        if costs is None or target not in pods:
            continue
        field = f"spec.demand[{index}].{'web' if entry.web else 'worker' if entry.worker else 'usage'}"
        yield from _check_containers(costs, pods[target], target, field)
        sidecars = [each.name for each in costs.sidecars]
        used.setdefault(target, set()).update(sidecars, [main_container(pods[target], costs.container, sidecars)])
        if entry.web and entry.web.wait_per_request + entry.web.cpu_per_request * SECOND > entry.web.timeout:
            yield (
                f"{field}.timeout: shorter than a request takes, but only time in a queue counts against it here: "
                "requests that a real proxy would cut off are reported as served"
            )
    for manifest in objects:
        if manifest.kind == "HorizontalPodAutoscaler":
            yield from _idle_containers(manifest, pods, used)


def _template(manifest: Manifest) -> Pod:
    template = manifest.template
    return pod_of(template.get("metadata") or {}, template.get("spec") or {})


def _check_containers(costs: PodCosts, pod: Pod, target: str, field: str) -> Iterator[str]:
    names = list(running_containers(pod))
    if costs.container and costs.container not in names:
        message = f"{target} has no container {shown(costs.container)}{near(costs.container, names)}"
        raise FieldError(f"{field}.container", message)
    for name, parts, whole, limit in (
        ("share", [each.share for each in costs.sidecars], 1.0, "1"),
        ("idleCPU", [each.idle_cpu for each in costs.sidecars], costs.idle_cpu, "idleCPU, which is the whole pod's"),
        ("memory", [each.memory for each in costs.sidecars], costs.memory, "memory, which is the whole pod's"),
    ):
        if sum(parts) > whole * 1.001:  # figures that were rounded one by one
            raise FieldError(f"{field}.sidecars", f"their {name} adds up to {sum(parts):.10g}: must be at most {limit}")
    for index, each in enumerate(costs.sidecars):
        if each.name not in names:
            yield (
                f"{field}.sidecars[{index}]: {target} has no container {shown(each.name)}{near(each.name, names)}. "
                "Its use is counted for the main container"
            )


def _idle_containers(hpa: Manifest, pods: Mapping[str, Pod], used: Mapping[str, set[str]]) -> Iterator[str]:
    spec: Mapping[str, Any] = hpa.value.get("spec") or {}
    reference = spec.get("scaleTargetRef") or {}
    target = f"{reference.get('kind')} {hpa.key.partition('/')[0]}/{reference.get('name')}"
    for metric in spec.get("metrics") or () if target in used else ():
        name = (metric.get("containerResource") or {}).get("container")
        if name in running_containers(pods[target]) and name not in used[target]:
            yield (
                f"{hpa.described}: scales on container {shown(name)}, which uses nothing in this simulation: "
                "name it as `container` or in `sidecars` of the workload's demand"
            )
