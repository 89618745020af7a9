"""Find the updates of a cluster's objects that the API server would refuse."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.edits.edit import Object, written_key
from stowplan_autoscaling.cosim.loading.validation.api_rules import API_RULES
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Constraint
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.questions.diff.sync import refusal_of, takes_any_update

from .failures import failed_check

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_RULE_BY_KIND: Final = {"StatefulSet": "immutable-stateful-set", "PersistentVolumeClaim": "immutable-claim"}


def refused_updates(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a finding for each object that cannot be updated in place."""
    cluster = {manifest.described: manifest for manifest in before.written if manifest.kind in API_RULES}
    for manifest in after.written:
        live = cluster.get(manifest.described)
        if live is None or not live.dumped or live.value == manifest.value:
            continue
        old, new = ({**version.value, "kind": version.kind} for version in (live, manifest))
        if finding := refused_update(old, new, after.candidate, manifest.described):
            yield finding


def refused_update(live: Object, new: Object, candidate: str, name: str = "") -> StaticFinding | None:
    """Return a finding if the API server would refuse to update a stored object in place."""
    if takes_any_update(live, new) or not (refusal := refusal_of(live, new)):
        return None
    rule = _RULE_BY_KIND.get(live["kind"], "immutable")
    return failed_check(candidate, "apply", name or str(written_key(live)), Constraint(rule, said=refusal))
