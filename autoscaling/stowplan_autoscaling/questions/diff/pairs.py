"""Match the objects of the base with those after the change, across renames."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Identity, ObjectEdit
from stowplan_autoscaling.cosim.loading.owners import at, entries, image_names, template_in
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import kinds_that
from stowplan_autoscaling.inputs.leaves import Object, changed_leaves

_RENAMED: Final = frozenset({*kinds_that(lambda kind: kind.serves_load), "CronJob"})
"""A Job with another name runs again, so it is a new one."""
_MOST_ALIKE: Final = 2500
"""Renames are looked for among at most this many combinations of workloads that run the same program."""


def changed_pairs(base: Mapping[str, Sequence[Object]], files: Mapping[str, Sequence[Object]]) -> list[ObjectEdit]:
    """Return the objects that differ. Several objects of one identity are matched in their order."""
    before, after = _by_identity(base), _by_identity(files)
    changed: list[ObjectEdit] = []
    added: list[ObjectEdit] = []
    deleted: list[ObjectEdit] = []
    for identity in after | before:
        old, new = list(before[identity]), []
        for source, value in after[identity]:
            same = next((each for each in old if each[1] == value), None)
            if same is None:
                new.append((source, value))
            else:
                old.remove(same)
        changed += [ObjectEdit(source, was, now) for (_, was), (source, now) in zip(old, new, strict=False)]
        added += [ObjectEdit(source, None, now) for source, now in new[len(old) :]]
        for source, was in old[len(new) :]:
            if after[identity] and identity.name:
                # One of several definitions is gone, and the object stays.
                changed.append(ObjectEdit(source, was, after[identity][-1][1]))
            else:
                deleted.append(ObjectEdit(source, was, None))
    renamed = list(_renames(deleted, added))
    taken = {id(value) for pair in renamed for value in (pair.old, pair.new)}
    return [*changed, *renamed, *(pair for pair in (*added, *deleted) if id(pair.latest) not in taken)]


def _by_identity(files: Mapping[str, Sequence[Object]]) -> dict[Identity, list[tuple[str, Object]]]:
    found = defaultdict(list)
    for source, objects in files.items():
        for each in objects:
            found[Identity.of(each)].append((source, each))
    return found


def _renames(deleted: Sequence[ObjectEdit], added: Sequence[ObjectEdit]) -> Iterator[ObjectEdit]:
    """Yield the deleted and added workloads that run the same program, the most similar ones together."""
    gone, come = _by_program(deleted), _by_program(added)
    for program, old in gone.items():
        new = come[program]
        # If workloads are split or merged, nothing says where their load goes.
        if len(old) != len(new) or len(old) * len(new) > _MOST_ALIKE:
            continue
        for was in old:
            distances = [len(changed_leaves(was.old, each.new)) for each in new]
            yield new.pop(distances.index(min(distances)))._replace(old=was.old)


def _by_program(pairs: Sequence[ObjectEdit]) -> dict[object, list[ObjectEdit]]:
    found: dict[object, list[ObjectEdit]] = defaultdict(list)
    for pair in pairs:
        identity, template = Identity.of(pair.latest), template_in(pair.latest)
        if identity.kind in _RENAMED and identity.name and template:
            commands = [(each.get("command"), each.get("args")) for each in entries(at(template, "spec"), "containers")]
            found[identity._replace(name=""), image_names(template), str(commands)].append(pair)
    return found
