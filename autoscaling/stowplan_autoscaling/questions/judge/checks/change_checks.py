"""The one list of checks for a change, which `plan`, `drill`, `tune` and the operator read."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import TYPE_CHECKING, Literal

from stowplan_autoscaling.inputs.spec.option_terms import terms_of

from .checked import Checked
from .filters import check_filters
from .gangs import newly_short_gangs
from .keda_triggers import newly_broken_triggers
from .migration import check_migration
from .other_schedulers import check_other_schedulers
from .static import static_findings
from .stored_findings import read_findings

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import Misplacement

CheckName = Literal["filters", "static", "triggers", "gangs", "manifests", "migration", "schedulers"]


def check_change(
    before: LoadedSimulation,
    after: LoadedSimulation,
    misplacements: Sequence[Misplacement] = (),
    *,
    skip: Collection[CheckName] = (),
) -> Checked:
    """Return what all checks but those in `skip` find. `after` comes from `against`, and its runs give the rest."""
    checks: dict[CheckName, Callable[[], Checked]] = {
        "filters": lambda: check_filters(after, misplacements),
        "static": lambda: Checked(harms=static_findings(before, after)),
        "triggers": lambda: Checked(harms=list(newly_broken_triggers(before, after))),
        "gangs": lambda: Checked(side_effects=list(newly_short_gangs(before, after))),
        "manifests": lambda: read_findings(after.source, after.candidate),
        "migration": lambda: check_migration(before, after),
        "schedulers": lambda: check_other_schedulers(before, after),
    }
    with terms_of(before.simulation):
        results = [check() for name, check in checks.items() if name not in skip]
    return Checked(
        harms=tuple(harm for result in results for harm in result.harms),
        side_effects=tuple(effect for result in results for effect in result.side_effects),
        gaps=tuple(gap for result in results for gap in result.gaps),
        notes=tuple(note for result in results for note in result.notes),
    )
