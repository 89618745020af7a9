"""What a comparison runs: each candidate with each seed, all of them read and checked before any runs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise, permutations
from typing import TYPE_CHECKING, Final, Literal

from stowplan_autoscaling.cluster.extenders import ExtenderFunction
from stowplan_autoscaling.cosim.loading.demand.timeline import as_recorded
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation, SimulationFile, load_simulation
from stowplan_autoscaling.cosim.loading.queries.labels import label_keys
from stowplan_autoscaling.cosim.results.ledger import read_ledger
from stowplan_autoscaling.cosim.results.node_map import AskedObjects
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.keys import JOBS, LONG_RUNNING, REPLICATED, Key
from stowplan_autoscaling.inputs.spec.candidates import Candidate, Goal
from stowplan_autoscaling.inputs.spec.errors import near, some_of
from stowplan_autoscaling.inputs.spec.measures import CURRENCY, PER_WORKLOAD, split_metric
from stowplan_autoscaling.inputs.spec.option_terms import is_from_options
from stowplan_autoscaling.inputs.spec.simulation import MAX_SEED
from stowplan_autoscaling.questions.diff.filters import against
from stowplan_autoscaling.questions.runs.executors.cell import Cell
from stowplan_autoscaling.questions.runs.measures.workload_metrics import member_names

from .asked_objects import asked_objects
from .peak_findings import PeakFindings
from .verdicts.outcomes import outcome_goals

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_scheduler.framework.handle import PluginFactory

    from .checks.checked import Checked
    from .checks.rollout import RolloutFindings
    from .small_run_scope import SmallRun

MAX_RUNS: Final = 10_000
FIRST_SEEDS: Final = 2
"""The fewest seeds that measure noise."""
MOST_SEEDS: Final = 8
"""Unless the user gives a number, seeds are added up to this one while the judge is undecided."""
BACKTEST: Final = "_backtest"
"""Stands for a candidate in the cell of the backtest. No candidate can have this name."""

ReleaseRehearsals = Literal["none", "limited", "any size"]
"""For which clusters releases are rehearsed to judge a profile. With "any size", they also get all the plan's seeds."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """A comparison that can be run. `loaded`: each candidate with the first seed; `baseline`: the name of one."""

    source: str
    duration: int | None
    seeds: tuple[int, ...]
    baseline: str
    candidates: tuple[Candidate, ...]
    goals: tuple[Goal, ...]
    loaded: Mapping[str, LoadedSimulation]
    cells: tuple[Cell, ...]
    third_party: Mapping[str, PluginFactory] = field(default_factory=dict)
    extenders: Mapping[str, ExtenderFunction] = field(default_factory=dict)
    by: str = ""
    """The label that costs are grouped by, besides namespace and workload."""
    only: tuple[str, ...] = ()
    """The namespaces and workloads that the answer is narrowed to."""
    asked: AskedObjects | None = None
    """The nodes and pods among `only`."""
    most_seeds: int = 0
    """A comparison adds seeds up to this number while something that matters is undecided."""
    rehearses: bool = True
    """Whether the next rollouts are rehearsed. That can take as long as a run."""
    rebuilds_for_workloads: bool = True
    """Whether a change of workloads alone gets the rebuilt cluster, although its pods are replaced in the runs too."""
    rehearsed: dict[tuple[str, ...], RolloutFindings] = field(default_factory=dict, compare=False, repr=False)
    """The rehearsed rollouts by the two digests and the candidate's name, so that added seeds reuse them."""
    checked: dict[tuple[object, ...], Checked] = field(default_factory=dict, compare=False, repr=False)
    """The results of the checks by that key and the misplaced pods, so that the early and final answers share them."""
    release_rehearsals: ReleaseRehearsals = "limited"
    small_run: SmallRun | None = None
    """Set if `loaded` has only the workloads that the change can reach."""
    peak: PeakFindings = field(default_factory=PeakFindings, compare=False, repr=False)
    """What the usual peak has shown. The judge adds it to what these runs show."""

    @property
    def whole(self) -> Plan:
        """Return the plan of the whole cluster."""
        return self.small_run.whole if self.small_run else self

    @property
    def can_grow(self) -> bool:
        """Return whether another seed may be added."""
        return len(self.seeds) < self.most_seeds and self.seeds[-1] < MAX_SEED

    def with_another_seed(self) -> Plan:
        """Return the plan with one more run of each candidate."""
        seed, first = self.seeds[-1] + 1, len(self.runs)
        cells = (Cell(first + index, each.name, seed) for index, each in enumerate(self.candidates))
        return replace(self, seeds=(*self.seeds, seed), cells=(*self.cells, *cells))

    @property
    def runs(self) -> tuple[Cell, ...]:
        """The cells, and one run with the settings of the time if the backtest needs it."""
        has_newer_objects = any(manifest.is_from_base for manifest in self.first.objects)
        has_edits = self.first.recording is not None and (self.first.timeline.edits or has_newer_objects)
        # Its number is the first free one, and stays when seeds are added.
        number = sum(index == cell.number for index, cell in enumerate(self.cells))
        return (*self.cells, Cell(number, BACKTEST, self.seeds[0])) if has_edits else self.cells

    @property
    def first(self) -> LoadedSimulation:
        """The baseline with the first seed."""
        return self.loaded[self.baseline]

    @property
    def name(self) -> str:
        """metadata.name."""
        return self.first.name

    @property
    def outcomes(self) -> tuple[Goal, ...]:
        """The default goals. They are measured, and named in the verdict, beside the user's own too."""
        return outcome_goals(self.first, self.loaded.values())

    @property
    def pools(self) -> set[str]:
        """Names of the node pools and groups of all candidates."""
        return _members("nodeHours", self.loaded) or set()

    def load(self, cell: Cell) -> LoadedSimulation:
        """Return the simulation of a cell. Raises InputError if it has to be read again and a file has changed."""
        if cell.candidate == BACKTEST:
            return as_recorded(self.first)
        first = self.loaded[cell.candidate]
        if cell.seed == self.seeds[0]:
            return first
        if first.is_reseedable:
            return first.with_seed(cell.seed)
        found = load_simulation(
            self.source,
            seed=cell.seed,
            duration=self.duration,
            candidate=cell.candidate,
            third_party=self.third_party,
            extenders=self.extenders,
        )
        if found.files != first.files:
            message = "a file has changed while the comparison ran; rerun the command to use its new content"
            raise InputError(self.source, f"candidate {cell.candidate}", "", message)
        return found.with_dropped_filters(first.dropped_filters)


