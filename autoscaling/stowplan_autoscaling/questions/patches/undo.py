"""Record what a set of patches changed, and find that in the objects of a later cluster."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, Literal, NamedTuple

import msgspec

from stowplan_autoscaling.cosim.edits.edit import Identity, Object, ObjectEdit
from stowplan_autoscaling.cosim.loading.changed_fields import SCHEDULER, changed_fields, is_lower
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.pools.group_objects import is_group_object, is_new_group
from stowplan_autoscaling.cosim.loading.schema.kinds import kind_of
from stowplan_autoscaling.cosim.loading.schema.showing import rule_at
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.leaves import Leaf
from stowplan_autoscaling.inputs.shapes import WITHHELD, Keep

from .fields import FieldEdit, fields_of, value_at, with_field

RECORD_FILE: Final = "edits.json"
_SCHEMA_PREFIX: Final = "stowplan.io/undo/"
_FILLED_IN: Final = (".httpGet.path", ".expirationSeconds", ".fieldRef.apiVersion", ".divisor", ".image.pullPolicy")
"""The API server sets these in a new probe or volume, beside the defaults that `changed_fields` knows."""
_DEFAULTED_BY_CRD: Final[Mapping[str, tuple[str, ...]]] = {
    "karpenter.sh": ("spec.disruption", "spec.template.spec.expireAfter"),
    "keda.sh": (),
}
_UPPER_BOUNDS: Final = {"requests": "limits", "minReplicas": "maxReplicas", "minReplicaCount": "maxReplicaCount"}
_LOWER_BOUNDS: Final = {upper: lower for lower, upper in _UPPER_BOUNDS.items()}


class Prediction(msgspec.Struct, frozen=True, kw_only=True):
    """What a change was predicted to save a month, and the cost without it. A negative saving is an added cost."""

    saving: float
    cost: float
    currency: str


class ObjectRecord(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """The changed fields of one object. One that the change added has none, but its `manifest`."""

    api_version: str
    target: Key
    is_added: bool = False
    fields: tuple[FieldEdit, ...] = ()
    scales: str = ""
    """The name of the workload, if the object is its autoscaler."""
    has_namesakes: bool = False
    """Whether another namespace has an object of the same kind and name."""
    manifest: Object | None = None
    """An added object, as a snapshot would hold it. Records before version 0.16 lack it."""

    @property
    def identity(self) -> Identity:
        """Return the identity of the object."""
        kind, namespace, name = self.target
        return Identity(self.api_version.rpartition("/")[0], kind, namespace or "default", name)


class UndoRecord(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """The change that an undo rolls back. `digest` is that of the undo's patches; `by_hand` is what they leave out."""

    schema: Literal["stowplan.io/undo/v1"] = "stowplan.io/undo/v1"
    digest: str
    prediction: Prediction | None = None
    by_hand: tuple[str, ...] = ()
    spared: tuple[str, ...] = ()
    """What the change's patches make, and the undo leaves to the user because others may depend on it."""
    objects: tuple[ObjectRecord, ...]
    pointed: dict[str, str] = {}
    """The schedulerName that one-off pods were to get by hand, by each value of --scheduler-for."""

    def encoded(self) -> bytes:
        """Return the contents of its file."""
        return msgspec.json.format(msgspec.json.encode(self)) + b"\n"


def is_restorable(edit: ObjectEdit) -> bool:
    """Return whether a snapshot holds all that an edit replaces. It lacks the arguments of a removed container."""
    if is_group_object(edit.latest):
        return is_new_group(edit.latest) or "kubelet" not in edit.latest["spec"]
    row = kind_of(edit.latest["kind"], edit.latest["apiVersion"])
    if edit.old is None or row is None or row.kind == SCHEDULER:
        return True
    for field in fields_of(edit.old, edit.new):
        rule = rule_at(row.kept, field.keys)
        if callable(rule):
            if field.old is not None and not is_kept_by(rule, field.keys[-1], field.old):
                return False
        elif rule is not Keep.WHOLE and (field.old is not None or not isinstance(rule, dict)):
            return False
    return True


