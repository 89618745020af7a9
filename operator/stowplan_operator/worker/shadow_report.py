"""What a worker reports about a shadow profile: counters, and an example of each kind of exception."""

from __future__ import annotations

import msgspec


class ShadowReport(msgspec.Struct, rename="camel"):
    """What one shadow has counted since it began. Sums belong to the `placed` decisions.

    `placed`: pods for which both chose a node. Fullness is in permille per decision, so 1000 x placed is the most.
    """

    decided: int = 0
    """Pods that the other scheduler bound and the shadow decided about."""
    placed: int = 0
    agreed: int = 0
    """The same node."""
    tied: int = 0
    """Another node. The shadow ranks the real one best too, and no node that the default profile does not."""
    would_not_fit: int = 0
    """The shadow would have left the pod pending."""
    would_fit: int = 0
    """Pods that the other scheduler called unschedulable and the shadow would have placed at that moment."""
    failed: int = 0
    """No decision: a plugin failed, the pod needs an extender, or the real node is not known."""
    missed: int = 0
    """Pods that were bound when they were first seen."""
    fullness: int = 0
    real_fullness: int = 0
    opened: int = 0
    """Decisions for a node that ran nothing but daemons."""
    real_opened: int = 0
    together: int = 0
    """Pods of the same controller on the chosen nodes."""
    real_together: int = 0
    unsupported: int = 0
    """No decision: the pod has resource claims that this worker cannot evaluate."""
    forbidden: int = 0
    """Placed on a node that the default profile's filters refuse."""
    excluded: int = 0
    """Placed, but the shadow's filters refuse the real node."""
    unexplained: int = 0
    """Not `placed`: the default profile differs from the real scheduler in the same way."""
    contrary: int = 0
    """Those of `unexplained` for which the default profile prefers most nodes to the real one."""

    @property
    def different(self) -> int:
        """Decisions for another node, which the shadow prefers."""
        return self.placed - self.agreed - self.tied


class Example(msgspec.Struct, frozen=True):
    """A workload, as namespace/name, and why one of its pods was an exception. `node` is the one that was refused."""

    workload: str
    cause: str
    node: str = ""


class ShadowNotes(msgspec.Struct):
    """When a shadow began to count, in nanoseconds, and the latest example by the JSON name of its counter."""

    since: int
    examples: dict[str, Example] = {}
