"""Measure how much longer a workload's first pod on a new node takes to start, mostly to pull its image."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from statistics import median
from typing import Any, Final

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.settings import KubeletSpec
from stowplan_autoscaling.questions.fitting.history import History
from stowplan_autoscaling.questions.fitting.jobs.pod_runs import PodRun
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners, containers_of
from stowplan_autoscaling.questions.fitting.usage.startups import LONGEST

from .new_nodes import NewNode, PodStart

_FEWEST_NODES: Final = 2
_NOTABLE: Final = 30
"""A start that is longer by fewer seconds is within the period of probes and scrapes."""
_NOTABLE_ALONE: Final = 120  # The first scrape of a new node may be late, and no warm start shows by how much.


def measure_first_starts(
    pods: Sequence[PodStart],
    nodes: Mapping[str, NewNode],
    workloads: Mapping[Key, Object],
    history: History,
    owners: Owners,
    out: Output,
) -> tuple[dict[str, Any], dict[Key, list[float]]]:
    """Return the fields of spec.kubelet that make new nodes pull, and the starts of those workloads without a pull.

    Other pods are measured by namespace. Their recorded run times include the pull, so it is not simulated again.
    """
    groups: dict[Key, list[PodStart]] = defaultdict(list)
    for pod in pods:
        if 0 <= pod.ready - pod.bound <= LONGEST:
            top = owners.top(pod.owner)
            groups[top if top in workloads else Key("", top.namespace, "")].append(pod)
    new = {pod for node in nodes.values() for pod in node.pods if history.start < node.joined <= pod.bound}
    sizes: dict[str, int] = {}
    starts: dict[Key, list[float]] = {}
    for key, own in sorted(groups.items()):
        firsts = {pod.node: pod for pod in sorted(own, key=lambda pod: -pod.bound) if pod in new}
        # A pod that is bound while the first one starts waits for the same pull.
        warm = [pod.ready - pod.bound for pod in own if pod.node not in firsts or pod.bound >= firsts[pod.node].ready]
        extras = [pod.ready - pod.bound - median(warm) for pod in firsts.values()] if warm else []
        if not _is_usual(extras, _NOTABLE):
            continue
        containers = containers_of(workloads[key]) if key in workloads else []
        image = containers[0].get("image") if containers else None
        if not image:
            out.measure("FirstRun", median(extras), len(extras), key.namespace)
        else:
            out.measure("FirstStart", median(extras), len(extras), str(key))
            sizes[image] = max(round(median(extras) * KubeletSpec().pull_rate), sizes.get(image, 0))
            starts[key] = warm
    images = [{"name": name, "size": str(size), "cached": True} for name, size in sizes.items()]
    # The default spread is that between unknown images.
    return {"images": images, "pullSigma": "0.1"} if images else {}, starts


def measure_cold_runs(
    runs: Sequence[PodRun], groups: Mapping[Key, Key], nodes: Mapping[str, NewNode], history: History, out: Output
) -> None:
    """Measure each group of one-off pods from the binding to its first container, which needs no warm start."""
    new = {name for name, node in nodes.items() if node.joined > history.start}
    waits: dict[Key, dict[str, float]] = defaultdict(dict)
    for run in runs:
        if run.began and run.started and run.node in new and run.pod in groups:
            waits[groups[run.pod]].setdefault(run.node, run.started - run.began)
    for group, by_node in sorted(waits.items()):
        if _is_usual(seconds := list(by_node.values()), _NOTABLE_ALONE):
            out.measure("FirstRun", median(seconds), len(seconds), group.namespace)


def _is_usual(waits: Sequence[float], least: float) -> bool:
    return sum(wait >= least for wait in waits) >= max(_FEWEST_NODES, len(waits) // 2 + 1)
