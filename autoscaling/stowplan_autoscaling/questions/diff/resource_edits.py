"""Say which pods the edit of an operator's resource was taken to mean."""

from __future__ import annotations

from collections.abc import Sequence

from stowplan_autoscaling.cosim.edits.edit import Identity, written_key
from stowplan_autoscaling.cosim.loading.owners import template_in
from stowplan_autoscaling.cosim.results.review import ResourceEdit
from stowplan_autoscaling.inputs.leaves import Object
from stowplan_autoscaling.inputs.spec.errors import some_of

from .inference import Inferred
from .members import replicas_in
from .records import ChangeRecord
from .view import object_change


def resource_edit(inferred: Inferred, records: Sequence[ChangeRecord], workloads: Sequence[Object]) -> ResourceEdit:
    """Return the edit behind an inferred change, given its records and all the workloads of the resource."""
    change, target = object_change(records), inferred.pair.target
    resource, shown_as = f"{change.kind} {target.namespace}/{change.name}", ""
    if inferred.models:
        shown_as = f"{resource} (added pods)"
    elif inferred.group is not None:
        is_whole = len(workloads) == 1 or target.name == change.name
        shown_as = resource if is_whole else f"{resource} ({target.name.removeprefix(f'{change.name}-')})"
    return ResourceEdit(
        kind=change.kind,
        namespace=change.namespace,
        name=change.name,
        fields=change.fields,
        meaning=_meaning(inferred),
        shown_as=shown_as,
    )


def _meaning(inferred: Inferred) -> str:
    pair = inferred.pair
    if not template_in(pair.latest):
        return str(pair.target)
    added = replicas_in(pair.latest) - (replicas_in(pair.old) if pair.old else 0)
    more = "1 more pod" if added == 1 else f"{added:,} more pods"
    if inferred.models:
        return f"{more} like those of {written_key(inferred.models[0])}"
    if inferred.group is None:
        return f"{more} of {pair.target}" if added > 0 else f"the pods of {pair.target}"
    pods = [Identity.of(pod).name for pod in inferred.group.pods]
    if added > 0:
        return f"{more} like {pods[0]}"
    return f"the pod {pods[0]}" if len(pods) == 1 else f"the pods {some_of(pods)}"
