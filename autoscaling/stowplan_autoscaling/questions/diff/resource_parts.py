"""Read the spec of an operator's resource, which has no schema here, by its conventional names."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final

from stowplan_autoscaling.cosim.edits.edit import Identity
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.key_words import words_of
from stowplan_autoscaling.inputs.leaves import Object
from stowplan_autoscaling.questions.patches.helm_values import Amounts, amounts_in, is_in_name

_COUNT: Final = re.compile(r"(number of |num )?(replicas?|instances?|members?|shards?)( count)?|count")
_POSSIBLE_COUNT: Final = re.compile(r"(cluster )?size|(nodes?|servers?|brokers?|workers?)( count)?")
"""These may also count gigabytes or threads, so they need a block beside them, or to be at the top of the spec."""
_ITEM_NAMES: Final = ("name", "groupName", "component")


@dataclass(frozen=True, eq=False)
class Part:
    """A mapping in a resource's spec. `names` are its key, and the name that it has as an item of a list."""

    value: Object
    names: frozenset[str]
    parent: Part | None

    @cached_property
    def amounts(self) -> Amounts:
        """Return its requests and limits, if it is a block of those."""
        return amounts_in(self.value)

    @cached_property
    def counts(self) -> dict[str, int]:
        """Return the fields whose keys say that they count pods, or groups of pods."""
        if counts := _numbers(self.value, _COUNT):
            return counts
        has_block = any(map(amounts_in, self.value.values()))
        return self.possible_counts if has_block or self.parent is None else {}

    @property
    def possible_counts(self) -> dict[str, int]:
        """Return the fields that may count pods, if no other one does."""
        return _numbers(self.value, _POSSIBLE_COUNT)

    @property
    def path(self) -> list[Part]:
        """Return this part and those around it, from the inside out."""
        return [self, *self.parent.path] if self.parent else [self]

    @property
    def path_names(self) -> set[str]:
        """Return the names of this part and of those around it."""
        return {name for part in self.path for name in part.names}

    @property
    def counter(self) -> Part | None:
        """Return the nearest part of its path that has a count."""
        return next((part for part in self.path if part.counts), None)


def parts_of(resource: Object) -> list[Part]:
    """Return the mappings in a resource's spec, but none of a component that is switched off."""
    return list(_parts(at(resource, "spec"), [], None, Identity.of(resource).name))


def _parts(value: Any, names: list[str], parent: Part | None, resource_name: str) -> Iterator[Part]:
    if isinstance(value, list):
        for item in value:
            own = [text for key, text in at(item).items() if key in _ITEM_NAMES and isinstance(text, str)]
            yield from _parts(item, [*names, *own], parent, resource_name)
    elif isinstance(value, dict) and value.get("enabled") not in (False, "false"):
        # All workloads of the resource have the words of its name.
        part = Part(value, frozenset(name for name in names if not is_part_of(name, resource_name)), parent)
        yield part
        for key, inner in value.items():
            yield from _parts(inner, [str(key)], part, resource_name)


def _numbers(mapping: Object, pattern: re.Pattern[str]) -> dict[str, int]:
    """Return the whole numbers under such keys. A key with a dot, as in min.insync.replicas, is the program's own."""
    numbers = {str(key): number for key, value in mapping.items() if (number := count_in(value)) is not None}
    return {key: number for key, number in numbers.items() if "." not in key and pattern.fullmatch(words_of(key))}


def is_part_of(word: str, name: str) -> bool:
    """Return whether an object's name has a key or an item's name. Its digits count, as in pool-0 and pool-1."""
    return f"-{word.lower()}-" in f"-{name}-" if re.search(r"\d", word) else is_in_name(word, name)


def count_in(value: Any) -> int | None:
    """Return a number of replicas, which is a text among Helm parameters."""
    text = str(value)
    return int(text) if text.isdecimal() and len(text) < 10 else None
