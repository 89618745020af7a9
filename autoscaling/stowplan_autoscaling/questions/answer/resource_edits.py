"""Show the edit of an operator's resource in place of the changes that were inferred from it."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.review import ObjectChange
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport


def as_edited(diff: Sequence[ObjectChange]) -> list[ObjectChange]:
    """Return the changes with one for each such resource, which has all its edited fields."""
    if not any(change.resource_edit for change in diff):
        return list(diff)
    changes: dict[str, ObjectChange] = {}
    for change in diff:
        shown = change
        if edit := change.resource_edit:
            shown = ObjectChange(
                kind=edit.kind,
                namespace=edit.namespace,
                name=edit.name,
                action="changed",
                bearing=change.bearing,
                fields=edit.fields,
                workloads=change.workloads,
            )
        if earlier := changes.get(shown.described):
            fields = tuple(dict.fromkeys((*earlier.fields, *shown.fields)))
            shown = replace(earlier, fields=fields, workloads=(*earlier.workloads, *shown.workloads))
        changes[shown.described] = shown
    return list(changes.values())


def meaning_sentences(report: ComparisonReport) -> str:
    """Return which pods the edits of operators' resources were taken to mean, or "" if there is no such edit."""
    diff = (report.review.diff or ()) if report.review else ()
    edits = [change.resource_edit for change in diff if change.resource_edit]
    if not edits:
        return ""
    meanings = [edit.meaning for edit in edits]
    listed = ", and ".join(meanings) if len(meanings) <= 2 else some_of(meanings, 2)
    return f"This was taken to mean {listed}. The order in which the operator restarts pods is not judged."