def plan_of(
    source: str,
    *,
    seeds: int | None = None,
    seed: int | None = None,
    duration: int | None = None,
    third_party: Mapping[str, PluginFactory] | None = None,
    extenders: Mapping[str, ExtenderFunction] | None = None,
    by: str = "",
    most_seeds: int = 0,
    only: Sequence[str] = (),
) -> Plan:
    """Reads a simulation with its candidates. `seeds`: how many, `seed`: the first one, instead of those of the file.

    `duration` in nanoseconds. `extenders`: as of `load_simulation`. `by`, `most_seeds`, `only`: as of `Plan`.
    Raises InputError.
    """
    file = SimulationFile(source, seed=seed, duration=duration)
    spec = file.spec
    if not spec.candidates:
        message = (
            "there is nothing to compare: name at least one candidate, as in {name: today}; "
            "`stowplan simulate -f` runs the simulation as it stands"
        )
        raise InputError(source, "", "spec.candidates", message)
    count = spec.seeds if seeds is None else seeds
    if spec.seed > MAX_SEED - count + 1:
        raise InputError(source, "", "spec.seed", f"{spec.seed}: the last of {count} seeds would be too large")
    if (runs := count * len(spec.candidates)) > MAX_RUNS:
        message = f"{count:,} seeds for {len(spec.candidates)} candidates are {runs:,} runs: at most {MAX_RUNS:,}"
        raise InputError(source, "", "spec.seeds", message)
    numbers = tuple(range(spec.seed, spec.seed + count))
    loaded = {
        candidate.name: file.load(candidate.name, third_party or {}, extenders or {}) for candidate in spec.candidates
    }
    own = tuple(_checked(source, index, goal, loaded) for index, goal in enumerate(spec.goals))
    _check_currencies(source, loaded)
    _check_schedulers(source, loaded)
    baseline = spec.baseline or spec.candidates[0].name
    loaded = {name: against(loaded[baseline], side) for name, side in loaded.items()}
    if by and by not in (labels := sorted({key for each in loaded.values() for key in label_keys(each)})):
        # Pods that are gone may have had it.
        ledger = read_ledger(source)
        if ledger is None or not any(entry.value_of(by) for entry in ledger.entries):
            raise InputError("--by", "", "", f"no workload or namespace has the label {shown(by)}{near(by, labels)}")
    asked = None
    if only:
        # Pods without a workload count as one in each namespace.
        pods = {f"Pod {pod.namespace}/*" for pod in loaded[baseline].of("Pod")}
        asked = asked_objects(only, [Key.parse(name) for name in {*_workloads("", loaded), *pods}], source)
    goals = own or outcome_goals(loaded[baseline], loaded.values())
    if any(goal.measure.unit == CURRENCY for goal in goals):
        _check_free_nodes(source, loaded)
    # Seed by seed, so that what is finished when a run is interrupted can be compared.
    pairs = [(candidate.name, number) for number in numbers for candidate in spec.candidates]
    return Plan(
        source=source,
        duration=duration,
        seeds=numbers,
        baseline=baseline,
        candidates=spec.candidates,
        goals=goals,
        loaded=loaded,
        cells=tuple(Cell(index, name, number) for index, (name, number) in enumerate(pairs)),
        third_party=third_party or {},
        extenders=extenders or {},
        by=by,
        only=tuple(only),
        asked=asked,
        most_seeds=most_seeds,
        release_rehearsals="limited" if seeds is None else "any size",
    )


