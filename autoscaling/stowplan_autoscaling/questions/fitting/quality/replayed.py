"""This module measures how much of the recorded load of all pods the run replays."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Sequence

import numpy as np

from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal, on_grid
from stowplan_autoscaling.questions.fitting.jobs.pod_runs import PodRun
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.pod_names import UNOWNED
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners, controller_key, owner_key


def measure_replayed(
    objects: Sequence[Object],
    loaded: Collection[Key],
    runs: Sequence[PodRun],
    frozen: Collection[Key],
    history: History,
    owners: Owners,
    out: Output,
) -> None:
    """Record the replayed shares of CPU and requests, and warn about the workloads that are left out.

    `loaded` has the workloads with a demand entry. `frozen` has the pods that keep their requests and use nothing.
    """
    kinds = {*LONG_RUNNING, "Node", UNOWNED}
    present = {*loaded, *(owners.top(owner) for each in objects if (owner := controller_key(each)))}
    used: dict[Key, float] = defaultdict(float)
    requested: dict[str, Counter[bool]] = {"cpu": Counter(), "memory": Counter()}
    for series in history.of(Signal.CPU):
        if owner_key(series).kind in kinds:
            used[owners.top(owner_key(series))] += float(series.values.sum()) * history.step
    pods: dict[Key, Series] = {owner_key(each): each for each in history.of(Signal.PODS)}
    for series in history.of(Signal.REQUESTS):
        if (owner := owner_key(series)) in pods and owner.kind in kinds and series.label("resource") in requested:
            amount = np.nansum(on_grid([pods[owner]], series.times) * series.values) * history.coarse_step
            requested[series.label("resource")][owners.top(owner) in present] += int(1000 * amount)
    missing = {key: seconds for key, seconds in used.items() if key not in loaded}
    total = sum(used.values())
    for run in runs:
        seconds = run.seconds_in(history)
        total += run.cpu * seconds
        if run.pod in frozen and run.owner.kind != "Job":
            key = run.owner if run.owner.kind else run.pod
            missing[key] = missing.get(key, 0.0) + run.cpu * seconds
        for resource, amounts in requested.items():
            amounts[True] += int(
                1000 * seconds * sum(c.get("requests", {}).get(resource, 0) for c in run.resources.values())
            )
    cpu = 1 - sum(missing.values()) / (total or 1.0)
    shares = [each[True] / each.total() for each in requested.values() if each.total() and history.of(Signal.REQUESTS)]
    out.replayed(cpu=cpu, requests=min(shares, default=cpu))
    # Static pods belong to their node, and no change of a workload moves them.
    missing = {key: seconds for key, seconds in missing.items() if key.kind != "Node"}
    share = sum(missing.values()) / (total or 1.0)
    for key in sorted(missing, key=lambda key: (-missing[key], key)) if share >= 0.01 else ():
        out.warn(
            f"history: {share:.0%} of the recorded CPU is not replayed: {{}} are frozen, or not in the snapshot", key
        )
