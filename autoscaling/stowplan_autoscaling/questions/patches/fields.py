"""Split an edit into its fields, so that it can be combined with another or found again in a later cluster."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import Annotated, Any, Final

import msgspec

from stowplan_autoscaling.cosim.edits.edit import Identity, Object, ObjectEdit
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.list_items import label_of

Step = str | int | dict[str, str]
"""A key, an index, or the field that identifies an item of a list, such as {"name": "web"}."""

_SHARED_MAPS: Final = ("metadata", "annotations", "labels", "resources", "requests", "limits")
"""The entries of these are independent, so each is a field even where the whole mapping is added or removed."""
UNDONE_BY_KEY: Final = (
    *_SHARED_MAPS, "nodeSelector", "behavior", "scaleUp", "scaleDown", "advanced", "horizontalPodAutoscalerConfig",
)  # fmt: skip
"""An undo removes only its own keys of these mappings. Where they are left empty, they set nothing."""


class FieldEdit(msgspec.Struct, frozen=True):
    """A changed value, or an added or removed subtree. None means that the field is not set."""

    path: Annotated[tuple[Step, ...], msgspec.Meta(min_length=1, max_length=64)]
    old: Any
    new: Any

    @property
    def keys(self) -> tuple[str, ...]:
        """Return the path without the items of lists."""
        return tuple(step for step in self.path if isinstance(step, str))

    @property
    def name(self) -> str:
        """Return a short path, such as containers[web].resources.requests.cpu."""
        text = ""
        for step in self.path:
            if isinstance(step, str):
                text += f".{step}"
            else:
                text += f"[{step if isinstance(step, int) else ''.join(step.values())}]"
        return text.rpartition(".spec.")[2].removeprefix(".")


def shown_field(value: Any) -> str:
    """Return the value of a field on one line."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}: {shown_field(inner)}" for key, inner in value.items()) + "}"
    if isinstance(value, list):
        return f"[{', '.join(map(shown_field, value))}]"
    return "unset" if value is None else str(value)


def fields_of(
    old: Any, new: Any, path: tuple[Step, ...] = (), shared: Collection[str] = _SHARED_MAPS
) -> Iterator[FieldEdit]:
    """Yield the fields in which two versions of an object differ. Each entry of a `shared` mapping is one."""
    if old == new:
        return
    given = [side for side in (old, new) if side is not None]
    is_shared = bool(path) and isinstance(path[-1], str) and path[-1] in shared
    if all(isinstance(side, dict) for side in given) and (len(given) == 2 or is_shared):
        for key in at(old) | at(new):
            yield from fields_of(at(old).get(key), at(new).get(key), (*path, key), shared)
    elif (before := _by_label(old)) is not None and (after := _by_label(new)) is not None:
        for label in before | after:
            yield from fields_of(before.get(label), after.get(label), (*path, dict([label])), shared)
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new) and all(map(at, old + new)):
        for index, (was, now) in enumerate(zip(old, new, strict=True)):
            yield from fields_of(was, now, (*path, index), shared)
    else:
        yield FieldEdit(path, old, new)


def _by_label(items: Any) -> dict[tuple[str, str], Object] | None:
    """Return the items of a list by their labels, or None unless each has its own. A missing list is empty."""
    if items is None:
        return {}
    if not isinstance(items, list):
        return None
    found = {label: item for item in items for label in label_of(item).items()}
    return found if len(found) == len(items) else None


def value_at(value: Any, path: tuple[Step, ...]) -> Any:
    """Return the value of a field, or None if it is not set."""
    for step in path:
        if isinstance(step, str):
            value = at(value).get(step)
        else:
            items = value if isinstance(value, list) else []
            index = _index(items, step)
            value = items[index] if index < len(items) else None
    return value


def with_field(value: Any, path: tuple[Step, ...], new: Any) -> Any:
    """Return a copy in which a field is set, or removed for None. Raises LookupError if its list item is gone."""
    if not path:
        return new
    step, rest = path[0], path[1:]
    if isinstance(step, str):
        inner = with_field(at(value).get(step), rest, new)
        mapping = {**at(value), step: inner}
        if inner is None or (inner == {} and step in _SHARED_MAPS):
            del mapping[step]
        return mapping
    items = list(value) if isinstance(value, list) else []
    index = _index(items, step)
    inner = with_field(items[index], rest, new) if rest else new
    items[index : index + 1] = [] if inner is None else [inner]
    return items or None


def _index(items: list[Any], step: int | dict[str, str]) -> int:
    if isinstance(step, int):
        return step
    return next((index for index, item in enumerate(items) if label_of(item) == step), len(items))


def combined(edits: Iterable[ObjectEdit]) -> list[ObjectEdit]:
    """Merge edits that start from the same objects into one for each.

    Where two set the same count, such as the replicas that two drills need, the higher wins. Otherwise the later does.
    """
    result: dict[Identity, ObjectEdit] = {}
    for edit in edits:
        identity = Identity.of(edit.latest)
        earlier = result.setdefault(identity, edit)
        if earlier is edit:
            continue
        new = earlier.new
        for field in fields_of(edit.old, edit.new):
            present, wanted = value_at(new, field.path), field.new
            if present != field.old and isinstance(present, int) and isinstance(wanted, int):
                wanted = max(present, wanted)
            new = with_field(new, field.path, wanted)
        sources = dict.fromkeys([*earlier.source.splitlines(), *edit.source.splitlines()])
        result[identity] = ObjectEdit("\n".join(sources), earlier.old, new)
    return list(result.values())