def is_kept_by(rule: Callable[[str, Any], Any], key: str, value: Any) -> bool:
    """Return whether a snapshot's rule stores a value. One that redacts gives the same text for any value."""
    kept = rule(key, value)
    return bool(str(kept) == str(value) and kept != rule(key, "another=value"))


def record_of(
    edits: Sequence[ObjectEdit],
    files: Mapping[str, bytes],
    by_hand: Sequence[str],
    prediction: Prediction | None,
    cluster: Sequence[Key] = (),
    spared: Sequence[str] = (),
) -> bytes:
    """Return the record for the `files` that undo these edits of some objects of a `cluster`."""
    namesakes = Counter((key.kind, key.name) for key in {*cluster, *(edit.target for edit in edits)})
    objects = tuple(
        ObjectRecord(
            api_version=edit.latest["apiVersion"],
            target=edit.target,
            is_added=edit.old is None,
            fields=_shown_fields(edit),
            scales=str(at(edit.latest, "spec", "scaleTargetRef").get("name") or ""),
            has_namesakes=namesakes[edit.target.kind, edit.target.name] > 1,
            manifest=_added_manifest(edit),
        )
        for edit in edits
    )
    record = UndoRecord(
        digest=_digest(files), prediction=prediction, by_hand=tuple(by_hand), spared=tuple(spared), objects=objects
    )
    return record.encoded()


def _added_manifest(edit: ObjectEdit) -> Object | None:
    if edit.old is not None:
        return None
    return {name: part for name, part in edit.latest.items() if name not in {WITHHELD, "status"}}


def _shown_fields(edit: ObjectEdit) -> tuple[FieldEdit, ...]:
    """Return the changed fields that a later snapshot will show. Of a new node group, those are its size and type."""
    if edit.old is None:
        return ()
    is_new = is_new_group(edit.latest)
    return tuple(field for field in fields_of(edit.old, edit.new) if not is_new or field.old is not None)


def read_record(folder: Path) -> UndoRecord:
    """Return the record in an undo's folder. Raises InputError, OSError."""
    file = folder / RECORD_FILE
    try:
        return msgspec.json.decode(file.read_bytes(), type=UndoRecord)
    except (ValueError, RecursionError, msgspec.DecodeError) as error:
        message = f"is not the record of an undo ({error}): restore it, or remove it to plan the patches as they are"
        raise InputError(str(file), "", "", message) from None


def record_in(text: str, source: str) -> UndoRecord | None:
    """Return the record whose file has this text, or None for any other text. Raises InputError."""
    if not text.lstrip().startswith("{") or _SCHEMA_PREFIX not in text:
        return None
    try:
        return msgspec.json.decode(text.encode(errors="replace"), type=UndoRecord)
    except (ValueError, RecursionError, msgspec.DecodeError) as error:
        message = f"is not the record of an undo ({error}): give the whole of its {RECORD_FILE}"
        raise InputError(source, "", "", message) from None


def is_as_written(folder: Path, record: UndoRecord) -> bool:
    """Return whether the patches in an undo's folder are still those of its record. Raises OSError."""
    return _digest({file.name: file.read_bytes() for file in folder.glob("*.yaml")}) == record.digest


def _digest(files: Mapping[str, bytes]) -> str:
    """Return a digest of the patches. It ignores comments, quotes and white space, which a formatter may change."""
    patches = sorted(name for name in files if name.endswith(".yaml"))
    lines = [line for name in patches for line in files[name].splitlines() if not line.startswith((b"#", b"---"))]
    return sha256(b"".join(lines).translate(None, b" '\"")).hexdigest()


class FieldStates(NamedTuple):
    """The fields of a change, by what has become of them in a cluster."""

    undone: list[FieldEdit]
    never_applied: list[FieldEdit]
    changed_since: list[FieldEdit]
    tied: list[FieldEdit]
    """These were applied, but their old values need not be valid beside a field that has changed since."""


