"""List what the candidates change, as old → new."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.answers.blocks import Listing
from stowplan_autoscaling.experiment.comparison import ComparisonReport
from stowplan_autoscaling.results.review import FieldChange, ObjectChange
from stowplan_autoscaling.spec.errors import some_of
from stowplan_scheduler.quantity import QuantityError, parse_quantity

from . import counted, parts
from .field_phrases import field_text, phrases_of, short_name

_FIELDS: Final = 3
"""So many fields of an object fit on its line."""
_OBJECTS: Final = 3
"""More objects of one kind, in which the same amounts change, share a line."""
_CHANGE_WORDS: Final = 60


def change_blocks(report: ComparisonReport, *, details: bool) -> list[Listing]:
    """Return a line for each change, and a folded list of every field if those lines leave some out."""
    if report.review is None:
        return []
    diffs = {
        one.name: _harmful_first(report, one.name, _with_new_profiles(report.review.diff_of(one.name)))
        for one in report.candidates
        if not one.is_baseline
    }
    everything = parts.by_candidate({name: _field_lines(diff) for name, diff in diffs.items()})
    if details:
        return [Listing("Change", everything)]
    lines = {name: _short_lines(diff) for name, diff in diffs.items()}
    shown = parts.within("Change", parts.by_candidate(lines), _CHANGE_WORDS)
    is_cut = any(map(_is_cut, diffs.values()))
    return [shown, Listing("All changed fields", everything if is_cut else (), is_folded=True)]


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


def _short_lines(diff: Sequence[ObjectChange]) -> list[str]:
    if incidental := _incidental(diff):
        rest = _short_lines([change for change in diff if change not in incidental])
        return [*rest, f"{len(incidental):,} more objects are added, which do not affect capacity"]
    groups = _similar(diff)
    summed = {id(change) for group in groups for change in group}
    others = _grouped([change for change in diff if id(change) not in summed])
    return [*map(_summary, groups), *(f"{some_of(objects, 2)}: {text}" for text, objects in others.items())]


def _similar(diff: Sequence[ObjectChange]) -> list[list[ObjectChange]]:
    """Return the large groups of objects of one kind in which the same few fields change."""
    groups: dict[tuple[str, frozenset[str]], list[ObjectChange]] = defaultdict(list)
    for change in diff:
        names = frozenset(short_name(field.path)[0] for field in change.fields)
        is_plain = change.action == "changed" and change.bearing == "capacity" and not change.inferred_from
        if is_plain and 0 < len(names) <= _FIELDS + 1 and not any("]." in name for name in names):
            groups[change.kind, names].append(change)
    return [group for group in groups.values() if len(group) > _OBJECTS]


def _summary(group: Sequence[ObjectChange]) -> str:
    """Return one line such as "40 Deployments in shop: requests.cpu -30%"."""
    by_name: dict[str, list[FieldChange]] = defaultdict(list)
    for change in group:
        for field in change.fields:
            by_name[short_name(field.path)[0]].append(field)
    subject = counted(len(group), group[0].kind.replace("HorizontalPodAutoscaler", "HPA"))
    if namespaces := sorted({change.namespace for change in group} - {""}):
        subject += f" in {', '.join(namespaces) if len(namespaces) <= 2 else counted(len(namespaces), 'namespace')}"
    return f"{subject}: {'; '.join(f'{name} {_common_step(fields)}' for name, fields in by_name.items())}"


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


def _is_unset_weight(field: FieldChange) -> bool:
    return field.path.endswith(".weight") and {field.old, field.new} == {None, "0"}


def _is_name(field: FieldChange) -> bool:
    return field.path == "schedulerName" and field.old is None


def _grouped(diff: Sequence[ObjectChange]) -> dict[str, list[str]]:
    """Return the text of each change, with the objects that share it."""
    objects: dict[str, list[str]] = defaultdict(list)
    for change in diff:
        objects[_change_text(change)].append(_name(change))
    return objects


def _field_lines(diff: Sequence[ObjectChange]) -> list[str]:
    lines = []
    for change in diff:
        texts = [*_action(change), *(field_text(change, field) for field in change.fields)]
        lines += [f"{_name(change)}: {text}" for text in texts]
    return lines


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


def _change_text(change: ObjectChange) -> str:
    phrases = phrases_of(change)
    shown = _shown_phrases(phrases)
    texts = [*_action(change), *shown]
    if len(phrases) > len(shown):
        texts.append(counted(len(phrases) - len(shown), "more field"))
    return "; ".join(texts)
