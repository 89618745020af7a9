"""Compare how long one-off pods waited for a node in the real cluster and in the runs of the unchanged one."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import fmean, median
from typing import TYPE_CHECKING

from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.results.backtest import BacktestWait
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.timeline import PENDING_AT_START, RunPod
from stowplan_autoscaling.questions.runs.measures.pods import Pods, read_pods_by_workload
from stowplan_autoscaling.questions.runs.measures.run_tables import number, read_rows
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.resources import pod_requests

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def backtest_waits(baseline: LoadedSimulation, folders: Sequence[str], duration: float) -> Iterator[BacktestWait]:
    """Yield the recorded and the predicted mean wait of each group of one-off pods. Raises DamagedTableError."""
    timeline = baseline.timeline
    arrivals = [change for change in timeline.changes if isinstance(change, RunPod) and change.at < duration]
    groups: dict[str, list[RunPod]] = defaultdict(list)
    for pod in arrivals:
        if pod.waited is not None and pod.at >= PENDING_AT_START:
            groups[timeline.pods[pod.template][0]].append(pod)
    if not groups:
        return
    runs = [read_pods_by_workload(Path(folder)) for folder in folders]
    weights = _weights(baseline, arrivals, folders[0], duration)
    for workload, pods in sorted(groups.items()):
        recorded = fmean(min(pod.waited or 0.0, duration - pod.at) for pod in pods)
        predicted = median(_mean_wait(run.get(workload), duration) for run in runs)
        shift = abs(predicted - recorded)
        yield BacktestWait(
            workload=workload,
            pods=len(pods),
            recorded=rounded(recorded),
            predicted=rounded(predicted),
            displaced=rounded(sum(weights[pod.template] * min(shift, pod.seconds) for pod in pods)),
            on_new_node=rounded(fmean(pod.waited_on_node for pod in pods)),
        )


def wait_gap(waits: Sequence[BacktestWait]) -> Gap:
    """Return the gap about groups whose waits the runs do not reproduce. It quotes the one that matters most."""
    worst = max(waits, key=lambda wait: wait.displaced)
    reason = (
        f"pods of {worst.workload} waited {seconds(worst.recorded)} for a node on average, "
        f"but {seconds(worst.predicted)} in the replay"
    )
    if others := [wait.workload for wait in waits if wait is not worst]:
        reason += f", which also misses the waits of {some_of(others, 1)}"
    remedy = None
    if worst.on_new_node >= (worst.recorded - worst.predicted) / 2 > 0:
        # A pod that a job queue holds causes no launch.
        idle = seconds(round(worst.on_new_node))
        remedy = f"find out why a new node took no pod for {idle}. A GPU driver or a startup taint can cause that"
    elif worst.on_new_node and worst.recorded > worst.predicted:
        remedy = "their new nodes took longer than those of the replay, so try the change on a test cluster"
    return new_gap("waits-not-reproduced", reason, remedy=remedy, workloads=[wait.workload for wait in waits])


def _mean_wait(pods: Pods | None, duration: float) -> float:
    if pods is None:
        return 0.0
    waits = pods.until_placed(duration).seconds[pods.created >= PENDING_AT_START]
    return float(waits.mean()) if len(waits) else 0.0


def _weights(baseline: LoadedSimulation, arrivals: Sequence[RunPod], folder: str, duration: float) -> dict[str, float]:
    """Return the share of the window's work that each template's pod does in a second.

    That is its share of the cluster's CPU requests, or of one-off pods' requests of an extended resource.
    """
    requests: dict[str, dict[str, float]] = {}
    for name, (_, manifest) in baseline.timeline.pods.items():
        amounts = pod_requests(typed_object(manifest), use_status=False, pod_level=True)
        requests[name] = {key: nanos / NANOS for key, nanos in amounts.items() if key == "cpu" or "/" in key}
    totals: dict[str, float] = defaultdict(float)
    for pod in arrivals:
        for resource, amount in requests[pod.template].items():
            totals[resource] += amount * min(pod.seconds, duration - pod.at)
    cores = [number(cell) for _, cell in read_rows(folder, "series/cluster.csv", "seconds", "cpu_requested")]
    totals["cpu"] = max(totals["cpu"], fmean(cores or [0.0]) * duration)
    return {
        name: max((amount / totals[resource] for resource, amount in own.items() if totals[resource]), default=0.0)
        for name, own in requests.items()
    }
