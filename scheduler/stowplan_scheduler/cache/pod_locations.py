"""This module finds the nodes whose pods a new topology counter has to read, so that it need not read all pods."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from .node_info import JournalEntry, NodeInfo

Label = tuple[str, str]

_SLACK: Final = 1000


class PodLocations:
    """This index maps labels to the nodes that may hold a pod with that label, or with an affinity term for it.

    Pods that leave are not removed. Instead, the index is outdated once more pods have arrived than it began with.
    """

    def __init__(self, infos: Sequence[NodeInfo]) -> None:
        self.labelled: defaultdict[Label, set[NodeInfo]] = defaultdict(set)
        self.directed: defaultdict[Label | None, set[NodeInfo]] = defaultdict(set)
        """The key None stands for terms that name no label."""
        self.term_keys: frozenset[str] = frozenset()
        """The label keys that the affinity terms of the pods read."""
        self._room = _SLACK + 2 * sum(len(info.pods) for info in infos)
        for info in infos:
            self.note(info, [(pod, 1) for pod in info.pods])

    @property
    def is_outdated(self) -> bool:
        """Return whether the index should be dropped."""
        return self._room < 0

    def note(self, info: NodeInfo, pods: Iterable[JournalEntry]) -> None:
        """Add the pods that have arrived on a node."""
        for pod, sign in pods:
            if sign > 0:
                self._room -= 1
                for label in pod.shape.labels.items():
                    self.labelled[label].add(info)
                for named in pod.shape.directed:
                    self.directed[named].add(info)
                if not self.term_keys.issuperset(pod.shape.term_keys):
                    self.term_keys = self.term_keys.union(pod.shape.term_keys)
