"""This module finds the nodes that could be removed if nothing blocked it, their blockers, and what those cost.

A blocker on a node that is needed anyway costs nothing and is no finding. So nodes are drained one by one in a copy of
the cluster, unblocked nodes first, and a blocker is charged only for nodes that could be removed in addition. A node
with several causes is charged to each in equal parts. The cost is the mean over all checks of a run.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import cause_has
from stowplan_autoscaling.cosim.results.kept_charges import KeptCharges, KeptNode
from stowplan_autoscaling.cosim.results.survey import NodeBlocker, NodeState
from stowplan_autoscaling.supply.pools import SPOT, node_of

from .blockers import WELL_USED, Blocker, Rules
from .soft_rules import hardened
from .what_if import WhatIf, empty_node, fullness

if TYPE_CHECKING:
    from stowplan_autoscaling.supply.machines import Machine
    from stowplan_autoscaling.supply.pools import Pool
    from stowplan_scheduler.cache.node_info import NodeInfo
    from stowplan_scheduler.framework.pod_info import PodInfo

    from .sizes import Sizes

HOURS_A_MONTH: Final = 730
_STUCK_DRAIN: Final = 10 * MINUTE
_MOST_FAILURES: Final = 5
"""Once this many nodes with the same causes could not be drained, fuller ones are not tried."""
_MOST_TYPES: Final = 3
"""This many cheaper instance types that are large enough are tried for a node."""
_MOST_REPLACED: Final = 50
_HALF_EMPTY: Final = 0.5
"""Refused replacements are examined for at most `_MOST_REPLACED` nodes, each with less than this share requested."""
_WORTH_MOVING: Final = 0.15
"""Weights are deliberate, so another pool is named only if it is cheaper by this share."""
_NEARLY_EMPTY: Final = 0.25
"""A required rule is deliberate, so it is a finding only if it keeps a node with less than this share requested."""
_ENOUGH_NODES: Final = 3
"""If its workload stays on this many other nodes, a required rule is a finding on half-empty nodes too."""
_WHEN_EMPTY: Final = "when-empty"
_HARD_RULES: Final = {
    "InterPodAffinity": "required-affinity",
    "PodTopologySpread": "required-spread",
    "NodePorts": "host-port",
}


def is_timer(cause: str) -> bool:
    """Return whether a cause keeps a node only for some time."""
    return cause_has("node-kept", cause, Trait.TIMER)


class Stay(NamedTuple):
    """The state of a node at one check, and what keeps it."""

    state: NodeState
    blockers: Sequence[NodeBlocker] = ()


class KeptNodes:
    """This class adds up the cost of blocked scale-downs over the checks of a run."""

    def __init__(self, sizes: Sizes) -> None:
        self._sizes = sizes
        self.charges = KeptCharges()
        self._passing: set[tuple[str, Blocker]] = set()
        """These blockers seemed transient at the last check. One that is still there at the next check counts."""

    def check(self, what_if: WhatIf, rules: Rules, machines: Mapping[str, Machine], now: int) -> dict[str, Stay]:
        """Charge each current blocker for the nodes that it keeps, and return why each managed node stays."""
        before, self._passing = self._passing, set()
        kept = []
        with what_if.trial():
            drains = DrainRound(what_if, rules, machines, self._sizes, now)
            for name, saving, blockers in drains.savings():
                self._passing.update((name, each) for each in blockers if each.is_passing)
                lasting = [each.stored for each in blockers if not each.is_passing or (name, each) in before]
                owners = set(map(what_if.owner, what_if.movable[name]))
                kept.append(KeptNode(name, saving * HOURS_A_MONTH, lasting, owners))
            drained = {name for name in machines if what_if.snapshot.get(name) is None}
        self.charges.add(kept)
        stays = {name: Stay("leaving" if machine.is_leaving else "needed") for name, machine in machines.items()}
        stays |= {name: Stay("needed", [each.stored for each in found]) for name, found in drains.obstacles.items()}
        for node in kept:
            if node.name in drained or node.blockers:
                stays[node.name] = Stay("spare" if node.name in drained else "replaceable", node.blockers)
        return stays


class DrainRound:
    """A round is one check. It leaves the copy of the cluster changed."""

    def __init__(
        self,
        what_if: WhatIf,
        rules: Rules,
        machines: Mapping[str, Machine],
        sizes: Sizes,
        now: int,
        most_failures: int = _MOST_FAILURES,
    ) -> None:
        self._most_failures = most_failures
        self._what_if = what_if
        self._snapshot = what_if.snapshot
        self._rules = rules
        self._sizes = sizes
        self._now = now
        self._machines = {name: machines[name] for name in what_if.nodes if name in machines}
        self._left = Counter(machine.pool.name for machine in self._machines.values())
        infos = [what_if.info(name) for name in what_if.nodes]
        self._free_cpu = sum(info.allocatable.milli_cpu - info.requested.milli_cpu for info in infos)
        self._free_memory = sum(info.allocatable.memory - info.requested.memory for info in infos)
        self._fullness = {info.name: fullness(info) for info in infos}
        self._hosts: dict[str, set[str]] = defaultdict(set)
        for name, pods in what_if.movable.items():
            for pod in pods:
                self._hosts[what_if.owner(pod)].add(name)
        self.obstacles: dict[str, list[Blocker]] = {}
        """The rules that keep a node, and that are not worth a finding."""

    def sole_causes(self) -> list[str]:
        """Return each cause that is the only one to keep some node, timers aside."""
        blocked = map(self._rules.blockers, self._machines.values())
        kept = ({blocker.cause for blocker in blockers if not is_timer(blocker.cause)} for blockers in blocked)
        return sorted({cause for causes in kept if len(causes) == 1 for cause in causes if cause})

    def savings(self, lead: str = "") -> Iterator[tuple[str, float, list[Blocker]]]:
        """Yield each node that could be removed or be cheaper, with the hourly saving and the blockers.

        The nodes that only the cause `lead` keeps get the free room before those of other causes.
        """
        blocked = {name: self._blockers(machine) for name, machine in self._machines.items()}
        for name in [name for name, found in blocked.items() if WELL_USED in found]:
            del blocked[name]
            self.obstacles[name] = [Blocker("utilization-threshold", f"NodePool {self._machines[name].pool.name}")]
        failures: Counter[frozenset[str]] = Counter()
        staying = []
        for name in sorted(blocked, key=lambda name: self._turn(name, blocked[name], lead)):
            machine, blockers = self._machines[name], blocked[name]
            causes = frozenset(each.cause for each in blockers)
            rules = None
            if failures[causes] < self._most_failures and self._may_fit(name):
                rules = self._drain(name)
                failures[causes] += rules is None
            if rules is None:
                staying.append(name)
                continue
            self._left[machine.pool.name] -= 1
            if self._is_going(machine):
                continue
            if self._left[machine.pool.name] < (least := self._rules.minimum(machine)):
                rules.append(Blocker("pool-minimum", f"NodePool {machine.pool.name}", str(least)))
            yield name, machine.offer.price, list(dict.fromkeys([*blockers, *rules]))
        for name in filter(blocked.__getitem__, staying):
            saving, blockers = self._by_replacement(self._machines[name], blocked[name])
            if saving:
                yield name, saving, blockers
        free = [name for name in staying if not blocked[name]]
        half_empty = [name for name in free if self._fullness[name] < _HALF_EMPTY][:_MOST_REPLACED]
        for name in free:
            saving, blockers = self._in_lighter_pool(self._machines[name])
            if not blockers and name in half_empty:
                saving, blockers = self._rules.refused_replacement(self._machines[name])
            if blockers:
                yield name, saving, blockers

    def _is_going(self, machine: Machine) -> bool:
        """Return whether the node is being removed and its drain is not stuck."""
        return machine.is_leaving and (machine.disrupted is None or self._now - machine.disrupted < _STUCK_DRAIN)

    def _blockers(self, machine: Machine) -> list[Blocker]:
        """Return a node's blockers. A timer runs anyway, so it counts only if there is no other cause."""
        found = [] if self._is_going(machine) else list(dict.fromkeys(self._rules.blockers(machine)))
        return [each for each in found if not is_timer(each.cause)] or found

    def _turn(self, name: str, blockers: Sequence[Blocker], lead: str) -> tuple[object, ...]:
        """Return the drain order: leaving nodes, then those that only wait, then the rest by their number of causes."""
        causes = {each.cause for each in blockers if not each.is_passing and not is_timer(each.cause)}
        is_staying = not self._machines[name].is_leaving
        is_late = not causes <= {lead}, "utilization-threshold" in causes
        return is_staying, is_late, len(causes), not blockers, self._fullness[name], name

    def _may_fit(self, name: str) -> bool:
        """Return whether the other nodes together have enough CPU and memory for the node's pods."""
        cpu, memory = self._room_lost(name)
        return cpu <= self._free_cpu and memory <= self._free_memory

    def _room_lost(self, name: str) -> tuple[int, int]:
        """Return the millicores and bytes that the node offers to movable pods."""
        info = self._what_if.info(name)
        own = [pod.shape.node_requested for pod in info.pods if not self._what_if.is_movable(pod)]
        has = info.allocatable
        return has.milli_cpu - sum(each.milli_cpu for each in own), has.memory - sum(each.memory for each in own)

    # ---- draining ----------------------------------------------------------------------------

    def _drain(self, name: str) -> list[Blocker] | None:
        """Remove a node and return the scheduling rules that this breaks, or change nothing and return None.

        None means that its pods do not fit elsewhere. While it drains, the node stays as an empty domain of spread
        constraints, as it does in both autoscalers.
        """
        what_if, snapshot = self._what_if, self._snapshot
        pods = what_if.unbound([pod for pod in what_if.info(name).pods if what_if.is_movable(pod)])
        cpu, memory = self._room_lost(name)
        snapshot.fork()
        snapshot.rewrite(name, empty_node(what_if.nodes[name], cordoned=True))
        yielded: list[Blocker] = []
        for pod in pods:
            causes = self._move(pod, name)
            if causes is None:
                snapshot.revert()
                return None
            yielded += [self._blocker(cause, pod, name) for cause in causes]
        snapshot.remove(name)
        snapshot.commit()
        for pod in pods:
            self._hosts[what_if.owner(pod)].discard(name)
        self._free_cpu -= cpu
        self._free_memory -= memory
        return yielded

    def _move(self, pod: PodInfo, source: str) -> list[str] | None:
        """Move the pod to another node. Return the rules that this breaks, or None if there is no room."""
        broken = self._preferences_lost(pod, source) if self._rules.heeds_preferences else []
        if self._snapshot.schedule_anywhere(pod) is not None:
            return broken
        if self._fullness[source] >= _HALF_EMPTY:
            return None
        owner = self._what_if.owner(pod)
        limit = _HALF_EMPTY if len(self._hosts[owner] - {source}) >= _ENOUGH_NODES else _NEARLY_EMPTY
        if (crowded := self._out_of_slots(pod, source)) is not None:
            self._snapshot.add_pod(pod, crowded.name)
            return ["pod-limit"]
        for plugin, node in self._what_if.objections(pod).items():
            if plugin in _HARD_RULES and _has_room(self._what_if, pod, node):
                if self._fullness[source] >= limit:
                    self.obstacles[source] = [Blocker(_HARD_RULES[plugin], owner)]
                    return None
                self._snapshot.add_pod(pod, node)
                return [_HARD_RULES[plugin]]
        return None

    def _blocker(self, cause: str, pod: PodInfo, source: str) -> Blocker:
        if cause != "pod-limit":
            return Blocker(cause, self._what_if.owner(pod))
        limit = self._what_if.info(source).allocatable.allowed_pod_number
        return Blocker(cause, f"NodePool {self._machines[source].pool.name}", str(limit))

    def _out_of_slots(self, pod: PodInfo, source: str) -> NodeInfo | None:
        """Return a node of the same pool that would take the pod but for its limit of pods."""
        for name, machine in self._machines.items():
            info = self._snapshot.get(name)
            if info is None or name == source or machine.pool.name != self._machines[source].pool.name:
                continue
            is_full = len(info.pods) >= info.allocatable.allowed_pod_number
            if is_full and self._snapshot.check(pod, name).reasons == ("Too many pods",):
                return info
        return None

    def _preferences_lost(self, pod: PodInfo, source: str) -> list[str]:
        """Return the preferences that only a new node like this one would meet, for which Karpenter keeps the node."""
        lost = []
        for cause, spec in hardened(pod.pod.spec):
            strict = self._what_if.interner.info(replace(pod.pod, spec=spec))
            with self._what_if.trial() as snapshot:
                if snapshot.schedule_anywhere(strict) is None:
                    snapshot.set_node(source, self._what_if.nodes[source])
                    if snapshot.check(strict, source).is_success:
                        lost.append(cause)
        return lost

    def _by_replacement(self, machine: Machine, blockers: list[Blocker]) -> tuple[float, list[Blocker]]:
        """Return what a cheaper node would save. Under WhenEmpty, that may be spot, or of a preferred pool."""
        options = [(self._cheaper(machine, machine.pool)[0], blockers)]
        if any(blocker.cause == _WHEN_EMPTY for blocker in blockers):
            pools = machine.pool, *self._rules.preferred(machine)
            for pool, capacity in product(pools, (machine.offer.capacity_type, SPOT)):
                where = f"{capacity} nodes of NodePool {pool.name}"
                told = [each._replace(detail=where) if each.cause == _WHEN_EMPTY else each for each in blockers]
                options.append((self._cheaper(machine, pool, capacity)[0], told))
        return max(options, key=lambda option: option[0])

    def _cheaper(self, machine: Machine, pool: Pool, capacity_type: str = "") -> tuple[float, str]:
        """Return the hourly saving and the name of a pool's cheapest instance type that holds the node's pods."""
        if not self._rules.may_replace(machine):
            return 0.0, ""
        what_if, name = self._what_if, machine.node
        info = what_if.info(name)
        for kind, offer in self._sizes.cheaper(machine, info.requested, pool, capacity_type)[:_MOST_TYPES]:
            pods = what_if.unbound(info.pods)
            with what_if.trial() as snapshot:
                snapshot.rewrite(name, empty_node(node_of(pool, kind, offer, name, ready=True)))
                if all(snapshot.schedule(pod, name).is_success for pod in pods):
                    return machine.offer.price - offer.price, kind.name
        return 0.0, ""

    def _in_lighter_pool(self, machine: Machine) -> tuple[float, list[Blocker]]:
        """Return what a node of a pool with a lower weight would save, if the node's own pool has none as cheap."""
        for pool in self._rules.outweighed(machine):
            saving, kind = self._cheaper(machine, pool)
            if saving and saving - self._cheaper(machine, machine.pool)[0] >= _WORTH_MOVING * machine.offer.price:
                return saving, [Blocker("pool-weight", f"NodePool {pool.name}", kind)]
        return 0.0, []


def _has_room(what_if: WhatIf, pod: PodInfo, node: str) -> bool:
    """Return whether the pod's requests fit. A port conflict does not tell, since ports are checked first."""
    info, wanted = what_if.info(node), pod.shape.fit
    has, used = info.allocatable, info.requested
    return used.milli_cpu + wanted.milli_cpu <= has.milli_cpu and used.memory + wanted.memory <= has.memory
