"""List what the candidates change, as old → new."""

from __future__ import annotations

import dataclasses
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.blocks import Cell, Column, Table
from stowplan_autoscaling.cosim.results.review import FieldChange, ObjectChange
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from stowplan_scheduler.quantity import QuantityError, parse_quantity

from .field_phrases import field_text, phrases_of, short_name
from .resource_edits import as_edited, meaning_sentences

_FIELDS: Final = 3
"""So many fields of an object fit on its line."""
_OBJECTS: Final = 3
"""More objects of one kind, in which the same amounts change, share a line."""
_ROWS: Final = 6
_ROW_WORDS: Final = 16
_AUTOSCALER: Final = re.compile(r"supply\.clusterAutoscaler\.(flags\.)?")
_OF_MIGRATION: Final = frozenset({"Node", "CSINode", "Simulation", "Autoscaler"})
_LONGEST_SUBJECT: Final = 78
_OBJECT: Final = Column("", "name", longest=40)

_Row = tuple[str, str]
"""An object, and what changes in it."""


def change_blocks(report: ComparisonReport, *, details: bool) -> list[Table]:
    """Return a row for each change, and a folded table of every field if those rows leave some out."""
    diffs = {one.name: _diff_of(report, one.name) for one in report.candidates if not one.is_baseline}
    everything = _table("Change", {name: _field_rows(diff) for name, diff in diffs.items()})
    if details:
        return [everything]
    rows_of = _migration_rows if report.review and report.review.is_migration else _short_rows
    shown = _table("Change", {name: rows_of(diff) for name, diff in diffs.items()})
    if len(shown.rows) <= _ROWS and not any(map(_is_cut, diffs.values())):
        return [shown]
    return [
        dataclasses.replace(shown, most=_ROWS),
        dataclasses.replace(everything, title="All changed fields", is_folded=True),
    ]


def change_lines(report: ComparisonReport, name: str) -> list[str]:
    """Return a line for each row of a candidate's change."""
    lines = [": ".join(filter(None, row)) for row in _short_rows(_diff_of(report, name))]
    return list(filter(None, [*lines, meaning_sentences(report)]))


def _diff_of(report: ComparisonReport, name: str) -> list[ObjectChange]:
    if report.review is None:
        return []
    diff = as_edited(report.review.diff_of(name))
    return _harmful_first(report, name, _with_autoscaler_settings(_with_new_profiles(diff)))


def _table(title: str, rows: Mapping[str, Sequence[_Row]]) -> Table:
    """Return each row once. Unless all candidates have the same rows, it begins with those that have it."""
    owners: dict[_Row, list[str]] = defaultdict(list)
    for name, own in rows.items():
        for row in dict.fromkeys(own):
            owners[row].append(name)
    columns, cells = [_OBJECT, Column("")], [[Cell(subject), Cell(text)] for subject, text in owners]
    if any(len(names) < len(rows) for names in owners.values()):
        whose = [some_of(names) if len(names) < len(rows) else "all" for names in owners.values()]
        columns = [Column("", "name"), *columns]
        cells = [[Cell(names), *row] for names, row in zip(whose, cells, strict=True)]
    return Table(title, columns, cells, is_plain=True, is_indented=True)


def _harmful_first(report: ComparisonReport, candidate: str, diff: Sequence[ObjectChange]) -> list[ObjectChange]:
    """Return the changes with those first that the verdict is about."""
    harmed = {ruling.workload for ruling in report.rulings_of(candidate) if ruling.blocks}
    return sorted(diff, key=lambda change: harmed.isdisjoint((change.described, *change.workloads)))


def _is_cut(diff: Sequence[ObjectChange]) -> bool:
    """Return whether the short lines leave out an object or a field."""
    if _incidental(diff) or _similar(diff) or any(len(objects) > 2 for objects in _grouped(diff).values()):
        return True
    return any(
        _shown_phrases(phrases_of(change)) != [field_text(change, field) for field in change.fields] for change in diff
    )