def states_of(live: Object, fields: Sequence[FieldEdit]) -> FieldStates:
    """Compare the fields of a change with an object. Those that still have its values are to be `undone`."""
    applied, never_applied, changed_since = [], [], []
    for field in fields:
        if _has(live, field, field.new):
            applied.append(field)
        elif _has(live, field, field.old):
            never_applied.append(field)
        else:
            changed_since.append(field)
    restored = live
    for field in applied:
        restored = with_field(restored, field.path, field.old)
    groups = [_group(field) for field in changed_since]
    groups += [_group(field) for field in applied if _crosses_bound(restored, field)]
    undone = [field for field in applied if _group(field) not in groups]
    return FieldStates(undone, never_applied, changed_since, [field for field in applied if field not in undone])


def is_applied(undo: UndoRecord, cluster: Mapping[Identity, Object]) -> bool:
    """Return whether a cluster has any part of the change that an undo rolls back."""
    for record in undo.objects:
        if (live := cluster.get(record.identity)) is not None:
            if record.is_added or any(_has(live, field, field.new) for field in record.fields):
                return True
    return False


def _crosses_bound(value: Object, field: FieldEdit) -> bool:
    """Return whether a field is a request or a minimum above its limit or maximum, or the other way round."""
    lower = tuple(_LOWER_BOUNDS.get(step, step) if isinstance(step, str) else step for step in field.path)
    upper = tuple(_UPPER_BOUNDS.get(step, step) if isinstance(step, str) else step for step in field.path)
    least, most = value_at(value, lower), value_at(value, upper)
    return lower != upper and None not in (least, most) and is_lower(most, least)


def _has(live: Object, field: FieldEdit, value: Any) -> bool:
    """Return whether a field has a value, allowing for the API server's defaults and its spelling of quantities."""
    try:
        expected = with_field(live, field.path, value)
    except LookupError:
        return False
    leaves = [leaf for leaf in changed_fields(expected, live) if not _is_filled_in(leaf)]
    return not any(map(_differs, leaves))


def _is_filled_in(leaf: Leaf) -> bool:
    return leaf.old is None and leaf.path.endswith(_FILLED_IN)


def edits_since(manifest: Object, live: Object) -> list[Leaf]:
    """Return the fields of an added object that were set, changed or removed since its manifest was applied."""
    edits = []
    for leaf in changed_fields(manifest, live):
        if leaf.old is None and (_is_added_by_tools(manifest["kind"], leaf) or _may_be_crd_default(manifest, leaf)):
            continue
        # The API server may omit a false or a zero.
        is_omitted = not leaf.old and leaf.new is None
        if _differs(leaf) and not is_omitted:
            edits.append(leaf)
    return edits


def _is_added_by_tools(kind: str, leaf: Leaf) -> bool:
    """Return whether an object gains a field although nobody edits it."""
    # Kustomize, Argo CD, Flux and controllers add labels and annotations. A trigger's metadata holds its settings.
    if "metadata" in leaf.keys and "triggers" not in leaf.keys:
        return True
    # The API server completes a Job's spec, and then refuses nearly all edits of it.
    return kind == "Job" or (leaf.path, leaf.new) == ("spec.replicas", 1) or _is_filled_in(leaf)


def _may_be_crd_default(manifest: Object, leaf: Leaf) -> bool:
    """Return whether a CRD may have filled in a field. Of an unknown CRD, that can be any field."""
    group = Identity.of(manifest).group
    if group in _DEFAULTED_BY_CRD:
        return leaf.path.startswith(_DEFAULTED_BY_CRD[group])
    return "." in group and not group.endswith(".k8s.io")


def _differs(leaf: Leaf) -> bool:
    return is_lower(leaf.old, leaf.new) or is_lower(leaf.new, leaf.old)


def _group(field: FieldEdit) -> list[object]:
    """Return a key that is equal for a minimum and its maximum, and for a request and its limit."""
    if field.keys and field.keys[-1].startswith(("min", "max")):
        return [*field.path[:-1], "bounds"]
    return [step for step in field.path if step not in ("requests", "limits")]
