"""Run the drills with all confirmed fixes at once, as they are written, and mend or withdraw those that fail."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of

from .candidate import CandidateDrills
from .fix_trials import ROUNDS, harmed_in
from .fixes import added_nodes, room_for, steps_of, with_further
from .patches import written_changes
from .result import DRAIN, DrillResult, Fix, worsened

_LOSSES: Final = ("node", "spot", "zone")
"""These drills are quick, so they run again even if they have no fix of their own."""


@dataclasses.dataclass(frozen=True)
class JointTrial:
    """The runs of one candidate's fixes together. `cluster` has its drills without them, of these `kinds`."""

    cluster: CandidateDrills
    origins: Origins
    kinds: Sequence[str]

    def settled(self, drills: Sequence[DrillResult]) -> list[DrillResult]:
        """Return the drills with fixes that are confirmed only if they hold together."""
        fixed = [drill for drill in drills if _confirmed(drill)]
        changes = [fix.change for drill in fixed for fix in _confirmed(drill)]
        if all(change == changes[0] for change in changes):
            # A single fix has run as it is written.
            return list(drills)
        mended, why_not = self._mended(drills, "all")
        if not why_not:
            return mended
        if len(fixed) > 1:
            gravest = max(fixed, key=lambda drill: drill.status == "failed")
            fewer = [drill if drill is gravest else _withdrawn(drill, why_not) for drill in drills]
            mended, still_fails = self._mended(fewer, "some")
            if not still_fails:
                return mended
        return [_withdrawn(drill, why_not) for drill in drills]

    def _mended(self, drills: Sequence[DrillResult], label: str) -> tuple[list[DrillResult], str]:
        """Return the drills with the further fixes that their joint runs ask for, and why they fail if they do."""
        mended, why_not = list(drills), ""
        for number in range(1, ROUNDS + 1):
            try:
                cluster = self.cluster.with_changes(f"{label}{number}", written_changes(mended, self.origins))
            except InputError as error:
                refusal = InputError("", error.object, error.field, error.message)
                return mended, f"it could not be run with the other fixes: {refusal}"
            if short := sorted(set(cluster.short_before).difference(self.cluster.short_before)):
                why_not = f"with all fixes, {some_of(short, 2)} would lack replicas before any fault"
                proposed = room_for(short, cluster.loaded)
            elif failure := next(self._failures(cluster, mended), None):
                why_not = f"with all fixes, {failure.title} ends {failure.status}: {failure.summary}"
                proposed = list(failure.fixes)
            else:
                return mended, ""
            more = [self._on_top(fix, mended) for fix in proposed if self._can_be_written(fix)]
            if not more:
                break
            for index, drill in enumerate(mended):
                if confirmed := _confirmed(drill):
                    others = [fix for fix in drill.fixes if not fix.confirmed and not steps_of([fix]) & steps_of(more)]
                    mended[index] = replace(drill, fixes=(*with_further(confirmed, more, self.origins.loaded), *others))
        return mended, why_not

    def _failures(self, cluster: CandidateDrills, drills: Sequence[DrillResult]) -> Iterator[DrillResult]:
        """Yield the drills that harm what the fixes are for, or that fail for another workload, with those fixes."""
        for kind in self.kinds:
            kin = [drill for drill in drills if drill.kind == kind or (drill.kind, kind) == (DRAIN, "node")]
            fixes = [fix for drill in kin for fix in drill.fixes]
            repaired = {name for fix in fixes if fix.confirmed for name in fix.objects}
            if not repaired and kind not in _LOSSES:
                continue
            repaired -= {name for fix in fixes if fix.why_not or not fix.change for name in fix.objects}
            # Runs end in any order.
            for _, result, _ in sorted(cluster.run(kind), key=lambda drilled: drilled.position):
                harmed = repaired & harmed_in(result) if result.status in {"failed", "degraded"} else set()
                if result.status == "failed":
                    harmed.update(worsened(result, kin))
                if harmed:
                    yield replace(result, fixes=tuple(fix for fix in result.fixes if harmed.intersection(fix.objects)))

    def _can_be_written(self, fix: Fix) -> bool:
        """Return whether a fix can be run, and edits no object that another fix adds."""
        targets = (str(Key(**patch["target"])) for patch in fix.change.get("patches", ()))
        return bool(fix.change) and all(target in self.origins.objects for target in targets)

    def _on_top(self, fix: Fix, drills: Sequence[DrillResult]) -> Fix:
        """Return a further fix as confirmed. If it adds nodes, it takes over those that all other fixes add."""
        if added_nodes(fix):
            nodes = [node for drill in drills for other in _confirmed(drill) for node in added_nodes(other)]
            fix = replace(fix, change={**fix.change, "objects": [*nodes, *added_nodes(fix)]})
        return replace(fix, confirmed=True)


def _confirmed(drill: DrillResult) -> list[Fix]:
    return [fix for fix in drill.fixes if fix.confirmed]


def _withdrawn(drill: DrillResult, why_not: str) -> DrillResult:
    fixes = (replace(fix, confirmed=False, why_not=why_not) if fix.confirmed else fix for fix in drill.fixes)
    return replace(drill, fixes=tuple(fixes))
