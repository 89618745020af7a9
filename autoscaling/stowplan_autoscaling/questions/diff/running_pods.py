"""Compare an amount with those of the running pods, which differ from their template while a rollout is stuck."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from functools import cached_property

from stowplan_autoscaling.cosim.loading.changed_fields import is_lower
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries
from stowplan_autoscaling.inputs.leaves import Object


class RunningPods:
    """The containers of a dump's running pods."""

    def __init__(self, objects: Sequence[Manifest]) -> None:
        self._objects = objects

    def have_at_most(self, workload: Manifest, container: str, part: str, resource: str, amount: object) -> bool:
        """Return whether a container runs, and nowhere with more than an amount. `part` is requests or limits."""
        amounts = [
            at(found, "resources", part).get(resource) for found in self._containers[workload.described, container]
        ]
        return bool(amounts) and all(running is not None and not is_lower(amount, running) for running in amounts)

    @cached_property
    def _containers(self) -> dict[tuple[str, str], list[Object]]:
        """Map each controller of the pods, and a container's name, to that container in all of them."""
        owners = Owners(self._objects)
        found: dict[tuple[str, str], list[Object]] = defaultdict(list)
        for pod in self._objects:
            if pod.kind == "Pod" and at(pod.value, "status").get("phase") == "Running":
                spec, controllers = at(pod.value, "spec"), owners.chain(pod)[1:]
                for container in (*entries(spec, "initContainers"), *entries(spec, "containers")):
                    for controller in controllers:
                        found[controller, str(container.get("name"))].append(container)
        return found
