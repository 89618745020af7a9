"""Plan the edits that today's answer offers for the nodes of pods that run once, so that `tune` has their amounts.

They never become patches, since a scheduler's or a provider's setting is not in the cluster's manifests.
"""

from __future__ import annotations

from dataclasses import replace
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Final

from msgspec import structs

from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.edits import set_argument
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.selection import is_selected
from stowplan_autoscaling.questions.answer.verdict import VerdictWord, outcome_of, stated_change, verdict_of
from stowplan_autoscaling.questions.judge.today.job_nodes import job_node_findings
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.plan.comparing import Failures
from stowplan_autoscaling.questions.tune.result import JobSaving
from stowplan_autoscaling.questions.tune.rules import CONSOLIDATION, SCHEDULER
from stowplan_autoscaling.questions.tune.search import Search
from stowplan_operator.sources.prometheus import PrometheusError
from stowplan_operator.sources.snapshot.listing import SnapshotError

from .driver import answered
from .proposal.change import Proposal

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import Finding
    from stowplan_autoscaling.questions.runs.executors.runner import Progress
    from stowplan_autoscaling.questions.tune.quick.search import QuickSearch
    from stowplan_autoscaling.questions.tune.rules import Budget, Rules

    from .question import Question

_TIMER_FIELDS: Final = ("consolidateAfter", "--scale-down-unneeded-time")


class JobSavings:
    """The findings of a Simulation that the `rules` allow. `question` is about the window of that Simulation."""

    def __init__(
        self, loaded: LoadedSimulation, rules: Rules, budget: Budget, question: Question, progress: Progress
    ) -> None:
        self._question = question
        self._progress = progress
        self._stop = budget.is_interrupted if budget.bounds_only_search else budget.stop()
        # A Simulation file names no cluster that could be planned.
        findings = () if isinstance(question.about, str) else job_node_findings(loaded)
        self._findings = [found for found in findings if _is_allowed(found, rules)]
        self.rules = rules
        """Those for the search. It tries no second scheduler where the first one can pack."""
        if not all(map(_is_timer, self._findings)):
            self.rules = replace(rules, keep=[*rules.keep, SCHEDULER])

    def add_to(self, search: Search | QuickSearch) -> None:
        """Give a finished search the savings. An edit that saves nothing, or does harm, is among its dropped advice."""
        for found in self._findings:
            if _is_timer(found) and _advises_timer(search):
                continue
            saving = JobSaving(
                subject=some_of(found.involved, 2),
                measure=_measure(found),
                change=sentence(found.fix),
                settings=tuple(map(set_argument, found.edits)),
                verdict="Its plan did not finish, so the saving is not known.",
            )
            if not self._stop():
                saving = self._planned(saving)
            if saving.monthly == 0:
                search.dropped[saving.measure] = f"its plan says: {saving.verdict}"
            else:
                search.job_savings.append(saving)

    def _planned(self, saving: JobSaving) -> JobSaving:
        """Return a saving with the answer of `stowplan plan --quick`. One that does harm saves 0."""
        self._progress.step(f"planning {saving.measure}", 0)
        with TemporaryDirectory(prefix="stowplan-") as folder:
            question = replace(
                self._question, results=folder, proposal=Proposal(sets=saving.settings), quick=True,
                keeps_recording=False, drills=None, stop=self._stop,
            )  # fmt: skip
            try:
                with answered(question) as answer:
                    report = answer.report
            except (InputError, PrometheusError, SnapshotError, Failures) as error:
                # The rest of the advice stands without it.
                return structs.replace(saving, verdict=sentence(f"its plan failed: {error}"))
        if not report.is_complete:
            return saving
        subject = Subject(report, report.candidates[-1])
        word = outcome_of(subject)
        saving = structs.replace(saving, verdict=verdict_of(report).text, has_side_effect=word is VerdictWord.CAUTION)
        if word is VerdictWord.NOT_EVALUATED:
            return saving
        return structs.replace(saving, monthly=0.0 if word is VerdictWord.HARM else max(-stated_change(subject), 0.0))


def _is_timer(found: Finding) -> bool:
    return has_trait(found, Trait.TIMER)


def _measure(found: Finding) -> str:
    if _is_timer(found):
        return "a shorter timer for empty nodes"
    return "packing with a shorter timer" if len(found.edits) > 1 else "packing the pods that run once"


def _is_allowed(found: Finding, rules: Rules) -> bool:
    """Return whether --keep allows all edits of a finding, and --only and --skip leave one of its workloads."""
    if any((SCHEDULER if edit.key == "scoring" else CONSOLIDATION) in rules.keep for edit in found.edits):
        return False
    keys = map(Key.parse, found.involved)
    return any((not rules.only or is_selected(key, rules.only)) and not is_selected(key, rules.skip) for key in keys)


def _advises_timer(search: Search | QuickSearch) -> bool:
    if not isinstance(search, Search) or search.confirmed is None:
        return False
    return any(edit.field in _TIMER_FIELDS for change, _ in search.confirmed.advice.cluster for edit in change.edits)