def _incidental(diff: Sequence[ObjectChange]) -> list[ObjectChange]:
    """Return the added objects that do not affect capacity, if there are several and another object does."""
    added = [change for change in diff if change.bearing == "none" and change.action == "added"]
    return added if len(added) > 1 and any(change.bearing == "capacity" for change in diff) else []


def _short_rows(diff: Sequence[ObjectChange]) -> list[_Row]:
    if incidental := _incidental(diff):
        rest = _short_rows([change for change in diff if change not in incidental])
        return [*rest, (f"{len(incidental):,} more objects", "added, and do not affect capacity")]
    groups = _similar(diff)
    summed = {id(change) for group in groups for change in group}
    rows = list(map(_summary, groups))
    for phrases, objects in _grouped([change for change in diff if id(change) not in summed]).items():
        text = ", ".join(phrases)
        subject = some_of(objects, 2)
        if len(subject) > _LONGEST_SUBJECT:
            subject = some_of(objects, 1)
        rows += [(subject, part) for part in ([text] if len(text.split()) <= _ROW_WORDS else phrases)]
    return rows


def _migration_rows(diff: Sequence[ObjectChange]) -> list[_Row]:
    """Return one row for a move to Karpenter, in place of the edits of nodes, pods and settings that simulate it."""
    pools = [change for change in diff if change.kind == "NodePool" and change.action == "added"]
    rest = [change for change in diff if change not in pools and change.kind not in _OF_MIGRATION]
    rest = [change for change in rest if change.kind not in {"Pod", "ReplicaSet"} or change.action != "changed"]
    return [("Node groups", f"replaced by NodePools ({some_of([pool.name for pool in pools])})"), *_short_rows(rest)]


def _similar(diff: Sequence[ObjectChange]) -> list[list[ObjectChange]]:
    """Return the large groups of objects of one kind in which the same few fields change."""
    groups: dict[tuple[str, frozenset[str]], list[ObjectChange]] = defaultdict(list)
    for change in diff:
        names = frozenset(short_name(field.path)[0] for field in change.fields)
        is_plain = change.action == "changed" and change.bearing == "capacity" and not change.inferred_from
        if is_plain and 0 < len(names) <= _FIELDS + 1 and not any("]." in name for name in names):
            groups[change.kind, names].append(change)
    return [group for group in groups.values() if len(group) > _OBJECTS]


def _summary(group: Sequence[ObjectChange]) -> _Row:
    """Return one row such as "40 Deployments in shop: requests.cpu -30%"."""
    by_name: dict[str, list[FieldChange]] = defaultdict(list)
    for change in group:
        for field in change.fields:
            by_name[short_name(field.path)[0]].append(field)
    subject = counted(len(group), group[0].kind.replace("HorizontalPodAutoscaler", "HPA"))
    if namespaces := sorted({change.namespace for change in group} - {""}):
        subject += f" in {', '.join(namespaces) if len(namespaces) <= 2 else counted(len(namespaces), 'namespace')}"
    return subject, ", ".join(f"{name} {_common_step(fields)}" for name, fields in by_name.items())


def _common_step(fields: Sequence[FieldChange]) -> str:
    """Say what happens to a field in many objects: its one new value, or the range of its relative changes."""
    old, new = {field.old or "unset" for field in fields}, {field.new or "unset" for field in fields}
    if len(new) == 1 and old != new:
        return f"{min(old)} → {min(new)}" if len(old) == 1 else f"→ {min(new)}"
    replaced = [(field.old, field.new) for field in fields if field.old and field.new]
    try:
        shares = [parse_quantity(after) / parse_quantity(before) - 1 for before, after in replaced]
    except (QuantityError, ZeroDivisionError):
        return "changed"
    if not shares:
        return "changed"
    text = " to ".join(dict.fromkeys(f"{share:+.0%}" for share in (min(shares), max(shares))))
    return text if len(replaced) == len(fields) else f"{text} ({len(fields) - len(replaced):,} added or removed)"


