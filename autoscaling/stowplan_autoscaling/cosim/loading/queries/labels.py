"""Find the labels that costs can be grouped by."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.owners import at

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
BY_NAMESPACE: Final = "namespace"
"""Costs can be grouped by this, although it is no label."""


def label_keys(loaded: LoadedSimulation) -> set[str]:
    """Return the labels that costs can be grouped by."""
    return {BY_NAMESPACE, *(key for labels in cost_labels(loaded).values() for key in labels)}


def cost_labels(loaded: LoadedSimulation) -> dict[str, dict[str, object]]:
    """Return the labels of namespaces and workloads. Those of a workload's pods come before its own."""
    one_offs = {workload: at(pod.value, "metadata", "labels") for workload, pod in loaded.timeline.pods.values()}
    return one_offs | {
        each.described: at(each.value, "metadata", "labels") | each.pod_labels
        for each in loaded.objects
        if each.kind == "Namespace" or each.template
    }
