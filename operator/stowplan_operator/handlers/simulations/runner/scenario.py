"""Turn a request into a question. A gate asks about one manifest, which is the new generation of its profile."""

from __future__ import annotations

import json
import shutil
import time
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Any, Final

import msgspec

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.load import check_simulation, parse_simulation, read_document
from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.schedulers.assigning import users_of
from stowplan_autoscaling.cosim.loading.schedulers.credentials import has_masked_candidate
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.spec.option_terms import WRITTEN_NAME
from stowplan_autoscaling.inputs.spec.run import LIVE_DURATION, OF_OPERATOR, LiveSpec
from stowplan_autoscaling.questions.drill.settings import Settings as DrillSettings
from stowplan_autoscaling.questions.fitting.directory import CURRENT, PROPOSED, SIMULATION_FILE
from stowplan_autoscaling.questions.judge.plan import Plan
from stowplan_autoscaling.questions.runs.executors.dask import DaskExecutor
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_operator.planning.proposal.change import Proposal
from stowplan_operator.planning.question import Question
from stowplan_operator.planning.simulation_questions import with_change
from stowplan_operator.planning.simulation_sources import GatedProfile, WrittenSources, document_of
from stowplan_operator.planning.sources import Sources
from stowplan_scheduler import __version__
from stowplan_scheduler.framework.handle import PluginFactory

from .files import OwnFiles
from .judging import awaits_seeds
from .messages import INVALID, NOT_ALLOWED, Request, RunError
from .prices import OperatorPrices, write_prices
from .profiles import compiled, manifest_of

_NOT_FOR_GATES: Final = ("candidates", "baseline", "change")
_PROFILE: Final = "the profile"
_LIVE_SEEDS: Final = 3
"""The seeds of a live gate, and of a live Simulation with goals or candidates, unless it sets them."""
_WRITTEN: Final = "request.sha256"
"""This file is written last, and says for which request the directory is complete."""


