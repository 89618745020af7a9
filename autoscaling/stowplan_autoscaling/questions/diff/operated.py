"""Find the workloads and containers that a block or a count of an operator's resource is about, by their values."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from stowplan_autoscaling.cosim.edits.edit import Identity
from stowplan_autoscaling.inputs.leaves import Object
from stowplan_autoscaling.questions.patches.helm_releases import container_records
from stowplan_autoscaling.questions.patches.helm_values import Amounts, amounts_in

from .resource_parts import Part, is_part_of, parts_of


class Sized(NamedTuple):
    """A workload's container, followed by the init containers that were given its resources."""

    workload: Object
    names: list[str]


class Operated:
    """An operator's resource before the change, with the workloads that belong to it."""

    def __init__(self, resource: Object, workloads: Sequence[Object]) -> None:
        self.parts = parts_of(resource)
        self.workloads = workloads

    def part(self, mapping: Object) -> Part | None:
        """Return the part for this very mapping of the resource."""
        return next((part for part in self.parts if part.value is mapping), None)

    def sized_by(self, block: Part) -> list[Sized]:
        """Return the containers that a block sizes, or none if there is any doubt."""
        equal = [Sized(workload, containers_with(block.amounts, workload)) for workload in self.workloads]
        options = [option for option in equal if option.names] or self._completed(block)
        rivals = [part for part in self.parts if part is not block and part.amounts == block.amounts]
        found: list[Sized] = []
        programs: set[tuple[str, str]] = set()
        # Without a block of its own, an equal container may follow this one.
        of_rivals = {name for rival in rivals for name in rival.path_names} - block.path_names
        for workload, names in options:
            is_named = not block.path_names.isdisjoint(names)
            option = Sized(workload, [name for name in names if not (is_named and name in of_rivals)])
            records = container_records(option.workload)
            main = [name for name in option.names if not records[name].is_init]
            name = "-".join([Identity.of(option.workload).name, *main])
            leads = [_naming(block, rival, name) - _naming(rival, block, name) for rival in rivals]
            if not main or any(lead < 0 for lead in leads):
                continue
            if len(main) > 1 or 0 in leads:
                return []
            found.append(option)
            programs.add((main[0], records[main[0]].image))
        if len(programs) != 1:
            return []
        # The others may have equal amounts from the operator's default.
        return [option for option in found if _is_named(option.workload, block.path_names)] or found

    def _completed(self, block: Part) -> list[Sized]:
        """Return the containers that have a block's amounts and more, as from defaults, if one workload has such."""
        options = []
        for workload in self.workloads:
            explained = {name for part in self.parts for name in containers_with(part.amounts, workload)}
            names = [
                name
                for name, record in container_records(workload).items()
                if name not in explained and block.amounts.items() <= amounts_in(record.resources).items()
            ]
            if names:
                options.append(Sized(workload, names))
        return options if len(options) == 1 else []

    def counted_by(self, counter: Part) -> list[Object]:
        """Return the workloads to which the counts of a part are tied: by a block, as the spec's, or by their path."""
        blocks = [part for part in self.parts if part.amounts and part.counter is counter]
        sized = [option.workload for block in blocks for option in self.sized_by(block)]
        if sized:
            return [workload for workload in self.workloads if workload in sized]
        if counter.parent is None:
            others = {count for part in self.parts if part is not counter for count in part.counts.values()}
            return list(self.workloads) if others.isdisjoint(counter.counts.values()) else []
        # A name above another count says which pods that one counts.
        outer = counter.parent.counter
        names = counter.path_names - (outer.path_names if outer else set())
        named = [workload for workload in self.workloads if _is_named(workload, names)]
        return named or [workload for workload in self.workloads if names & container_records(workload).keys()]


def containers_with(amounts: Amounts, workload: Object) -> list[str]:
    """Return the containers whose resources equal a block. The API server takes a limit for a missing request."""
    if not amounts:
        return []
    admitted = {("requests", name): amount for (_, name), amount in amounts.items()} | amounts
    records = container_records(workload).items()
    return [name for name, record in records if amounts_in(record.resources) in (amounts, admitted)]


def _is_named(workload: Object, names: Iterable[str]) -> bool:
    return any(is_part_of(name, Identity.of(workload).name) for name in names)


def _naming(block: Part, rival: Part, name: str) -> int:
    """Return the length of the longest word that sets a block apart from a rival, and is in a name."""
    return max((len(word) for word in block.path_names - rival.path_names if is_part_of(word, name)), default=0)
