"""This module is the part of `reconcile` that decides the statuses and the work for Simulations and gates."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from stowplan_operator.handlers.model_status import ModelVerdict, VerdictKey, verdict_key
from stowplan_operator.handlers.names import SIMULATION
from stowplan_operator.handlers.observed import Observed, mapping
from stowplan_operator.handlers.profiles.accepted import Memory
from stowplan_operator.handlers.profiles.choosing import Compiler, Hold, Verdict
from stowplan_operator.worker.settings import Mode

from .gate import gate_name, gate_of
from .prediction import Watch, observation_of
from .runs import Known, Progress, Run
from .status import asks_to_run, expires_at, idle_status, run_status, simulation_progress


@dataclass(slots=True)
class Work:
    """Work lists the service's tasks. `active` has the specs of the profiles that schedule pods, for live runs."""

    runs: list[Run] = field(default_factory=list)
    watches: list[Watch] = field(default_factory=list)
    expired: list[Observed] = field(default_factory=list)
    reviews: dict[str, Observed] = field(default_factory=dict)
    """The Simulations that have series, by a key that changes with each result."""
    active: list[dict[str, Any]] = field(default_factory=list)


class SimulationPlan:
    """This class plans one reconcile. `holds` goes to `choose`; `work` and `due` fill as statuses are requested."""

    def __init__(
        self,
        profiles: Iterable[Observed],
        simulations: Sequence[Observed],
        memory: Memory,
        known: Known,
        compiler: Compiler,
        now: int,
    ) -> None:
        self._known = known
        self._now = now
        self._simulations = {each.name: each for each in simulations if not each.is_deleting}
        gated = [each for each in profiles if gate_name(each) and not each.is_deleting]
        self._in_use = {gate_name(each) for each in gated}
        self._gates = {
            each.uid: gate_of(each, self._simulations.get(gate_name(each)), memory.get(each.uid), known, compiler, now)
            for each in gated
        }
        self.holds: dict[str, Hold] = {uid: gate.hold for uid, gate in self._gates.items() if gate.hold is not None}
        self.work = Work()
        self.due: list[int] = []

    def profile_fields(self, verdict: Verdict) -> dict[str, Any]:
        """Return a profile's status.gate and status.prediction."""
        fields: dict[str, Any] = {}
        gate = self._gates.get(verdict.profile.uid)
        # A generation that is refused for another cause is not simulated.
        if gate is not None and gate.progress is not None and verdict.hold == gate.hold:
            fields["gate"] = dict(gate.progress.result)
            self._want(gate.progress)
        observation = observation_of(verdict, fields.get("gate", {}), self._known, self._now)
        if observation.status is not None:
            fields["prediction"] = dict(observation.status)
        self.work.watches += [observation.watch] if observation.watch else []
        self.due += [observation.due] if observation.due else []
        if verdict.running is not None and verdict.running.mode == Mode.ACTIVE:
            self.work.active.append(dict(verdict.running.accepted.spec))
        return fields

    def statuses(self, verdicts: Mapping[VerdictKey, ModelVerdict]) -> list[tuple[Observed, dict[str, Any]]]:
        """Return the statuses of the Simulations, except those whose check is not finished."""
        found = []
        for each in self._simulations.values():
            if asks_to_run(each):
                end = None if each.name in self._in_use else expires_at(each)
                if end is not None and end <= self._now:
                    self.work.expired.append(each)
                    continue
                self.due += [end] if end is not None else []
                if "advice" in (last := mapping(each.status.get("lastResult"))):
                    self.work.reviews[f"{each.uid}/{last.get('generation')}/{last.get('completionTime')}"] = each
                progress = simulation_progress(each, self._known, self._now)
                self._want(progress)
                found.append((each, run_status(each, progress.result, self._now)))
            elif (verdict := verdicts.get(verdict_key(SIMULATION, each))) is not None:
                found.append((each, idle_status(each, verdict, self._known.settings, self._now)))
        return found

    def _want(self, progress: Progress) -> None:
        self.work.runs += [progress.run] if progress.run else []
        self.due += [progress.due] if progress.due else []
