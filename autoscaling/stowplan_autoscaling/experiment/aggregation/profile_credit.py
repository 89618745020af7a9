"""Bring the rehearsed releases of a comparison's candidates into its costs and its review."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.experiment.judging.outcomes import BILLS
from stowplan_autoscaling.results.levels import rounded

if TYPE_CHECKING:
    from stowplan_autoscaling.experiment.comparison import Difference, Ruling
    from stowplan_autoscaling.experiment.executors.cell import Cell
    from stowplan_autoscaling.experiment.judging.releases import Rehearsal
    from stowplan_autoscaling.experiment.measuring import Measures
    from stowplan_autoscaling.experiment.plan import Plan
    from stowplan_autoscaling.results.releases import AfterReleases
    from stowplan_autoscaling.results.review import Review

    from .controls import Controls

_MONTHLY: Final = "costPerMonth"


class ProfileCredit:
    """The `effects` of the candidates' profiles, and the `credited_runs`, whose costs are the change's own doing."""

    def __init__(
        self, plan: Plan, found: Mapping[Cell, Measures], rehearsals: Mapping[str, Rehearsal | None], controls: Controls
    ) -> None:
        self._baseline = plan.baseline
        self._rehearsals = {name: rehearsal for name, rehearsal in rehearsals.items() if rehearsal is not None}
        self.is_complete = len(self._rehearsals) == len(rehearsals)
        self.credited_runs = dict(found)
        self.effects: dict[str, AfterReleases] = {}
        self.overruled: set[str] = set()
        """The candidates whose cost is that of the releases, and not that of the replay."""
        seconds = plan.first.spec.duration / 1e9
        today = {cell.seed: run for cell, run in found.items() if cell.candidate == plan.baseline}
        for name, rehearsal in self._rehearsals.items():
            cells = [cell for cell in found if cell.candidate == name and cell.seed in today]
            runs, untouched = [found[cell] for cell in cells], [today[cell.seed] for cell in cells]
            references = [controls.reference(name, run) for run in untouched]
            self.effects[name] = rehearsal.beside_replay(runs, untouched, references)
            after, before = (sum(run.values.get(_MONTHLY, 0.0) for run in side) for side in (runs, untouched))
            if rehearsal.overrules(self.effects[name], replay_saves=after < before):
                self.overruled.add(name)
                for cell in cells:
                    self.credited_runs[cell] = rehearsal.credited(found[cell], today[cell.seed], seconds)

    def with_harms(self, review: Review) -> Review:
        """Return the review with the harm that only the releases show."""
        known = {(finding.candidate, finding.workload) for finding in review.findings}
        harms = (harm for rehearsal in self._rehearsals.values() for harm in rehearsal.harms())
        new = [harm for harm in harms if (harm.candidate, harm.workload) not in known]
        return replace(review, findings=(*review.findings, *new))

    def side_effects(self) -> Iterator[Ruling]:
        """Yield the lasting side effects of all profiles."""
        for name, rehearsal in self._rehearsals.items():
            yield from rehearsal.side_effects(yields_to_replay=self.effects[name].yields_to_replay)

    def with_share(self, difference: Difference) -> Difference:
        """Return a difference that the releases set with their share and their seeds, and any other as it is."""
        effect = self.effects.get(difference.candidate)
        if effect is None or difference.baseline != self._baseline or difference.metric not in BILLS:
            return difference
        if not effect.sets_cost or effect.share is None:
            return difference
        scale = difference.median / effect.rise
        low, high = rounded(min(effect.rises) * scale), rounded(max(effect.rises) * scale)
        return replace(difference, share=rounded(effect.share), low=low, high=high, is_indicative=False)
