"""This module measures what each workload of a run requested, used and cost.

A node's price is split between its CPU and its memory in the ratio of the built-in rates. Pods pay for the share of
each that they request, while they are on the node. On a node with GPUs, those take most of the price first.
"""

from __future__ import annotations

from array import array
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.owners import job_spec_in
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.report import ReportPart
from stowplan_autoscaling.inputs.keys import BATCH
from stowplan_autoscaling.inputs.prices.shares import GPU_SHARE, RATES
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.resources import pod_requests

from .run_tables import Floats, Held, number, read_rows

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import RunReport

_AMOUNTS: Final = ("pods", "cpu_requested", "memory_requested", "cpu_used", "memory_used")
_NODE: Final = ("cpu_requested", "memory_requested", "cpu_allocatable", "memory_allocatable")
_HOUR: Final = 3600


class Footprint(ReportPart, frozen=True, kw_only=True):
    """A Footprint is one workload in one run. Amounts are means in cores and bytes, and `cost` covers the whole run.

    `moved_seconds` is the part of its downtime that began when its node happened to be removed, and
    `restart_seconds` the part that was brief restarts.
    """

    pods: float = 0.0
    cpu_requested: float = 0.0
    memory_requested: float = 0.0
    cpu_used: float = 0.0
    memory_used: float = 0.0
    cost: float = 0.0
    evictions: int = 0
    moved_seconds: float = 0.0
    restart_seconds: float = 0.0
    peak_replicas: int = 0
    gpus_requested: float = 0.0
    ready: tuple[float, ...] = ()
    """The mean ready pods in each sixtieth of the run, if the workload has an autoscaler."""
    utilization: tuple[float, ...] = ()
    """The share of its requested CPU that such a workload used, in equal parts of the run."""
    jobs_completed: float = 0.0
    """Its succeeded pods, counted in Jobs. A Job that was half done when the run began counts as a half."""


def footprints(
    folder: str, report: RunReport, loaded: LoadedSimulation, scaled: Collection[str] = ()
) -> dict[str, Footprint]:
    """Return the footprints by workload. A namespace's pods without a workload count as one, as in "Pod shop/*"."""
    series = _tables(folder, "series/workloads.csv", "workload", _AMOUNTS)
    means = _means(series, report, is_sparse=bool(loaded.spec.sampling.full_period))
    means = _bare_pods(folder, report.reached, loaded) | means
    costs = _costs(folder, report, loaded, means)
    reports = {each.workload: each for each in report.workloads}
    completed = _completed_jobs(folder, loaded)
    gpus: dict[str, float] = defaultdict(float)
    for node in report.gpus:
        for name, seconds in node.requested_seconds.items():
            gpus[name] += seconds / (report.reached or 1)
    return {
        name: Footprint(
            **{column: rounded(float(mean)) for column, mean in zip(_AMOUNTS, means.get(name, ()), strict=False)},
            cost=round(costs.get(name, 0.0), 9),
            evictions=reports[name].evictions if name in reports else 0,
            moved_seconds=reports[name].moved_seconds if name in reports else 0.0,
            restart_seconds=reports[name].restart_seconds if name in reports else 0.0,
            peak_replicas=int(reports[name].replicas.maximum) if name in reports else 0,
            gpus_requested=rounded(gpus.get(name, 0.0)),
            jobs_completed=completed.get(name, 0.0),
            ready=reports[name].curve if name in reports and name in scaled else (),
            utilization=_utilization(series[name], report.duration) if name in series and name in scaled else (),
        )
        for name in sorted({*means, *costs, *gpus})
    }


def _tables(folder: str, table: str, key: str, columns: tuple[str, ...]) -> dict[str, Floats]:
    """Return a series by its key, with one row for the time and one for each column."""
    cells: dict[str, array[float]] = defaultdict(lambda: array("d"))
    for name, *row in read_rows(folder, table, key, "seconds", *columns):
        cells[name].extend(map(number, row))
    return {name: np.frombuffer(each).reshape(-1, len(columns) + 1).T for name, each in cells.items()}


def _means(series: Mapping[str, Floats], report: RunReport, *, is_sparse: bool) -> dict[str, Floats]:
    """Return the means of `_AMOUNTS` over the whole run, by workload."""
    # Sparse rows miss bursts of CPU use. The report has the mean of all samples since the workload's first row.
    used = {each.workload: each.cpu_used.mean for each in report.workloads} if is_sparse else {}
    end = report.reached
    means: dict[str, Floats] = {}
    for name, rows in series.items():
        lengths = np.diff(np.clip(rows[0], 0, end), append=end)
        means[name] = rows[1:] @ lengths / (end or 1)
        if name in used:
            means[name][_AMOUNTS.index("cpu_used")] = used[name] * lengths.sum() / (end or 1)
    return means


