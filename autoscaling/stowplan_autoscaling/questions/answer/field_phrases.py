"""Put the changed fields of one object into short phrases."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.cluster.admission.routing import PROFILE_LABEL
from stowplan_autoscaling.cosim.results.review import FieldChange, ObjectChange
from stowplan_autoscaling.inputs.leaves import HIDDEN

_REQUIREMENT: Final = re.compile(r"\brequirements\[[^]]+\]\.(key|operator|values)$")
_VARIABLE_VALUES: Final = ("ontainers.env.value", "ontainers.env.valueFrom")
_CLOSER_PART: Final = re.compile(r"\[[^]0-9][^]]*\]|\.(node|pod|podAnti)Affinity")
_AMOUNTS: Final = ("resources", "requests", "limits")
_MOST_LISTED: Final = 2
"""An added or removed part with no more fields than this, and no list, is shown field by field."""
_PATH_PREFIX: Final = re.compile(r"^spec\.(jobTemplate\.spec\.|jobTargetRef\.)?(template\.spec\.)?")
_VALUES: Final = re.compile(r"^spec\.(.*?\b(values|valuesObject|valuesContent|parameters)\.)?")
_OF_POD_SIZE: Final = re.compile(r"\.(cpu|memory|replicas|replicaCount)\b")
_CONTAINER: Final = re.compile(r"^containers\[([^]]+)\]\.(?:resources\.)?(.+)")
_IN_COMPONENT: Final = re.compile(r"^([^.]+(?:\]|Spec))\.\w*emplate\.spec\.containers\[([^]]+)\]\.resources\.(.+)")
"""An operator's resource may have a pod template for each of its components."""
_PLUGIN: Final = re.compile(r"plugins\.(\w+)\.(enabled|disabled)\[([^]]+)\]\.name")
_SHORT_FIELDS: Final = (
    (_IN_COMPONENT, r"\3 of \2 in \1"),
    (re.compile(r"^metrics\[([a-z]+)\]\.resource\.target\."), r"\1 "),
    (re.compile(r"^metrics\[0\]\.resource\.target\.|^disruption\.|^pluginConfig\[NodeResourcesFit\]\.args\."), ""),
    (re.compile(r"^requirements\[(?:[^]]*/)?([^]]+)\]\.values$"), r"\1"),
    (re.compile(r"^requirements\[(?:[^]]*/)?([^]]+)\]\.operator$"), r"\1 operator"),
    (re.compile(r"^plugins\.\w+\.enabled\[(\w+)\]\.weight$"), r"\1 weight"),
    (re.compile(r"^pluginConfig\[(\w+)\]\.args\."), r"\1 "),
)


def phrases_of(change: ObjectChange) -> list[str]:
    """Return a phrase for each changed field, and one for each part that was added or removed whole."""
    if change.action == "added" and change.bearing == "unknown" and all(map(_is_stated_size, change.fields)):
        return _component_phrases(change)
    by_part: dict[str, list[FieldChange]] = defaultdict(list)
    for field in _telling_fields(change):
        is_in_part = field.subtree and change.action != "added" and change.kind not in {"Scheduler", "Simulation"}
        by_part[_part_of(field) if is_in_part else field.path].append(field)
    phrases = []
    for part, fields in by_part.items():
        if _is_summed_up(part, fields):
            verb = "removed" if fields[0].new is None else "added"
            phrases.append(f"{_name_in(change, part).removeprefix('affinity.')} {verb}")
            # No run shows these amounts.
            amounts = [field for field in fields if field.bearing == "unknown" and _OF_POD_SIZE.search(field.path)]
            phrases += [field_text(change, field) for field in amounts if HIDDEN not in (field.old, field.new)]
        else:
            phrases += [field_text(change, field) for field in fields]
    return phrases


def _is_stated_size(field: FieldChange) -> bool:
    return field.bearing == "capacity"


def _component_phrases(change: ObjectChange) -> list[str]:
    """Return a phrase for each component of a new release, such as "server: replicas 3, requests.cpu 1"."""
    sizes: dict[str, list[str]] = defaultdict(list)
    for field in change.fields:
        path = _VALUES.sub("", field.path)
        component, found, amount = f".{path}".rpartition(".resources.")
        if not found:
            component, _, amount = f".{path}".rpartition(".")
        sizes[component.removeprefix(".")].append(f"{amount} {field.new}")
    return [f"{component}: {', '.join(own)}" if component else ", ".join(own) for component, own in sizes.items()]


def _telling_fields(change: ObjectChange) -> list[FieldChange]:
    """Return the fields without those that another one implies. Removed requirements come last."""
    has_variable = any(".env[" in field.path for field in change.fields)
    fields, last = [], []
    for field in change.fields:
        found = _REQUIREMENT.search(field.path) if field.subtree else None
        if found and (found[1] == "key" or "In" in (field.old, field.new)):
            continue
        if found and field.new is None:
            last.append(field)
        elif not (has_variable and field.path.endswith(_VARIABLE_VALUES)):
            fields.append(field)
    return fields + last


def _part_of(field: FieldChange) -> str:
    """Return the added or removed part around a field, narrowed to a named item or to one kind of affinity."""
    closer = _CLOSER_PART.match(field.path, len(field.subtree))
    return field.path[: closer.end()] if closer else field.subtree


def _is_summed_up(part: str, fields: Sequence[FieldChange]) -> bool:
    if part == fields[0].path or part.endswith(_AMOUNTS) or _REQUIREMENT.search(fields[0].path):
        return False
    return len(fields) > _MOST_LISTED or any("]" in field.path[len(part) - 1 :] for field in fields)


def short_name(path: str) -> tuple[str, str]:
    """Return the short name of a field, and its container or an empty text."""
    name = _PATH_PREFIX.sub("", path)
    for pattern, short in _SHORT_FIELDS:
        name = pattern.sub(short, name)
    found = _CONTAINER.match(name)
    return (found[2], found[1]) if found else (name, "")


def _name_in(change: ObjectChange, path: str) -> str:
    name, container = short_name(path)
    return name if container in {"", change.name} else f"{name} of {container}"


def _plugin_text(field: FieldChange, point: str, state: str) -> str:
    plugin = field.new or field.old
    subject = "all default plugins" if plugin == "*" else plugin
    text = f"{subject} {state}" if field.new else f"{subject} no longer {state}"
    return text if point == "multiPoint" else f"{text} for {point}"


def field_text(change: ObjectChange, field: FieldChange) -> str:
    """Return one changed field as old → new."""
    if (found := _PLUGIN.fullmatch(field.path)) and None in (field.old, field.new):
        return _plugin_text(field, found[1], found[2])
    if change.kind == "Namespace" and field.path.endswith(f"labels.{PROFILE_LABEL}") and field.old is None:
        return f"scheduled by {field.new}"
    name = _name_in(change, field.path)
    if field.old == field.new:
        # Both values are hidden.
        return f"{name} changed"
    if change.action == "added" and field.new is not None:
        return f"{name} {field.new}"
    if field.old is None and field.new == HIDDEN:
        # A snapshot may lack such a value although the cluster has one.
        return f"{name} set to {HIDDEN}"
    old, new = ("unset" if value is None else value or '""' for value in (field.old, field.new))
    repository, colon, tag = old.partition(":")
    if colon and "/" not in tag and new.startswith(f"{repository}:"):
        old, new = tag, new.removeprefix(f"{repository}:")
    return f"{name} {old} → {new}"
