"""Decide which candidate a comparison recommends, and whether any meets the limits of its goals."""

from __future__ import annotations

from stowplan_autoscaling.questions.runs.storage.comparison import Rank, VerdictReport

from .ranking import Evidence, at_face_value, meets_limits, ranked


class Recommendation:
    """The ranking of the candidates, and what follows from it. `has_results` says whether any run is finished."""

    def __init__(self, evidence: Evidence, *, has_results: bool) -> None:
        self.evidence, self.has_results = evidence, has_results
        is_measured = any(outcome.value is not None for goal in evidence.goals for outcome in goal.outcomes)
        self.ranking = ranked(evidence) if is_measured else []
        self.without_results = [each.name for each in self.ranking if each.status == "no results"]
        self.not_evaluated = [each.name for each in self.ranking if each.status == "not evaluated"]
        judged = [each.name for each in self.ranking if each.status not in {"pods missing", "not evaluated"}]
        self.meeting_limits = [name for name in judged if meets_limits(name, evidence.goals)]

    def verdict(self) -> VerdictReport:
        """Return the verdict without its sentences."""
        face_values = at_face_value(self.evidence) if self.ranking else {}
        ranks = (
            Rank(candidate=each.name, status=each.status, face_value=face_values[each.name]) for each in self.ranking
        )
        return VerdictReport(
            recommended=self._recommended(), passes=self._passes(), summary="", lines=(), ranking=tuple(ranks)
        )

    def _recommended(self) -> str:
        if self.ranking and self.ranking[0].status == "recommended":
            return self.ranking[0].name
        baseline = self.evidence.baseline
        return baseline if baseline in self.meeting_limits and not self.without_results else ""

    def _passes(self) -> bool | None:
        if all(goal.limit is None for goal in self.evidence.goals):
            return None
        if self.meeting_limits:
            return True
        return False if self.has_results and not self.without_results else None