def _utilization(rows: Floats, duration: float) -> tuple[float, ...]:
    seconds, _, cpu_requested, _, cpu_used, _ = rows
    requested, used = (Held(seconds, cores).curve(duration) for cores in (cpu_requested, cpu_used))
    return tuple(rounded(part / whole) if whole else 0.0 for part, whole in zip(used, requested, strict=True))


def _completed_jobs(folder: str, loaded: LoadedSimulation) -> dict[str, float]:
    """Return how many Jobs each batch workload completed, going by its pods that succeeded."""
    pods_per_job = {}
    for workload in loaded.of(*BATCH):
        job = job_spec_in(workload.value)
        pods_per_job[workload.described] = job.get("completions") or job.get("parallelism") or 1
    if not pods_per_job:
        return {}
    rows = read_rows(folder, "pods.csv", "workload", "end")
    succeeded = Counter(workload for workload, end in rows if end == "Succeeded")
    return {name: rounded(succeeded[name] / pods) for name, pods in pods_per_job.items()}


def _bare_pods(folder: str, end: float, loaded: LoadedSimulation) -> dict[str, Floats]:
    """Return the means of the given pods without a workload, by namespace. They have no series, so no known usage."""
    given = {manifest.key: manifest for manifest in loaded.of("Pod")}
    means: dict[str, Floats] = {}
    for pod, workload, node, began, ended in read_rows(
        folder, "pods.csv", "pod", "workload", "node", "scheduled", "ended"
    ):
        if workload or not node or pod not in given:
            continue
        seconds = max((float(ended) if ended else end) - max(number(began), 0.0), 0.0)
        requests = pod_requests(typed_object(given[pod]), use_status=False, pod_level=True)
        amounts = np.array([1, requests.get("cpu", 0) / NANOS, requests.get("memory", 0) / NANOS, 0, 0])
        name = f"Pod {given[pod].namespace}/*"
        means[name] = means.get(name, 0.0) + amounts * seconds / (end or 1)
    return means


def _costs(folder: str, report: RunReport, loaded: LoadedSimulation, means: dict[str, Floats]) -> dict[str, float]:
    if report.cost is None or not (listed := report.cost.total - report.cost.commitments):
        return {}
    end = report.reached
    prices = {name: offer.price for name, offer in loaded.node_offers.items()}
    prices |= {name: number(price) for name, price in read_rows(folder, "nodes.csv", "node", "price")}
    stays: dict[str, dict[str, float]] = defaultdict(lambda: defaultdict(float))
    for pod, workload, node, began, ended in read_rows(
        folder, "pods.csv", "pod", "workload", "node", "scheduled", "ended"
    ):
        if node and (seconds := (float(ended) if ended else end) - max(number(began), 0.0)) > 0:
            stays[node][workload or f"Pod {pod.partition('/')[0]}/*"] += seconds
    # This is the price of what one pod of each workload requests, at the built-in rates.
    sizes = {name: float(each[1:3] @ RATES / each[0]) for name, each in means.items() if each[0]}
    costs: dict[str, float] = defaultdict(float)
    gpu_nodes = {node.node: node for node in report.gpus}
    for node, rows in _tables(folder, "series/nodes.csv", "node", _NODE).items():
        whole = float(rows[3:].max(axis=1) @ RATES)
        requested = Held(rows[0], np.minimum(RATES @ rows[1:3], whole)).mean(0.0, end) * end
        known = {name: sizes[name] * seconds for name, seconds in stays[node].items() if name in sizes}
        others = {name: seconds for name, seconds in stays[node].items() if name not in sizes}
        # The node's own series is exact. Pods of unknown size share what the others do not account for.
        rest = max(requested - sum(known.values()), 0.0) if others else 0.0
        # Commitments make all nodes cheaper, or more expensive, by the same factor.
        price = prices.get(node, 0.0) / _HOUR * report.cost.total / listed
        if node in gpu_nodes:
            for name, seconds in gpu_nodes[node].requested_seconds.items():
                costs[name] += GPU_SHARE * price * seconds / gpu_nodes[node].gpus
            price *= 1 - GPU_SHARE
        rate = price / (whole or 1.0)
        for weights, amount in ((known, requested - rest), (others, rest)):
            total = sum(weights.values()) or 1.0
            for name, weight in weights.items():
                costs[name] += rate * amount * weight / total
    return costs
