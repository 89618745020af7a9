"""Run some minutes of today's state, with or without edits, and ask the judge what the edits do."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.edits.candidate import candidate_patches
from stowplan_autoscaling.cosim.edits.groups.offers import offer_for
from stowplan_autoscaling.cosim.edits.groups.settings import check_group_edits, group_edits_of
from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.edits.remedy import Remedy, Setting
from stowplan_autoscaling.cosim.engine.run import run
from stowplan_autoscaling.cosim.loading.load import load_simulation, read_document
from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.cosim.loading.pools.group_objects import is_group_object
from stowplan_autoscaling.cosim.loading.pools.hidden_timers import TIMER_FLAGS
from stowplan_autoscaling.cosim.results.folder import FolderSink, read_summary
from stowplan_autoscaling.cosim.results.report import RunReport
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.questions.judge.aggregation.reviewing import checks_of
from stowplan_autoscaling.questions.judge.peak_findings import PeakFindings
from stowplan_autoscaling.questions.judge.verdicts.outcomes import outcome_goals
from stowplan_autoscaling.questions.runs.executors.cell import COMPLETE, Cell, folder_of
from stowplan_autoscaling.questions.runs.executors.executor import Silent
from stowplan_autoscaling.questions.runs.executors.run_queue import Run
from stowplan_autoscaling.questions.runs.measuring import Measures, measure, read_measures

from .reporting import report_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import FixEdit
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.executors.run_queue import RunQueue
    from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

SHORT_RUN: Final = 600
"""The seconds of today's state that are simulated. An HPA at its maximum is a finding after 300."""
EDITED: Final = "with-fixes"
"""The name of the candidate that has the edits."""
_LEAST_SETTLE: Final = 300
"""Edits get this many seconds to roll out before the run counts anything, as a proposed change does."""
_MANY_OBJECTS: Final = 1000
"""A short run of fewer objects takes less time than the start of a process."""


@dataclass(frozen=True)
class ShortRun:
    """A short run, whose tables are in `folder`. Its report is incomplete if it was stopped."""

    loaded: LoadedSimulation
    report: RunReport
    folder: str

    @cached_property
    def measures(self) -> Measures:
        """Return the figures that the judge reads."""
        return read_measures(self.folder) or measure(self.folder, self.report, self.loaded, prices_transition=False)

    @cached_property
    def origins(self) -> Origins:
        """Return the objects that an edit can change."""
        return Origins(self.loaded)


