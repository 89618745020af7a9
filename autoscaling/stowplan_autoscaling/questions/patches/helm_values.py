"""Match the blocks of requests and limits in Helm values with the containers that they size.

The chart is not at hand, so the match goes by amounts. `plan --base` and `--merge-into` both use it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from stowplan_autoscaling.cosim.loading.admission.applying import amounts_of
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.key_words import words_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_scheduler.quantity import QuantityError

from .helm_releases import ContainerRecord

Amounts = dict[tuple[str, str], int]
"""Quantities by their section and resource, such as ("requests", "cpu")."""


class Block(NamedTuple):
    """A mapping with requests or limits. It is not enabled if it lies under `enabled: false`."""

    path: tuple[str | int, ...]
    amounts: Amounts
    is_enabled: bool

    @property
    def keys(self) -> tuple[str, ...]:
        """The path without the indexes of lists."""
        return tuple(step for step in self.path if isinstance(step, str))


class Match(NamedTuple):
    """A block, the container that it sizes, and the init containers that have the same amounts."""

    block: Block
    workload: Key
    container: str
    followers: tuple[str, ...]


class ValuesMatcher:
    """The `matches` of one release by workload and container. `doubts` says why each other container has none."""

    def __init__(self, blocks: Sequence[Block], workloads: Mapping[Key, Mapping[str, ContainerRecord]]) -> None:
        self.matches: dict[tuple[Key, str], Match] = {}
        self.doubts: dict[tuple[Key, str], str] = {}
        self._workloads = workloads
        self._options: dict[tuple[Key, str], list[Block]] = {}
        enabled = [block for block in blocks if block.is_enabled]
        followers: dict[tuple[Key, str], tuple[str, ...]] = {}
        for workload, containers in workloads.items():
            options = {name: _blocks_for(container, enabled) for name, container in containers.items()}
            for name, container in containers.items():
                alike = [other for other in containers if other != name and options[other] == options[name]]
                if not options[name] and _blocks_for(container, blocks):
                    self.doubts[workload, name] = "The only block that equals its resources is not enabled"
                elif not options[name]:
                    self.doubts[workload, name] = "No block of its values equals the resources in the cluster"
                elif container.is_init and not all(containers[other].is_init for other in alike):
                    # Many charts and operators size their init containers like the main one.
                    self.doubts[workload, name] = "It has the resources of the pod's main container"
                else:
                    self._options[workload, name] = options[name]
                    followers[workload, name] = tuple(other for other in alike if containers[other].is_init)
        chosen = {place: self._choose(place[0], own) for place, own in self._options.items()}
        for place, block in chosen.items():
            rivals = [other for other, own in self._options.items() if other != place and block in own]
            if block is None:
                self.doubts[place] = "Several blocks of its values equal the container's resources"
            elif len(rivals) >= len(self._options[place]) or any(chosen[other] == block for other in rivals):
                self.doubts[place] = "Another container of the release has the same resources"
            else:
                self.matches[place] = Match(block, *place, followers[place])

    def _choose(self, workload: Key, blocks: Sequence[Block]) -> Block | None:
        """Return the only block, or the only one whose own keys are in the workload's name, as in loki-write."""
        if len(blocks) == 1:
            return blocks[0]
        shared = set(blocks[0].keys).intersection(*(block.keys for block in blocks))

        def is_named(block: Block, name: str) -> bool:
            own = set(block.keys) - shared
            return bool(own) and all(is_in_name(key, name) for key in own)

        named = [block for block in blocks if is_named(block, workload.name)]
        if len(named) != 1:
            return None
        # In a release named mail-worker, the key `worker` says nothing against the top-level `resources`.
        has_top_level = any(shared.issuperset(block.keys) for block in blocks)
        if has_top_level and all(is_named(named[0], other.name) for other in self._workloads):
            return None
        return named[0]


def is_in_name(key: str, name: str) -> bool:
    """Return whether a name has the words of a key, as argocd-repo-server has those of repoServer."""
    spellings = "-".join(words_of(key).split()), key.lower()
    return any(f"-{spelling}-" in f"-{name}-" for spelling in spellings)


def blocks_in(value: Any, path: tuple[str | int, ...] = (), *, is_enabled: bool = True) -> Iterator[Block]:
    """Yield the blocks at any depth of a value, which has this `path` in its object."""
    is_enabled = is_enabled and at(value).get("enabled") not in (False, "false")
    if amounts := amounts_in(value):
        yield Block(path, amounts, is_enabled)
    if isinstance(value, dict | list):
        for step, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from blocks_in(inner, (*path, step), is_enabled=is_enabled)


def amounts_in(resources: Any) -> Amounts:
    """Return the requests and limits in a mapping, or none if one is no quantity."""
    try:
        parts = amounts_of(resources)
    except (QuantityError, TypeError):
        return {}
    return {(part, name): amount for part, amounts in parts.items() for name, amount in amounts.items()}


def _blocks_for(container: ContainerRecord, blocks: Sequence[Block]) -> list[Block]:
    """Return the blocks that equal a container's resources, or else those that a chart's defaults may complete."""
    amounts = amounts_in(container.resources)
    equal = [block for block in blocks if block.amounts == amounts]
    return equal or [block for block in blocks if block.amounts.items() <= amounts.items()]
