"""Read the time after which Cluster API gives up a drain, and deletes the Machine with its pods."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.spec.values import parse_duration


def drain_timeouts(objects: Sequence[Manifest]) -> dict[str, int]:
    """Return the nanoseconds of the drain timeout by node, for the nodes that have one."""
    groups: dict[tuple[str, str], list[Manifest]] = defaultdict(list)
    for group in objects:
        if group.api_version.startswith("cluster.x-k8s.io/"):
            groups[group.kind, group.name].append(group)
    timeouts = {}
    for node in (found for found in objects if found.kind == "Node"):
        annotations = at(node.value, "metadata", "annotations")
        owner = str(annotations.get("cluster.x-k8s.io/owner-name"))
        namespace = annotations.get("cluster.x-k8s.io/cluster-namespace")
        # Cluster API names a MachineSet after its MachineDeployment, with one suffix.
        keys = ("MachineSet", owner), ("MachinePool", owner), ("MachineDeployment", owner.rpartition("-")[0])
        matches = [group for key in keys for group in groups[key] if namespace in {None, group.namespace}]
        # An older snapshot lacks the node's namespace, so a name that several clusters have says nothing.
        is_clear = len({group.namespace for group in matches}) == 1
        if is_clear and (timeout := _timeout_of(matches[0])) > 0:
            timeouts[node.name] = timeout
    return timeouts


def _timeout_of(group: Manifest) -> int:
    """Return the timeout of v1beta2 or else of v1beta1, or 0 if there is none."""
    machine = at(group.value, "spec", "template", "spec")
    seconds = at(machine, "deletion").get("nodeDrainTimeoutSeconds")
    try:
        return seconds * SECOND if isinstance(seconds, int) else parse_duration(str(machine.get("nodeDrainTimeout")))
    except ValueError:
        return 0
