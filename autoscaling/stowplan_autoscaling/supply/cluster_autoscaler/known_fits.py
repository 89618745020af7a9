"""Where pods were found to fit, for as long as the filters would say so again.

Every loop puts the pods of all unneeded nodes, and those that wait, where the loop before has put them: thousands of
questions to the core, each about one node. For most pods the answer has two halves, which the core's plan keeps apart:
rules that read the node object, and rules that read its amounts. No rule is written here; only answers are kept.

Rules that look at the whole cluster must all have skipped the pod. Of the in-tree plugins, which are all that the
autoscaler runs, one takes such a pod up again only after a change of the stores, or of a node that has a pod with
required anti-affinity.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from stowplan_scheduler.cache.node_info import Amounts, NodeInfo
    from stowplan_scheduler.framework.cluster import Stores
    from stowplan_scheduler.framework.memo import NodeMask, RowBundle
    from stowplan_scheduler.framework.plan import Plan
    from stowplan_scheduler.framework.pod_info import PodInfo, PodShape
    from stowplan_scheduler.framework.search import Search
    from stowplan_scheduler.objects import Node

MOST_ANSWERS: Final = 50_000
"""Some 20 MB; beyond that all is forgotten."""
MOST_SHAPES: Final = 2_000
"""Their plans stay alive here whatever the core's memo drops: at most 22 bytes per shape and node."""


class KnownFits:
    """Answers of one profile about one cluster."""

    def __init__(self, stores: Stores) -> None:
        self._stores = stores
        self._version = stores.version
        self._plans: dict[PodShape, Plan] = {}
        """Of the shapes for which nothing counts but the node and its amounts."""
        self._nodes: dict[NodeMask, dict[str, Node | None]] = {}
        self._amounts: dict[RowBundle, set[Amounts]] = {}
        self._answers = 0

    def fits(self, pod: PodInfo, info: NodeInfo) -> bool:
        """Whether the pod is known to pass all filters on the node; False says nothing."""
        plan = self._plans.get(pod.shape)
        return (
            plan is not None
            and self._version == self._stores.version
            and self._nodes[plan.mask].get(info.name) is info.node
            and info.amounts in self._amounts[plan.bundle]
        )

    def passed(self, search: Search, info: NodeInfo) -> None:
        """The pod of the search has passed all filters on the node as it is now."""
        plan = search.plan
        if not plan.simple or search.state.filters or not plan.bundle.is_by_amounts:
            return
        if self._answers >= MOST_ANSWERS or max(len(self._plans), len(self._nodes), len(self._amounts)) >= MOST_SHAPES:
            self.forget()
        if self._version != self._stores.version:
            self._version = self._stores.version
            self._plans.clear()
        self._plans[search.pod.shape] = plan
        self._nodes.setdefault(plan.mask, {})[info.name] = info.node
        self._amounts.setdefault(plan.bundle, set()).add(info.amounts)
        self._answers += 1

    def node_changed(self, info: NodeInfo) -> None:
        """A node has come to be like this."""
        if info.pods_with_required_anti_affinity:
            self._plans.clear()

    def forget(self) -> None:
        """Nothing is known."""
        self._plans, self._nodes, self._amounts, self._answers = {}, {}, {}, 0