class ShortRuns:
    """The short runs of a plan's cluster. They are written to `folder`, which the caller removes.

    `write_today` writes the Simulation of the end of the plan's history, with the same candidates, and returns its
    path. Without a history it returns "", and the plan's own Simulation serves. It is called before the first run.
    Without `needs_load`, that Simulation has the snapshot's load. If the plan's candidates are not as its file has
    them, `prepare` does the same to one with edits.
    With a `queue`, the runs of a large cluster take its idle cores while this process does other work.
    The methods raise InputError and UnfinishedError.
    """

    def __init__(
        self,
        plan: Plan,
        write_today: Callable[[], str],
        folder: str,
        stop: Callable[[], bool],
        *,
        needs_load: bool = True,
        prepare: Callable[[LoadedSimulation], LoadedSimulation] = lambda loaded: loaded,
        queue: RunQueue | None = None,
    ) -> None:
        self._queue = queue if len(plan.first.objects) >= _MANY_OBJECTS else None
        self._inputs: dict[str, LoadedSimulation] = {}
        self._prepare = prepare
        self._plan, self._write_today, self._folder = plan, write_today, folder
        self.stop, self._needs_load = stop, needs_load
        self._unedited: dict[str, ShortRun] = {}
        self._finished: dict[str, tuple[RunReport, str]] = {}
        """The report and the folder of each run by its digest. The early answer and the last try the same fixes."""

    @cached_property
    def _today(self) -> str:
        return self._write_today()

    @cached_property
    def _document(self) -> dict[str, Any]:
        source = self._today or self._plan.source
        document = dict(read_document(source, Files(source)))
        recording = self._plan.first.spec.recording
        timers = [each for each in recording.measured if each.timing in TIMER_FLAGS] if recording else []
        if self._today and timers:
            # The last minutes of a history show too few removals to measure them again.
            own = document["spec"].setdefault("recording", {}).setdefault("measured", [])
            own += [each.model_dump(mode="json") for each in timers]
        return document

    def has_lost_history(self, short: ShortRun) -> bool:
        """Return whether a run has the snapshot's load, because the history's last minutes have too few samples."""
        return self._needs_load and self._plan.first.recording is not None and short.loaded.recording is None

    def expect_unedited(self, candidate: str) -> None:
        """Let an idle core make the run that `unedited` returns."""
        if candidate not in self._unedited:
            self._expect(self._cell(candidate), partial(self._input_of, candidate))

    def unedited(self, candidate: str) -> ShortRun:
        """Return the run of a candidate as it is. It is made only once."""
        if candidate not in self._unedited:
            self._unedited[candidate] = self._run(self._cell(candidate), self._input_of(candidate))
        return self._unedited[candidate]

    def _input_of(self, candidate: str) -> LoadedSimulation:
        if candidate not in self._inputs:
            today = self._load(self._document, candidate) if self._today else self._plan.loaded[candidate]
            self._inputs[candidate] = self._shortened(today)
        return self._inputs[candidate]

    def edited(self, before: ShortRun, edits: Sequence[FixEdit]) -> ShortRun:
        """Return the run with the edits on top of a candidate. Raises FieldError for an edit that cannot be made."""
        changed = Remedy(settings=[Setting(edit.object, edit.key, edit.value) for edit in edits]).edits(before.origins)
        of_groups = [edit for edit in changed if is_group_object(edit.latest)]
        check_group_edits(of_groups)
        spec = self._document["spec"]
        entry = next(dict(entry) for entry in spec["candidates"] if entry["name"] == before.loaded.candidate)
        # The diff of --base describes the user's change, and not the edits.
        entry.pop("diff", None)
        entry["name"] = EDITED
        patches = candidate_patches(edit for edit in changed if edit not in of_groups)
        entry["patches"] = [*entry.get("patches", ()), *patches]
        if group_edits := group_edits_of(offer_for(of_groups).edits):
            entry["spec"] = merged(entry.get("spec", {}), {"groupEdits": group_edits})
        document = self._document | {"spec": spec | {"candidates": [*spec["candidates"], entry]}}
        loaded = self._shortened(self._prepare(self._load(document, EDITED)))
        cell = self._cell(f"{EDITED}.{loaded.digest}")
        if self._queue is not None and loaded.digest not in self._finished:
            self._expect(cell, lambda: loaded)
            self._queue.start()
            # The plan keeps the result for `compared`, which also reports a failure.
            with suppress(Exception):
                checks_of(self._plan_of(before.loaded, loaded), EDITED)
        return self._run(cell, loaded)

    def compared(self, before: ShortRun, after: ShortRun) -> ComparisonReport:
        """Return the comparison of two complete runs, with the static checks and the next rollout."""
        plan = self._plan_of(before.loaded, after.loaded)
        runs = {run.loaded.candidate: run for run in (before, after)}
        return report_of(plan, {cell: runs[cell.candidate].measures for cell in plan.cells})

    def _plan_of(self, before: LoadedSimulation, after: LoadedSimulation) -> Plan:
        sides, seed = {side.candidate: side for side in (before, after)}, before.spec.seed
        return replace(
            self._plan,
            seeds=(seed,),
            baseline=before.candidate,
            candidates=tuple(entry for entry in after.spec.candidates if entry.name in sides),
            goals=outcome_goals(before, [before, after]),
            loaded=sides,
            cells=tuple(Cell(number, name, seed) for number, name in enumerate(sides)),
            only=(),
            asked=None,
            rebuilds_for_workloads=False,
            rehearsed={},
            peak=PeakFindings(),
        )

    def _load(self, document: dict[str, Any], candidate: str) -> LoadedSimulation:
        plan = self._plan
        return load_simulation(
            self._today or plan.source,
            seed=None if self._today else plan.seeds[0],
            duration=None if self._today else plan.duration,
            candidate=candidate,
            third_party=plan.third_party,
            document=document,
            extenders=plan.extenders,
        )

    def _shortened(self, today: LoadedSimulation) -> LoadedSimulation:
        """Return today's first minutes, with the incidents of the whole history and without random interruptions."""
        spec = today.spec
        spot = spec.provider.spot.model_copy(update={"interruptions_per_hour": 0.0})
        update = {
            "duration": min(spec.duration, SHORT_RUN * SECOND),
            "settle": max(spec.settle, _LEAST_SETTLE * SECOND),
            "recording": self._plan.first.spec.recording,
            "provider": spec.provider.model_copy(update={"spot": spot}),
        }
        simulation = today.simulation.model_copy(update={"spec": spec.model_copy(update=update)})
        return replace(today, simulation=simulation, prices_transition=False)

    def _cell(self, name: str) -> Cell:
        return Cell(0, name, self._plan.seeds[0])

    def _expect(self, cell: Cell, load: Callable[[], LoadedSimulation]) -> None:
        if self._queue is not None:
            self._queue.expect(self._folder, [Run(cell, folder_of(cell, self._folder), load)])

    def _run(self, cell: Cell, loaded: LoadedSimulation) -> ShortRun:
        if loaded.digest not in self._finished:
            folder = folder_of(cell, self._folder)
            if not self._has_run_in_worker(Run(cell, folder, lambda: loaded)):
                with FolderSink(folder, is_part=True) as sink:
                    run(loaded, stop=self.stop, sink=sink)
            self._finished[loaded.digest] = read_summary(folder), folder
        return ShortRun(loaded, *self._finished[loaded.digest])

    def _has_run_in_worker(self, short: Run) -> bool:
        """Wait for a run if a worker has begun it, and return whether it is complete."""
        if self._queue is None:
            return False
        ended = list(self._queue.run([short], 1, self.stop, Silent())) if self._queue.has_started(short.folder) else []
        self._queue.expect(self._folder, [])
        return any(result.state == COMPLETE for _, result in ended)
