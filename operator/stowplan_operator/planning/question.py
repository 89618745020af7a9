"""What a caller gives the driver, how it can follow the work, and what it gets back."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.inputs.spec.gate_conditions import CostLimit

from .proposal.change import Proposal

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.extenders import ExtenderFunction
    from stowplan_autoscaling.questions.drill.result import DrillReport
    from stowplan_autoscaling.questions.drill.settings import Settings as DrillSettings
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.runs.executors.executor import Executor
    from stowplan_autoscaling.questions.runs.executors.runner import Progress
    from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
    from stowplan_autoscaling.questions.tune.result import TuningReport
    from stowplan_autoscaling.questions.tune.rules import Budget, Rules
    from stowplan_scheduler.framework.handle import PluginFactory

    from .sources import Inputs, Report, Sources
    from .steps import Prepared

DEFAULT_LOOKBACK: Final = 14 * 86_400
"""With a recording, this stands for the lookback that it holds."""


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class Question:
    """A question about a cluster or a Simulation. Fields without a remark mean what the options of `plan` do."""

    about: str | Callable[[], Inputs | Sources]
    """The path of a Simulation, or a function that names the cluster. It is not called if the diff is the answer."""
    results: str | None
    """Without a directory, that of a Simulation is named after it."""
    third_party: Mapping[str, PluginFactory]
    proposal: Proposal = field(default_factory=Proposal)
    texts: Mapping[str, str] = field(default_factory=dict)
    """The contents of those files of the proposal that are given as text, by their names."""
    fail_on: Sequence[str] = ()
    cost_limit: CostLimit | None = None
    seeds: int | None = None
    seed: int | None = None
    duration: int | None = None
    by: str = ""
    only: Sequence[str] = ()
    extenders: Mapping[str, ExtenderFunction] | None = None
    all_rows: bool = False
    has_snapshot: bool = False
    """Whether `about` names a saved cluster, against which even a new image is checked."""
    quick: bool = False
    """Whether the checks or the small run are the answer where they decide."""
    replays: bool = True
    """If false, a cluster is described from its recording and a short run of its present state, and has no change."""
    tries_small_edits: bool = True
    """Whether the edits of small findings are tried. If not, they are left out, as on the first screen."""
    needs_figures: bool = True
    """Whether a change without a base is simulated although its review has decided. Programs read its metrics."""
    keeps_recording: bool = True
    """Whether what was read from Prometheus is kept in the results, for the next question."""
    needs_more_seeds: Callable[[ComparisonReport], bool] | None = None
    """Says when a seed is added. Without it, the judge does, unless `seeds` is given."""
    check_plan: Callable[[Plan], None] | None = None
    """Refuses a loaded Simulation that the caller may not run, by raising."""
    drills: DrillSettings | None = None
    drill_memory: int = 0
    """The bytes that the drills may use, if the process has a limit."""
    executor: Callable[[], Executor] | None = None
    stop: Callable[[], bool] = lambda: False


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class TuningOptions:
    """What a question for advice adds. Fields without a remark are those of `Tuning`."""

    rules: Rules
    budget: Budget
    lookback: int = DEFAULT_LOOKBACK
    picks_days: bool = True
    is_window_chosen: bool = False
    """Whether the user gave the lookback. One that differs from the default counts as given anyway."""
    describes_cluster: bool = False
    """Whether the answer also has that of `plan --no-replay`, from the same reading of the cluster."""
    by: str = ""
    """The label by which that answer groups costs. One that nothing has is no error, since the advice stands."""


class Listener:
    """Follows the work on a question, and shows nothing. Nothing that it returns is part of the answer."""

    shows_early_figures = False
    """Whether `note` is called. Provisional figures take time."""

    @contextmanager
    def reading(self) -> Iterator[Report]:
        """Enclose the reading and fitting of the cluster, and yield what is told of its progress."""
        yield lambda *_: None

    def note(self, line: str) -> None:
        """Take a line about what is known before the answer."""

    def early_answer(self, report: ComparisonReport) -> None:
        """Take the answer that needs no whole run, before the whole cluster runs. It needs `shows_early_figures`."""

    def replay_follows(self, seconds: float) -> None:
        """Take the time that a fast machine needs for the replay after an early answer."""

    def kept_early_answer(self) -> None:
        """Learn that the question was interrupted, and that its results hold the early answer."""

    def early_advice(self, report: TuningReport) -> None:
        """Take the advice from the recorded usage, before anything has checked it. It needs `shows_early_figures`."""

    def warning(self, line: str) -> None:
        """Take a line about the input of a search."""

    def written(self, written: Prepared) -> None:
        """Take the Simulation of the whole cluster, once it is written."""

    def wrote_patches(self, folder: str) -> None:
        """Take the folder with the patches of --set."""

    def wrote_undo(self, folder: str) -> None:
        """Take the folder with the undo of the proposal's manifests."""

    def read_talos(self) -> None:
        """Learn that the proposal has a Talos file, of which only a part was planned."""

    def needs_scheduler_name(self, arguments: Sequence[str]) -> None:
        """Take the arguments that plan the change with schedulerName, since the cluster cannot route by a label."""

    @contextmanager
    def loading(self) -> Iterator[None]:
        """Enclose the loading of the candidates."""
        yield

    @contextmanager
    def running(self, plan: Plan, results: str) -> Iterator[Progress]:
        """Enclose the runs of a comparison, and yield what is told of their progress."""
        yield _silent()

    @contextmanager
    def searching(self) -> Iterator[Progress]:
        """Enclose the search for advice, and yield what is told of its progress."""
        yield _silent()

    @contextmanager
    def drilling(self) -> Iterator[Progress]:
        """Enclose the drills, and yield what is told of their progress."""
        yield _silent()


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class Answer:
    """The comparison and the drills of a question, and what its gates hold against them."""

    report: ComparisonReport
    results: str
    drills: DrillReport | None = None
    met: Sequence[str] = ()
    """The conditions of `fail_on` that are met."""
    cost_objections: Sequence[str] = ()


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class TuningAnswer:
    """The advice, whose patches are in `results`, and the description of the cluster if that was asked for."""

    tuning: TuningReport
    results: str
    cluster: ComparisonReport | None = None


def _silent() -> Progress:
    # That module imports the engine, which a question that the diff decides does not need.
    from stowplan_autoscaling.questions.runs.executors.executor import Silent

    return Silent()
