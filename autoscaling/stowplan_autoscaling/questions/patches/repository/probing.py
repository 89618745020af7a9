"""Ask the renderer which fields a place sets, by writing a unique marker into each place and seeing where it arrives.

So no rule of Kustomize or of a chart is repeated here: not the order of patches, their targets, or YAML's aliases.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, Generic, Protocol, TypeVar

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.patches.fields import value_at

from .places import WORD, Field
from .rendering import Drafts
from .values import FieldPath, Rendered

P = TypeVar("P", bound=Hashable)
"""The type of a place."""
Render = Callable[[Drafts], list[Object]]

_WORDS: Final = re.compile(f"{WORD}[0-9]+")


class Writer(Protocol[P]):
    """Something that has places for values. A probe may render `most_renderings` times."""

    most_renderings: int

    def markers(self, places: Mapping[P, Field]) -> dict[P, Any]:
        """Return a unique value for each place, which is a candidate for that field."""

    def drafts(self, values: Mapping[P, Any]) -> dict[Path, bytes]:
        """Return the files that differ once these values are in their places. Raises InputError."""


class Probe(Generic[P]):
    """A rendering with a marker in each candidate place of some fields."""

    def __init__(
        self, render: Render, writer: Writer[P], fields: Sequence[Field], candidates: Callable[[Field], list[P]]
    ) -> None:
        """Render once. If that fails, try each half of the markers, as often as the writer allows."""
        self.fields = set(fields)
        self.sources: dict[Field, P] = {}
        """The place that decides the value of each field, if one of the candidates does."""
        self.followers: dict[Field, list[FieldPath]] = {}
        """Those followers of each field that its source sets too."""
        self._uses: Counter[P] = Counter()
        markers = writer.markers({place: field for field in fields for place in candidates(field)})
        pending = [list(markers)] if markers else []
        for _ in range(writer.most_renderings):
            if not pending:
                break
            places = pending.pop(0)
            try:
                rendered = Rendered(render(writer.drafts({place: markers[place] for place in places})))
            except InputError:
                if middle := len(places) // 2:
                    pending += [places[:middle], places[middle:]]
            else:
                self._read(rendered, fields, {str(markers[place]): place for place in places})

    def _read(self, rendered: Rendered, fields: Sequence[Field], by_marker: Mapping[str, P]) -> None:
        # Two containers of a pod can have the same follower, which counts once.
        allowed: dict[tuple[int, str], P] = {}
        for field in fields:
            for value in rendered.named(field.key):
                if (marker := str(value_at(value, field.path))) in by_marker:
                    self.sources[field] = by_marker[marker]
                    self.followers[field] = [path for path in field.followers if str(value_at(value, path)) == marker]
                    allowed |= {(id(value), str(path)): by_marker[marker] for path in self.followers[field]}
        self._uses.subtract(allowed.values())
        self._uses.update(by_marker[text] for text in texts_in(list(rendered.objects)) if text in by_marker)

    def exclusive(self, wanted: Mapping[Field, Any]) -> dict[Field, P]:
        """Return the sources that set nothing but `wanted` fields, all of which are to get the same value."""
        values: dict[P, list[Any]] = defaultdict(list)
        for field, value in wanted.items():
            if field in self.sources:
                values[self.sources[field]].append(value)
        usable = {place for place, own in values.items() if own == own[:1] * self._uses[place]}
        return {field: self.sources[field] for field in wanted if self.sources.get(field) in usable}


def texts_in(value: Any) -> Iterator[str]:
    """Yield each single value as text. Of a text that holds marker words, yield those."""
    if isinstance(value, dict | list):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from texts_in(inner)
    else:
        yield from _WORDS.findall(str(value)) or [str(value)]
