"""Find the nodes whose CPU was full, and the workloads that got less of it there than they wanted."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.jobs.pod_groups import Member, groups_of, workloads_of_groups
from stowplan_autoscaling.questions.fitting.jobs.pod_runs import pod_runs
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners, owner_key

_LASTING: Final = 600
_NOTABLE: Final = 0.1
"""A workload counts if its pods used this share of the full node's CPU above their requests."""


class FullNode(NamedTuple):
    """A node that was full for `seconds` in all, first at `begin`.

    `above` has the cores that workloads used above their requests, the most first. `is_shared` says whether the node
    ran several workloads meanwhile, DaemonSets and static pods aside.
    """

    name: str
    begin: float
    seconds: float
    above: dict[str, float]
    is_shared: bool


def lasting_spells(history: History) -> dict[str, Series]:
    """Return the used cores of each node, in the steps in which it was full for ten minutes in a row."""
    found, step = {}, history.coarse_step
    for series in history.of(Signal.FULL_NODES):
        times = series.times[series.times > history.start]
        spells = np.split(times, np.flatnonzero(np.diff(times) > step) + 1)
        if lasting := [spell for spell in spells if len(spell) * step >= _LASTING]:
            is_lasting = np.isin(series.times, np.concatenate(lasting))
            found[series.label("node")] = Series(series.labels, series.times[is_lasting], series.values[is_lasting])
    return found


def full_nodes(objects: Sequence[Object], history: History) -> Iterator[FullNode]:
    """Yield the nodes that pods filled by using more than they request. Within its request, no pod is held back."""
    spells, step = lasting_spells(history), history.coarse_step
    if not spells:
        return
    for node, sums in _above_requests(spells, Owners(objects, history), history).items():
        times, least = spells[node].times, _NOTABLE * float(spells[node].values.mean())
        means = {name: total / len(times) for name, total in sorted(sums.items(), key=lambda pair: -pair[1])}
        if sum(means.values()) < least:
            continue
        furthest = next(iter(means))
        above = {name: cores for name, cores in means.items() if cores >= least or name == furthest}
        workloads = [name for name in means if Key.parse(name).kind not in {"DaemonSet", "Node"}]
        yield FullNode(node, float(times[0]) - step, len(times) * step, above, is_shared=len(workloads) > 1)


def _above_requests(spells: Mapping[str, Series], owners: Owners, history: History) -> dict[str, dict[str, float]]:
    """Return the cores above the requests, by node and workload, summed over the steps of the node's spells."""
    sums: dict[str, dict[str, float]] = {node: defaultdict(float) for node in spells}
    for series in history.of(Signal.ABOVE_REQUESTS):
        node = series.label("node")
        if node in spells and (is_full := np.isin(series.times, spells[node].times)).any():
            sums[node][str(owners.top(owner_key(series)))] += float(series.values[is_full].sum())
    runs = pod_runs(history)
    members = [Member(run.pod, run.owner, tuple(sorted(run.resources))) for run in runs]
    group_of = groups_of(members, owners)
    workloads = workloads_of_groups(Counter(group_of[member] for member in members))
    for run, member in zip(runs, members, strict=True):
        if run.node in spells and run.began is not None:
            ends = spells[run.node].times
            if steps := int(((ends > run.began) & (ends - history.coarse_step < run.ended)).sum()):
                sums[run.node][str(workloads[group_of[member]])] += max(run.cpu - run.requests["cpu"], 0) * steps
    return sums
