"""Ask the renderer which fields a place sets, by writing a unique word into each place and seeing where it arrives.

So no rule of Kustomize is repeated here: not the order of patches, their targets, replacements, or YAML's aliases.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from stowplan_autoscaling.edits.fields import value_at
from stowplan_autoscaling.inputs.errors import InputError

from .places import Field, Place, Places
from .rendering import Renderer
from .values import Rendered

_WORD: Final = "stowplan-probe-"


class Probe:
    """One rendering with a word in each candidate place of some fields."""

    def __init__(
        self, renderer: Renderer, places: Places, fields: Sequence[Field], candidates: Callable[[Field], list[Place]]
    ) -> None:
        """Render once. If that fails, no place is known to set anything."""
        self.fields = set(fields)
        found = dict.fromkeys(place for field in fields for place in candidates(field))
        words = {place: f"{_WORD}{number}" for number, place in enumerate(found)}
        try:
            rendered = Rendered(renderer.render(places.drafts(words)) if words else [])
        except InputError:
            rendered = Rendered([])
        by_word = {word: place for place, word in words.items()}
        self.sources: dict[Field, Place] = {}
        """The place that decides the value of each field, if one of the candidates does."""
        for field in fields:
            for value in rendered.named(field.key):
                if (word := str(value_at(value, field.path))) in by_word:
                    self.sources[field] = by_word[word]
        self._uses = Counter(by_word.get(word) for word in _words(list(rendered.objects)))

    def exclusive(self, wanted: Mapping[Field, Any]) -> dict[Field, Place]:
        """Return the sources that set nothing but `wanted` fields, all of which are to get the same value."""
        values: dict[Place, list[Any]] = defaultdict(list)
        for field, value in wanted.items():
            if field in self.sources:
                values[self.sources[field]].append(value)
        usable = {place for place, own in values.items() if own == own[:1] * self._uses[place]}
        return {field: self.sources[field] for field in wanted if self.sources.get(field) in usable}


def _words(value: Any) -> Iterator[str]:
    if isinstance(value, dict | list):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from _words(inner)
    elif isinstance(value, str):
        yield from re.findall(f"{_WORD}[0-9]+", value)
