"""Apply the files of an undo in memory, and find where they do more than the rollback that was simulated."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from stowplan_autoscaling.cosim.edits.edit import Identity, Object, written_key
from stowplan_autoscaling.cosim.loading.changed_fields import changed_fields
from stowplan_autoscaling.cosim.loading.owners import at, put
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.patches.fields import UNDONE_BY_KEY, fields_of, shown_field, with_field
from stowplan_autoscaling.questions.patches.rollback import PROFILE
from stowplan_autoscaling.questions.patches.undo import UndoRecord
from stowplan_operator.planning.proposal.server_fields import with_server_fields

from .editing import EditedObject, Editor
from .lookup import Lookup, Reference
from .merging import DIRECTIVE
from .patch_files import ObjectPatch


def conflicts_of(
    patches: Sequence[ObjectPatch], record: UndoRecord, simulated: Mapping[Identity, EditedObject], lookup: Lookup
) -> Iterator[str]:
    """Yield a line for each patch that would fail, and for each field or object that only the patches would change."""
    editor = Editor(lookup, [])
    cluster = {Identity.of(value): value for value in lookup.objects}
    recorded = {entry.target: cluster.get(entry.identity) for entry in record.objects}
    for patch in patches:
        # The record has the flags of the Cluster Autoscaler, and not the Deployment whose patch appends them.
        live = recorded.get(_key_of(patch))
        if live is None:
            continue
        if at(patch.body).get(DIRECTIVE) == "delete":
            edit = simulated.get(Identity.of(live))
            if edit is None or not edit.is_deleted:
                effect = ", and new pods that name it would stay Pending" if live["kind"] == PROFILE else ""
                yield f"{written_key(live)} would be deleted{effect}"
            continue
        try:
            editor.patch_object(live, patch)
        except (FieldError, InputError) as error:
            yield f"{written_key(live)}: its patch would fail at {error.field or 'a field that has changed'}"
    for identity, edit in editor.edited.items():
        rollback = simulated[identity].new if identity in simulated else edit.old
        yield from _unsimulated(edit.old, edit.new, rollback)


def _key_of(patch: ObjectPatch) -> Key:
    """Return the one object that a patch of an undo is for. Its target may name `default` beside its namespace."""
    target = patch.target
    namespaces = target.namespaces if isinstance(target, Reference) else target.namespace.split("|")
    namespace = max(namespaces, key=lambda name: name != "default", default="")
    return Key(target.kind, namespace, target.name)


def _unsimulated(live: Object, patched: Object, simulated: Object) -> Iterator[str]:
    live, patched, simulated = (_as_served(live, version) for version in (live, patched, simulated))
    for field in fields_of(live, patched, shared=UNDONE_BY_KEY):
        try:
            is_simulated = not changed_fields(simulated, with_field(simulated, field.path, field.new))
        except LookupError:
            is_simulated = False
        if not is_simulated:
            effect = "be removed" if field.new is None else f"become {shown_field(field.new)}"
            yield f"{written_key(live)}: {field.name} would {effect}"


def _as_served(live: Object, version: Object) -> Object:
    """Return a version of an object with the API server's defaults, since removing those loses nothing."""
    if "behavior" in at(live, "spec"):
        version = put(version, ("spec", "behavior"), at(version, "spec", "behavior"))
    return with_server_fields(live, version)
