"""Check the edits of node groups and of their autoscaler, and turn them into spec.groupEdits."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec
from pydantic import ValidationError

from stowplan_autoscaling.cosim.edits.edit import Object, ObjectEdit
from stowplan_autoscaling.cosim.loading.pools.autoscaler_flags import check_new_flags
from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import pool_name_of
from stowplan_autoscaling.cosim.loading.pools.group_objects import AUTOSCALER, GroupOrigin, is_group_object
from stowplan_autoscaling.cosim.loading.validation.node_labels import check_labels, check_taints
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.leaves import HIDDEN
from stowplan_autoscaling.inputs.spec.errors import field_error
from stowplan_autoscaling.inputs.spec.group_edits import GroupEdit


def changed_values(edit: ObjectEdit) -> Object:
    """Return the new value of each setting that the edit changes."""
    old = edit.old["spec"] if edit.old else {}
    return {name: value for name, value in edit.latest["spec"].items() if value != old.get(name)}


def hidden_flags(edit: ObjectEdit) -> list[str]:
    """Return the flags of the autoscaler that an edit sets, and whose present value is not known."""
    if edit.old is None or not is_group_object(edit.old):
        return []
    return [flag for flag in changed_values(edit) if edit.old["spec"].get(flag) == HIDDEN]


def origin_of(edit: ObjectEdit) -> GroupOrigin:
    """Return what an edited node group is to its provider."""
    return msgspec.convert(edit.latest["origin"], GroupOrigin)


def without_repeated_zones(edits: Sequence[ObjectEdit]) -> list[ObjectEdit]:
    """Return the edits that change something, without those of one zone that the edit of its whole pool repeats."""
    groups = [edit for edit in edits if edit.target.kind != AUTOSCALER]
    of_pools = {zone: changed_values(edit) for edit in groups for zone in origin_of(edit).zones}
    return [edit for edit in edits if changed_values(edit) not in ({}, of_pools.get(edit.target.name))]


def is_removal(edit: ObjectEdit) -> bool:
    """Return whether an edit removes a node group."""
    return edit.target.kind != AUTOSCALER and changed_values(edit).get("max") == 0


def is_restoration(edit: ObjectEdit) -> bool:
    """Return whether an edit adds a node group, or undoes its removal."""
    return edit.old is not None and edit.old["spec"].get("max") == 0


def removed_groups(edits: Sequence[ObjectEdit]) -> list[GroupOrigin]:
    """Return the node groups that the edits remove as a whole."""
    return [origin for origin in map(origin_of, filter(is_removal, edits)) if not origin.is_one_zone]


def check_group_edits(edits: Sequence[ObjectEdit]) -> None:
    """Raise InputError for a setting that no node group or autoscaler can have."""
    for edit in without_repeated_zones(edits):
        try:
            if edit.target.kind == AUTOSCALER:
                check_new_flags(changed_values(edit), edit.latest["spec"])
            else:
                _check_group(edit)
        except FieldError as error:
            raise InputError.of(edit.source, "", error) from None


def group_edits_of(edits: Sequence[ObjectEdit]) -> Object:
    """Return spec.groupEdits for the edits of an `Offer`. It is empty if nothing changes."""
    groups: dict[str, Object] = {}
    flags: dict[str, str] = {}
    for edit in edits:
        if edit.target.kind == AUTOSCALER:
            flags = changed_values(edit)
            continue
        for name in origin_of(edit).zones or (edit.target.name,):
            groups.setdefault(name, {}).update(changed_values(edit))
        if origin_of(edit).is_new:
            groups[edit.target.name]["add"] = True
    return {"groups": groups, "flags": flags} if groups or flags else {}


def _check_group(edit: ObjectEdit) -> None:
    is_added = origin_of(edit).is_new
    if is_added and edit.target.name != pool_name_of(edit.target.name):
        raise FieldError("", "the name of a new group must be up to 50 lower-case letters, digits and hyphens")
    try:
        group = GroupEdit.model_validate(edit.latest["spec"] | {"add": is_added})
    except ValidationError as error:
        raise field_error(error, GroupEdit) from None
    check_labels(group.labels, "labels")
    check_taints(group.taints, "taints")
    is_plain_removal = is_removal(edit) and "min" not in changed_values(edit)
    if group.min is not None and group.max is not None and group.min > group.max and not is_plain_removal:
        raise FieldError("", f"the minimum of {edit.target.name}, {group.min}, would be above its maximum, {group.max}")