def _check_currencies(source: str, loaded: Mapping[str, LoadedSimulation]) -> None:
    priced = [(name, each.prices.currency) for name, each in loaded.items() if each.has_prices]
    for (other, wanted), (name, currency) in pairwise(priced):
        if currency != wanted:
            message = f"are in {currency}, those of {other} in {wanted}: all candidates must have one currency"
            raise InputError(source, f"candidate {name}", "spec.prices", message)


def _check_schedulers(source: str, loaded: Mapping[str, LoadedSimulation]) -> None:
    """Pods that no profile takes need no nodes, which would look like a saving."""
    for (name, mine), (other, theirs) in permutations(loaded.items(), 2):
        if workloads := [each for each in mine.unscheduled if each not in theirs.unscheduled]:
            message = (
                f"no profile has the schedulerName {mine.unscheduled[workloads[0]]} of {some_of(workloads)}: the pods "
                f"would stay pending and cost nothing, unlike in {other}; add the profile, or correct the name"
            )
            if is_from_options(mine.simulation):
                raise InputError("the change", "", "", f"{message}; --scheduler-config gives a profile that runs")
            raise InputError(source, f"candidate {name}", "spec.schedulerProfiles", message)


def _check_free_nodes(source: str, loaded: Mapping[str, LoadedSimulation]) -> None:
    """Who has more nodes without a price than another, or larger ones, would seem to save."""
    free = [(name, _free_nodes(each)) for name, each in loaded.items() if each.has_prices]
    for (name, mine), (other, theirs) in permutations(free, 2):
        if names := [node for node, capacity in mine.items() if theirs.get(node) != capacity]:
            message = (
                f"cost cannot be compared: {some_of(names)} would count as free, and {other} has not the same; "
                "give their node group or instance type a price, 0 if they cost nothing"
            )
            raise InputError(source, f"candidate {name}", "spec.cluster", message)


def _free_nodes(loaded: LoadedSimulation) -> dict[str, object]:
    """The capacity of each node without a price."""
    nodes = (node for node in loaded.of("Node") if node.name not in loaded.node_offers)
    return {node.name: (node.value.get("status") or {}).get("capacity") or {} for node in nodes}


def _checked(source: str, index: int, goal: Goal, loaded: Mapping[str, LoadedSimulation]) -> Goal:
    """A goal about one demand, SLO, pool or workload needs a candidate that has it; a workload gets its full name."""
    family, member = split_metric(goal.metric)
    if not member:
        return goal
    if family in PER_WORKLOAD:
        workloads = _workloads(family, loaded)
        known = set(workloads.values())
        # Also as the tables name it, with its kind, or without its namespace.
        matches = {
            full
            for name, full in workloads.items()
            if member in {name, Key.parse(name).full_path, Key.parse(name).path, Key.parse(name).name}
        }
    else:
        known = _members(family, loaded) or set()
        matches = known & {member}
    if len(matches) == 1:
        return goal.model_copy(update={"metric": f"{family}.{matches.pop()}"})
    message = f"no candidate has {member!r}{near(member, sorted(known))}"
    if matches:
        message = f"{member!r} is ambiguous: write one of {some_of(sorted(matches))}"
    raise InputError(source, "", f"spec.goals[{index}].metric", f"{goal.metric}: {message}")


def _workloads(family: str, loaded: Mapping[str, LoadedSimulation]) -> dict[str, str]:
    """The workloads that a family of metrics can be about: their names in it, by their names in the tables."""
    found: dict[str, str] = {}
    for each in loaded.values():
        objects = each.of(*LONG_RUNNING, *JOBS)
        names = [one.described for one in objects if not _has_workload_owner(one)]
        names += [f"Job {entry.jobs.namespace}/{entry.name}" for entry in each.spec.demand if entry.jobs is not None]
        names += [group for group, _ in each.timeline.pods.values()]
        found |= member_names(names)
    if family in {"replicaHours", "downtime", "autoscalerFailing"}:
        return {name: full for name, full in found.items() if Key.parse(name).kind in REPLICATED}
    return found


def _has_workload_owner(manifest: Manifest) -> bool:
    """The pods of such a ReplicaSet or Job count for its owner."""
    owners = manifest.value["metadata"].get("ownerReferences") or ()
    return any(owner.get("kind") in {"Deployment", "CronJob"} for owner in owners)


def _members(family: str, loaded: Mapping[str, LoadedSimulation]) -> set[str] | None:
    """The names that a family of metrics has a member for; None for what is no family."""
    specs = [each.spec for each in loaded.values()]
    match family:
        case "slo":
            return {objective.name for spec in specs for objective in spec.slo}
        case "unserved" | "latency" | "costPerThousand":
            return {entry.name for spec in specs for entry in spec.demand}
        case "nodeHours":
            pools = {pool.name for spec in specs for pool in spec.node_pools}
            return {*pools, *(group.name for spec in specs for group in spec.cluster.node_groups)}
        case _:
            return None
