"""This module finds workload creations, deletions, rollouts, and scaling by hand or by a downscaler in the window."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.inputs.keys import SERVICES, Key
from stowplan_autoscaling.inputs.spec.timeline import GONE, Rollout, Scale
from stowplan_autoscaling.questions.fitting.history import History, Signal, held, largest, on_grid
from stowplan_autoscaling.questions.fitting.jobs.one_off_pods import container_of
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.snapshot import (
    Object,
    Owners,
    created_at,
    dig,
    owner_key,
    revised_key,
    target_key,
)
from stowplan_autoscaling.questions.fitting.workloads import Workload, recorded_replicas

_SETTLING: Final = 180
"""An HPA gets this many seconds to find the replica count of a workload that has just been started."""


def deleted_workloads(known: Collection[Key], history: History, owners: Owners, out: Output) -> list[Object]:
    """Return each workload that was deleted in the window, with its recorded requests and no replicas."""
    requests = owners.grouped(history.of(Signal.REQUESTS))
    found = []
    for key, replicas in recorded_replicas(history, owners).items():
        if key in known or key not in requests or held(replicas, history.times, history.times[-1:])[0]:
            continue
        amounts: dict[str, dict[str, float]] = defaultdict(dict)
        for (container, resource), amount in sorted(largest(requests[key], "container", "resource").items()):
            amounts[container][resource] = amount
        containers = [container_of(name, {"requests": each}) for name, each in amounts.items()]
        labels = {GONE: out.name(key.kind, key.namespace, key.name)}
        template = {"metadata": {"labels": labels}, "spec": {"containers": containers}}
        meta = {"name": key.name, "namespace": key.namespace, "uid": f"recorded/{key}", "labels": labels}
        spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}
        found.append({"apiVersion": "apps/v1", "kind": key.kind, "metadata": meta, "spec": spec})
        reason = "the window has deleted workloads, which run with their recorded requests on any node: {}"
        out.gap("workload-deleted", reason, "", key)
    return found


def _scaled_to_zero(objects: Sequence[Object]) -> set[Key]:
    """Return the workloads whose autoscaler takes them to zero and back: KEDA, or an HPA without a minimum."""
    return {
        target_key(each) for each in objects if each["kind"] == "ScaledObject" or dig(each, "spec", "minReplicas") == 0
    }


def with_sharp_edges(workloads: Sequence[Workload], objects: Sequence[Object], history: History) -> Iterator[Workload]:
    """Yield the workloads with load that stops and starts with their replicas.

    A rate whose window has a time without replicas spreads the load into that time, and is too low after it.
    """
    to_zero, width = _scaled_to_zero(objects), -(-history.rate_window // history.step) + 1
    for each in workloads:
        if each.replicas is None or each.key in to_zero or not (is_zero := each.replicas == 0).any():
            yield each
            continue
        is_partial = (np.convolve(is_zero, np.ones(width))[: len(is_zero)] > 0) & ~is_zero
        # A rate belongs to the middle of its window.
        is_early = np.convolve(is_zero, np.ones(width // 2))[: len(is_zero)] > 0
        indexes = np.where(is_partial, len(is_zero) - 1, np.arange(len(is_zero)))
        next_whole = np.minimum.accumulate(indexes[::-1])[::-1]
        yield replace(each, cpu=np.where(is_early, 0.0, each.cpu[next_whole]))


def scalings(
    workloads: Sequence[Workload], objects: Sequence[Object], scaled: Collection[Key], history: History, out: Output
) -> Iterator[Scale]:
    """Yield the changes of replicas that no simulated autoscaler makes. `scaled` has the workloads with one."""
    to_zero = _scaled_to_zero(objects)
    for each in workloads:
        if each.replicas is None or each.key.kind not in SERVICES:
            continue
        counts = held(each.replicas, history.times, history.times)
        today = dig(each.value, "spec", "replicas")
        if each.key not in scaled:
            is_new = np.diff(counts, prepend=1 if today is None else today) != 0
        elif each.key in to_zero:
            # Only the workload's creation is replayed.
            exists = np.logical_or.accumulate(counts > 0) | (history.times >= created_at(each.value))
            counts = np.where(exists, np.maximum(counts, 1), 0)
            is_new = np.diff(exists, prepend=True)
        else:
            is_new = np.diff(counts > 0, prepend=True)
            # Within its tolerance an HPA keeps the count that it first reached, so that count is replayed.
            for index in np.flatnonzero(is_new & (counts > 0)).tolist():
                counts[index] = counts[index : index + _SETTLING // history.step + 1].max()
        if is_new.any() and not counts.any():
            if today == 0:
                # A proposed change must still be able to scale this workload up.
                continue
            out.gap(
                "workload-idle",
                "{} had no replicas in the window",
                about=each.key,
            )
        if is_new.any():
            # The first value makes the start independent of the replicas in the snapshot.
            is_new[0] = True
            if GONE not in (dig(each.value, "metadata", "labels") or {}):
                out.warn("history: creation, or scaling by no simulated autoscaler, is replayed for {}", each.key)
        for index in np.flatnonzero(is_new).tolist():
            yield Scale(at=_when(history, index), workload=str(each.key), replicas=int(counts[index]))


def _when(history: History, index: int) -> float:
    """Return the seconds into the run at which a change happened that this sample is the first to show."""
    return float(history.times[index]) - history.step / 2 - history.start if index else 0.0


def rollouts(workloads: Sequence[Workload], history: History, owners: Owners) -> Iterator[Rollout]:
    """Yield the rollouts. A Deployment's rollout shows as a ReplicaSet that gets pods while another has some."""
    keys = {each.key for each in workloads}
    # ReplicaSets that come back after a gap in the recording are not new.
    recorded = np.flatnonzero(~np.isnan(on_grid(history.of(Signal.CPU), history.times)))
    times = history.times[recorded]
    for key, found in owners.grouped(history.of(Signal.CPU)).items():
        sets = {owner_key(each) for each in found}
        if key in keys and len(sets) > 1:
            active = {name: ~np.isnan(on_grid([s for s in found if owner_key(s) == name], times)) for name in sets}
            for index in _takeovers(active):
                # A rate needs two samples of a container.
                yield Rollout(at=max(_when(history, int(recorded[index])) - history.step, 0.0), workload=str(key))
    for series in history.of(Signal.REVISIONS):
        if (key := revised_key(series)) in keys:
            for time in series.times[np.diff(series.times, prepend=0) > history.step].tolist():
                yield Rollout(at=max(time - history.step / 2 - history.start, 0.0), workload=str(key))


def _takeovers(active: Mapping[Key, NDArray[np.bool_]]) -> Iterator[int]:
    """Yield the samples at which a ReplicaSet other than the newest one so far begins to have pods."""
    starts = [
        (index, name)
        for name, there in active.items()
        for index in np.flatnonzero(np.diff(there, prepend=False) & there).tolist()
    ]
    newest = None
    for index, name in sorted(starts):
        if index and newest is not None and name != newest:
            yield index
        newest = name