class Scenario:
    """The directory of one request, and the question that it asks."""

    def __init__(self, request: Request, folder: Path, third_party: Mapping[str, PluginFactory]) -> None:
        self._request, self._folder, self._third_party = request, folder, third_party
        left_out = (*OF_OPERATOR, *(_NOT_FOR_GATES if request.trial else ()))
        self._spec = {name: value for name, value in request.spec.items() if name not in left_out}
        if request.live is not None:
            self._spec.setdefault("duration", LIVE_DURATION)
        self.is_review = request.trial is None and at(request.spec, "run").get("tune") is not None
        self.has_change = self._spec.get("change") is not None
        self._is_written_as_it_is = request.live is None and request.trial is None and not self.has_change
        self._prices = OperatorPrices()
        self._results = folder / "results"
        self._source = (folder if self._is_written_as_it_is else self._results) / SIMULATION_FILE

    def question(self) -> Question:
        """Return the question. Raises RunError, InputError, FieldError.

        If an attempt at the same request wrote its Simulation within the time limit, the question is about that. A live
        run then keeps its snapshot and window, or its finished runs would be of no use.
        """
        request, trial = self._request, self._request.trial
        spec = parse_simulation(document_of(request.name, self._spec)).spec
        question = Question(
            about=self._sources,
            results=str(self._results),
            third_party=self._third_party,
            keeps_recording=False,
            check_plan=self._check_plan,
            drills=self._drills(),
            drill_memory=request.memory,
            executor=partial(DaskExecutor, request.dask_address) if request.dask_address else InProcess,
        )
        if self.has_change:
            question = with_change(question, spec)
        elif self.is_review:
            is_quick = not at(request.spec, "run", "tune").get("wholeCluster")
            question = replace(question, quick=is_quick, seeds=self._spec.get("seeds"), seed=self._spec.get("seed"))
        elif trial is None:
            question = replace(question, needs_more_seeds=lambda _: False)
        elif any(profile and profile.get("extenders") for profile in (trial.current, trial.proposed)):
            raise RunError(NOT_ALLOWED, "a gate cannot judge a profile with extenders: the operator's runs call none")
        else:
            question = replace(
                question,
                proposal=Proposal(files=[_PROFILE]),
                texts={_PROFILE: json.dumps(manifest_of(trial.proposed))},
                needs_more_seeds=partial(awaits_seeds, trial=trial),
            )
        if not self.is_review and self._is_resumed():
            return replace(question, about=str(self._source))
        shutil.rmtree(self._folder, ignore_errors=True)
        self._folder.mkdir(exist_ok=True)
        self._prices = write_prices(request, self._folder)
        if request.live is None:
            self._spec = self._prices.for_inline(self._spec)
        if not self._is_written_as_it_is:
            return question
        candidates = self._spec.get("candidates") or [{"name": CURRENT}]
        document = document_of(request.name, {**self._spec, "candidates": candidates})
        check_simulation(document, OwnFiles(names=self._prices.names), third_party=self._third_party)
        self._source.write_text(json.dumps(document, ensure_ascii=False), encoding="utf-8")
        self.mark_written()
        return replace(question, about=str(self._source))

    def mark_written(self) -> None:
        """Let a later attempt at the same request resume the runs."""
        (self._folder / _WRITTEN).write_bytes(_digest(self._request))

    def _is_resumed(self) -> bool:
        marker = self._folder / _WRITTEN
        is_recent = marker.exists() and time.time() - marker.stat().st_mtime < self._request.seconds
        if is_recent and marker.read_bytes() == _digest(self._request) and not self._lacks_credentials():
            return True
        marker.unlink(missing_ok=True)
        return False

    def _lacks_credentials(self) -> bool:
        """Return whether the written Simulation needs credentials that only the earlier attempt had."""
        return has_masked_candidate(read_document(str(self._source), Files(str(self._source))))

    def about_resource(self, error: InputError) -> InputError:
        """Return the error without the paths of this directory, which the author of the resource never saw."""
        # The source is the file, which may be empty, and then the place of an object in it.
        source = error.source.removeprefix(str(self._source)).removeprefix(": ")
        found = InputError(source, error.object, error.field, error.message)
        return found.naming({**self._prices.names, f"{self._source}: ": "", f"{self._source.parent}/": ""})

    def _sources(self) -> Sources:
        request, trial, plugins = self._request, self._request.trial, self._third_party
        spec: dict[str, Any] = {name: value for name, value in self._spec.items() if name != "change"}
        gated = None
        if trial is not None:
            current = compiled(trial.current, plugins) if trial.current else None
            gated = GatedProfile(trial.proposed["schedulerName"], current, trial.max_backtest_error_percent)
        if request.live is not None:
            from .live import live_sources

            if not self.has_change and (trial or spec.get("candidates") or spec.get("goals")):
                spec.setdefault("seeds", _LIVE_SEEDS)
            # The patches of a review quote its answer, which must read as that of the command line.
            name = WRITTEN_NAME if self.is_review else request.name
            sources = live_sources(name, spec, request.live, self._folder, plugins, gated, self._prices)
            live = LiveSpec.model_validate(at(request.spec, "run", "live"))
            min_history = live.min_history // SECOND if live.min_history else sources.min_history
            # A gate needs the routes that its generation would have, even if a Shadow runs until it passes.
            return replace(sources, no_peak=not live.peak, min_history=min_history, newest_specs=trial is not None)
        return WrittenSources(
            name=request.name,
            spec=spec,
            third_party=plugins,
            gated=gated,
            files=OwnFiles(names=self._prices.names),
            results=str(self._results),
        )

    def _drills(self) -> DrillSettings | None:
        trial = self._request.trial
        kinds = at(self._request.spec, "run").get("drills") if trial is None else trial.drills
        if not kinds:
            return None
        # The verdict of a Simulation with candidates rests on the drills of its baseline alone.
        return DrillSettings(kinds=kinds, candidates=None if trial or self.has_change else (), tries_fixes=False)

    def _check_plan(self, plan: Plan) -> None:
        if any(loaded.scheduler.extenders for loaded in plan.loaded.values()):
            raise RunError(NOT_ALLOWED, "spec.schedulerProfiles: a Simulation in a cluster may not call extenders")
        trial = self._request.trial
        if trial is None:
            return
        proposed = plan.loaded[PROPOSED]
        # The pods of Jobs come from the history, and are not among the objects.
        objects = [*proposed.objects, *(pod for _, pod in proposed.timeline.pods.values())]
        if trial.proposed["schedulerName"] not in users_of(objects, proposed.spec).values():
            raise RunError(
                INVALID, "it has no workload that the profile could schedule, so it cannot judge the profile"
            )
        if trial.require == "WithinLimits" and all(goal.limit is None for goal in plan.goals):
            raise RunError(INVALID, "spec.goals: a gate that requires WithinLimits needs a goal with a limit")


def _digest(request: Request) -> bytes:
    """Return a hash of the request and of this release. Credentials rotate, and change no result."""
    if request.live is not None:
        request = msgspec.structs.replace(
            request, live=msgspec.structs.replace(request.live, token="", ca="", secret={})
        )
    return sha256(msgspec.json.encode([__version__, request], order="sorted")).hexdigest().encode()