def _with_new_profiles(diff: Sequence[ObjectChange]) -> list[ObjectChange]:
    """Show a new scheduler profile as one added object, although the run also has a setting that points pods at it."""
    names = {field.new for change in diff if change.kind == "Scheduler" for field in change.fields if _is_name(field)}
    changes = []
    for change in diff:
        fields = [field for field in change.fields if not (_is_name(field) and field.new in names)]
        if change.kind == "Scheduler":
            fields = [field for field in fields if not _is_unset_weight(field)]
            fields.sort(key=lambda field: not field.path.endswith("scoringStrategy.type"))
            changes.append(
                replace(change, action="added" if change.name in names else change.action, fields=tuple(fields))
            )
        elif [field.path for field in fields] == ["schedulerFor"] and len(change.fields) > 1:
            pointed = tuple(filter(_is_name, change.fields))
            changes.append(replace(change, kind="Workloads", name=f"of {fields[0].new}", fields=pointed))
        elif fields or not change.fields:
            changes.append(change)
    return changes


def _with_autoscaler_settings(diff: Sequence[ObjectChange]) -> list[ObjectChange]:
    """Give the Cluster Autoscaler's settings a row of their own, without the defaults that come with another image."""
    has_other_image = any(field.path.endswith(".image") for change in diff for field in change.fields)
    changes = []
    for change in diff:
        own = [field for field in change.fields if change.kind == "Simulation" and _AUTOSCALER.match(field.path)]
        others = tuple(field for field in change.fields if field not in own)
        if others or not own:
            changes.append(replace(change, fields=others))
        own = [field for field in own if not (has_other_image and _is_earlier_default(field))]
        if settings := tuple(replace(field, path=_AUTOSCALER.sub("", field.path), subtree="") for field in own):
            changes.append(replace(change, kind="Autoscaler", name="default", fields=settings))
    return changes


def _is_earlier_default(field: FieldChange) -> bool:
    # A review that ends at the diff does not load the engine.
    from stowplan_autoscaling.supply.cluster_autoscaler.earlier_defaults import EARLIER_DEFAULTS

    return any(
        field.path.endswith(f".flags.{row.flag}") and {field.old, field.new} == {row.value, None}
        for row in EARLIER_DEFAULTS
    )


def _is_unset_weight(field: FieldChange) -> bool:
    return field.path.endswith(".weight") and {field.old, field.new} == {None, "0"}


def _is_name(field: FieldChange) -> bool:
    return field.path == "schedulerName" and field.old is None


def _grouped(diff: Sequence[ObjectChange]) -> dict[tuple[str, ...], list[str]]:
    """Return the phrases of each change, with the objects that share them."""
    objects: dict[tuple[str, ...], list[str]] = defaultdict(list)
    for change in diff:
        objects[_change_phrases(change)].append(_name(change))
    return objects


def _field_rows(diff: Sequence[ObjectChange]) -> list[_Row]:
    rows = []
    for change in diff:
        texts = [*_action(change), *(field_text(change, field) for field in change.fields)]
        rows += [(_name(change), text) for text in texts]
    return rows


def _name(change: ObjectChange) -> str:
    name = change.described.replace("HorizontalPodAutoscaler", "HPA", 1)
    return f"{name} (inferred from {change.inferred_from})" if change.inferred_from else name


def _action(change: ObjectChange) -> list[str]:
    if change.action == "renamed":
        return [f"renamed from {change.old_name}"]
    if change.action == "applied":
        return ["added or replaced"]
    if change.action == "deleted" and change.kind == "PersistentVolumeClaim":
        return ["deleted, and its data too unless its volume is retained"]
    return [] if change.action == "changed" and change.fields else [change.action]


def _shown_phrases(phrases: list[str]) -> list[str]:
    """Return the phrases for an object's line. One more takes no more room than saying that it is left out."""
    return phrases if len(phrases) <= _FIELDS + 1 else phrases[:_FIELDS]


def _change_phrases(change: ObjectChange) -> tuple[str, ...]:
    phrases = phrases_of(change)
    shown = _shown_phrases(phrases)
    texts = [*_action(change), *shown]
    if len(phrases) > len(shown):
        texts.append(counted(len(phrases) - len(shown), "more field"))
    return tuple(texts)
