"""This module detects a store that also holds other clusters, whose load would be added to this one's."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Sequence
from typing import Final

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.fitting.history import History, Signal
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.snapshot import Object, key_of

_NOT_OF_CLUSTERS: Final = frozenset({
    "node", "kernel_version", "os_image", "container_runtime_version", "kubelet_version", "kubeproxy_version",
    "provider_id", "pod_cidr", "system_uuid", "internal_ip", "instance", "pod", "exported_node", "uid",
})  # fmt: skip
"""These labels of kube_node_info describe the node or the exporter's pod."""
_MANY: Final = 0.4


def check_one_cluster(objects: Sequence[Object], history: History, out: Output, removed: Collection[str] = ()) -> None:
    """Compare the nodes at the end of the history with the snapshot's.

    Raises InputError if a label tells the snapshot's nodes from all others. Without one, the snapshot may merely be of
    another time, which is a warning. A store without staleness markers still shows nodes that were `removed` just
    before the end, so those give no warning.
    """
    names = {key_of(each).name.lower() for each in objects if each["kind"] == "Node"}
    last = history.of(Signal.LAST_NODES)
    own = [each for each in last if each.label("node").lower() in names]
    others = [each for each in last if each.label("node").lower() not in names]
    if not others:
        return
    count = len({each.label("node") for each in others})
    found = f"{count:,} of the {len({each.label('node') for each in last}):,} nodes at its end are not in the snapshot"
    # A label with "cluster" in its name comes first. A region or an account may also tell the clusters apart.
    labels = sorted(
        own[0].labels.keys() - _NOT_OF_CLUSTERS if own else (), key=lambda name: ("cluster" not in name, name)
    )
    for label in labels:
        value = own[0].label(label)
        if all(each.label(label) == value for each in own) and all(each.label(label) != value for each in others):
            choice = shlex.quote(f"{label}={value}")
            raise InputError("history", "", "", f"holds several clusters ({found}): use {Term.CLUSTER_LABEL} {choice}")
    staying = len({each.label("node") for each in others}.difference(removed))
    if staying and staying >= _MANY * (staying + len(names)):
        out.warn(
            f"history: {found}: if Prometheus holds several clusters their load is added up, so choose one with "
            f"{Term.CLUSTER_LABEL}. Otherwise move {Term.END} nearer to the snapshot"
        )
