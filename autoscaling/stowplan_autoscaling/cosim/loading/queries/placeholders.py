"""Placeholder workloads: pods that only hold room for others, and are meant to be preempted and to wait."""

from __future__ import annotations

import re
from collections.abc import Container
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.cosim.loading.owners import at, pod_spec_in
from stowplan_autoscaling.inputs.keys import JOBS, REPLICATED
from stowplan_autoscaling.inputs.storage.drivers import HOSTNAME_LABEL

from .job_groups import placeholder_groups

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest

PLACEHOLDER: Final = "stowplan.io/placeholder"
_PAUSE_IMAGE: Final = re.compile(r"(mirrored-)?pause(-(amd64|arm|arm64|ppc64le|s390x))?([:@].*)?")


def placeholders_of(loaded: LoadedSimulation) -> frozenset[str]:
    """As the tables name them: "Deployment kube-system/overprovisioning".

    A placeholder has the annotation, or runs the pause image below the default priority. In a Simulation that states
    its own demand, so does a service without load at a negative priority. A missing history shows nothing.
    """
    classes = loaded.of("PriorityClass")
    values = {each.name: each.value.get("value") or 0 for each in classes}
    default = min((values[each.name] for each in classes if each.value.get("globalDefault")), default=0)
    with_load = {str(entry.target) for entry in loaded.spec.demand if entry.target is not None}
    is_made_up = not any(node.dumped for node in loaded.of("Node"))
    states_demand = loaded.spec.recording is None and (bool(with_load) or is_made_up)
    found = placeholder_groups(loaded)
    for manifest in loaded.of(*REPLICATED, *JOBS):
        pod = pod_spec_in(manifest.value)
        priority = values.get(pod.get("priorityClassName", ""), pod.get("priority") or default)
        is_idle = states_demand and manifest.kind in REPLICATED and manifest.described not in with_load
        if _is_annotated(manifest) or (is_idle and priority < 0) or (_only_pauses(pod) and priority < default):
            found.add(manifest.described)
    return frozenset(found)


def excused_workloads(loaded: LoadedSimulation) -> frozenset[str]:
    """Return the workloads whose missing pods are no harm: placeholders, and those that go with their one node."""
    return placeholders_of(loaded) | gone_with_their_nodes(loaded, staying=())


def gone_with_their_nodes(loaded: LoadedSimulation, staying: Container[str]) -> set[str]:
    """Return the workloads that belong to one node, apart from the Deployments of the nodes in `staying`."""
    names = {name for name, need in loaded.needs.items() if need.is_per_node}
    for deployment in loaded.of("Deployment") if names else ():
        if at(pod_spec_in(deployment.value), "nodeSelector").get(HOSTNAME_LABEL) in staying:
            names.discard(deployment.described)
    return names


def _is_annotated(manifest: Manifest) -> bool:
    places = manifest.value, manifest.template
    return any(at(place, "metadata", "annotations").get(PLACEHOLDER) == "true" for place in places)


def is_pause_image(image: str) -> bool:
    """Return whether an image is Kubernetes' pause image, from any registry."""
    return _PAUSE_IMAGE.fullmatch(image.rpartition("/")[2]) is not None


def _only_pauses(pod: dict[str, Any]) -> bool:
    return all(is_pause_image(str(container.get("image"))) for container in pod.get("containers") or ())
