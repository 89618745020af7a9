"""Recover the names of labels and resources, whose punctuation kube-state-metrics turns into underscores."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from stowplan_autoscaling.cosim.loading.pools.members import POOL_LABELS
from stowplan_autoscaling.inputs.spelled import spelled_label, spelled_resource
from stowplan_autoscaling.supply.pools import CAPACITY_TYPE_LABEL

from .snapshot import Object, dig

_COMMON_RESOURCES: Final = (
    "cpu",
    "memory",
    "nvidia.com/gpu",
    "amd.com/gpu",
    "google.com/tpu",
    "habana.ai/gaudi",
    "aws.amazon.com/neuron",
    "aws.amazon.com/neuroncore",
    "vpc.amazonaws.com/efa",
)


def node_label_keys(objects: Iterable[Object]) -> dict[str, str]:
    """Return the keys of the labels that nodes have or can get, by their recorded spelling."""
    keys = {*POOL_LABELS, CAPACITY_TYPE_LABEL}
    for value in objects:
        if value["kind"] == "Node":
            keys.update(dig(value, "metadata", "labels") or ())
        elif value["kind"] == "NodePool":
            template = dig(value, "spec", "template")
            keys.update(dig(template, "metadata", "labels") or ())
            keys.update(str(dig(rule, "key")) for rule in dig(template, "spec", "requirements") or ())
    return {spelled_label(key): key for key in sorted(keys)}


def resource_names(offered: Iterable[str]) -> dict[str, str]:
    """Return the names of these resources and of the common accelerators, by their recorded spelling."""
    return {spelled_resource(name): name for name in sorted({*_COMMON_RESOURCES, *offered})}
