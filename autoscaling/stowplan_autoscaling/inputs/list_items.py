"""Decide which items of two versions of a list are the same, for a diff. A merge goes by `patches.merge_keys`."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final

_LABELS: Final = ("name", "type", "topologyKey", "key")
"""Stored edits name an item by the first of these that it has, so they cannot change."""
_METRIC_SOURCES: Final = ("resource", "containerResource", "pods", "object", "external")


def label_of(item: Any) -> dict[str, str]:
    """Return the field that identifies an item of a list, if it has one."""
    fields = item if isinstance(item, dict) else {}
    return next(({key: fields[key]} for key in _LABELS if isinstance(fields.get(key), str)), {})


def _identity(item: Any) -> list[object]:
    """Return an item's label. The metrics of an HPA share their types, so what they measure counts too."""
    fields = item if isinstance(item, dict) else {}
    sources = [fields[name] for name in _METRIC_SOURCES if isinstance(fields.get(name), dict)]
    return [label_of(item), *(source.get(part) for source in sources for part in ("name", "container", "metric"))]


def earlier_places(old: Sequence[Any], new: Sequence[Any], *, pairs_rest: bool = False) -> dict[int, int]:
    """Map the index of each item that both versions have to its index in the old one.

    Equal items are paired first, and then those with the same identity. `pairs_rest` takes the others for edits of
    each other, in their order.
    """
    views: list[Callable[[Any], object]] = [lambda item: item, _identity]
    if pairs_rest:
        views.append(lambda _: None)
    places: dict[int, int] = {}
    for view in views:
        paired = set(places.values())
        unpaired = {place: view(item) for place, item in enumerate(old) if place not in paired}
        for index, seen in enumerate(map(view, new)):
            matches = (place for place, earlier in unpaired.items() if earlier == seen)
            if index not in places and (place := next(matches, None)) is not None:
                places[index] = place
                del unpaired[place]
    return dict(sorted(places.items()))
