"""Checks that advice does not make the loss of a node or a zone worse."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.inputs.spec.errors import some_of

from .rehearsal import Rehearsal
from .result import DrillResult, worsened
from .runs import Runs
from .settings import Settings

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.runs.executors.executor import Executor
    from stowplan_autoscaling.questions.runs.executors.runner import Progress
    from stowplan_scheduler.framework.handle import PluginFactory


class WorseLoss(NamedTuple):
    """A drill, such as "zone eu-west-1a", with the workloads that the advice leaves worse off in it, and a sentence."""

    drill: str
    workloads: tuple[str, ...]
    text: str
    causes: Mapping[str, tuple[str, ...]] = {}
    """For each workload, the sentences that say what happens to it, and why."""


def _text(drill: DrillResult, workloads: tuple[str, ...]) -> str:
    if set(workloads).isdisjoint(drill.workloads):
        return f"the loss of one node would take down {some_of(workloads, 2)}"
    return f"the loss of {drill.title} gets worse: {drill.summary}"


def _cause(drill: DrillResult, workload: str) -> tuple[str, ...]:
    if workload not in drill.workloads:
        return (f"Too many replicas of {workload} would share one node.",)
    for found in drill.findings:
        if workload in found.objects:
            return sentence(found.title), *found.why
    return (sentence(drill.summary),)


def worse_losses(
    source: str,
    results: str,
    candidate: str,
    *,
    document: Mapping[str, Any] | None = None,
    executor: Executor | None = None,
    stop: Callable[[], bool] = lambda: False,
    third_party: Mapping[str, PluginFactory] | None = None,
    progress: Progress | None = None,
) -> list[WorseLoss]:
    """Return the losses of a node or a zone that harm a candidate more than the baseline of its Simulation.

    `document` replaces the contents of the file `source`. The runs go to drills/ in `results`, where another call finds
    those of the baseline. Raises what `Rehearsal.run` raises.
    """
    runs = Runs(source=source, results=results, executor=executor, stop=stop, third_party=third_party or {})
    if progress is not None:
        runs.progress = progress
    settings = Settings(kinds=("zone", "node"), candidates=[candidate], tries_fixes=False)
    report = Rehearsal(runs, settings, document).run()
    return [
        WorseLoss(each.title, workloads, _text(each, workloads), {name: _cause(each, name) for name in workloads})
        for each in report.drills
        if (workloads := worsened(each, report.baseline, report.drills))
    ]
