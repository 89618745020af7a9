"""Find the fields in which two versions of an object differ."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

Object = dict[str, Any]

HIDDEN: Final = "(hidden)"

_PLAIN_KEY: Final = re.compile(r"[\w ./*-]{1,120}")
_TOKEN: Final = re.compile(r"(?=(?:[A-Za-z]*[0-9]){3})[A-Za-z0-9]{20}|[0-9a-f]{8}(-[0-9a-f]{4}){3}")


class Leaf(NamedTuple):
    """A changed field. `keys` is its path without list items, and `shown` has their names or indexes too.

    `shared` is the number of leading keys that both versions have. `lists` has the numbers of the keys that hold lists.
    """

    keys: tuple[str, ...]
    shown: str
    old: Any
    new: Any
    shared: int = 0
    lists: tuple[int, ...] = ()
    holders: tuple[Object, ...] = ()
    """The versions of the mapping that has the field."""
    parent: Leaf | None = None
    """That mapping, with its own old and new value."""
    subtree: str = ""
    """The shown path of the largest part around the field that only one version has."""

    @property
    def path(self) -> str:
        """Return the path as the rules of `loading.fields` have it."""
        return ".".join(self.keys)

    @property
    def is_replaced(self) -> bool:
        """Return whether the field has a value in both versions."""
        return self.old is not None and self.new is not None


def changed_leaves(old: Object | None, new: Object | None, *, ignores_order: bool = False) -> list[Leaf]:
    """Return the changed fields. A list of plain values is one field.

    Items are matched by name. Items that changed places are matched by index; with `ignores_order`, only init
    containers are.
    """
    return list(_below(Leaf((), "", old, new), ignores_order=ignores_order))


def _below(at: Leaf, *, ignores_order: bool) -> Iterator[Leaf]:
    if at.old == at.new:
        return
    shared = len(at.keys) if at.is_replaced else at.shared
    subtree = "" if at.is_replaced else at.subtree or at.shown
    given = [each for each in (at.old, at.new) if each is not None]
    if any(given) and all(isinstance(each, dict) for each in given):
        old, new = at.old or {}, at.new or {}
        for key in old | new:
            shown = f"{at.shown}.{_printable(str(key))}".removeprefix(".")
            keys = (*at.keys, str(key))
            inner = Leaf(keys, shown, old.get(key), new.get(key), shared, at.lists, tuple(given), at, subtree)
            if inner.old is None and inner.new is None and (key in old) != (key in new):
                # In Helm values, a null removes the chart's default.
                yield inner
            yield from _below(inner, ignores_order=ignores_order)
    elif any(given) and all(_is_list_of_mappings(each) for each in given):
        field = "key" if at.keys[-1] == "requirements" else "name"
        old, new = by_name(at.old or [], field), by_name(at.new or [], field)
        is_ordered = not ignores_order or at.keys[-1] == "initContainers"
        if old is None or new is None or (is_ordered and _is_reordered(old, new)):
            old, new = ({str(index): item for index, item in enumerate(each or [])} for each in (at.old, at.new))
        last = len(at.keys) - 1
        for name in old | new:
            shown = f"{at.shown}[{_printable(name)}]"
            item = Leaf(
                at.keys, shown, old.get(name), new.get(name), min(shared, last), (*at.lists, last), subtree=subtree
            )
            yield from _below(item, ignores_order=ignores_order)
    else:
        yield at._replace(shared=shared)


def by_name(value: Any, field: str = "name") -> dict[str, Object] | None:
    """Return the items of a list by their names, or None unless each has a name of its own."""
    if not _is_list_of_mappings(value) or not all(isinstance(item.get(field), str) for item in value):
        return None
    found = {each[field]: each for each in value}
    return found if len(found) == len(value) else None


def _is_reordered(old: Object, new: Object) -> bool:
    """Return whether items changed places. Order decides among init containers, and among sources of values."""
    return [name for name in old if name in new] != [name for name in new if name in old]


def _is_list_of_mappings(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(each, dict) for each in value)


def _printable(key: str) -> str:
    """Hide a key that is no plain name, such as an API key or a URL with a password."""
    return key if _PLAIN_KEY.fullmatch(key) and not _TOKEN.search(key) else HIDDEN
