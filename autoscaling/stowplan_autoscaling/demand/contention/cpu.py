"""Who gets how much CPU on a node: weights, quota, and what neighbours take away.

The kubelet makes a tree of control groups: below `kubepods` the Guaranteed pods, one group for all Burstable pods and
one for all BestEffort pods (pkg/kubelet/cm/qos_container_manager_linux.go). Each has a weight:

    shares = max(2, milli · 1024 / 1000)                  MilliCPUToShares, helpers_linux.go; at most 262144
    weight = 1 + (shares - 2) · 9999 / 262142             getCPUWeight, cgroup_manager_linux.go; integers, truncated

of the pod's request, of the sum of the requests for the Burstable group, and of 2 shares for BestEffort. The kernel
divides the CPU among those who want it in proportion to weight, first among the children of `kubepods`, then within
each group; no pod gets more than its demand, and no CPU is idle while demand is unmet: water-filling. A pod's limit
is a quota per 100 ms (MilliCPUToQuota, at least 1 ms of it, so at least 10 milli cores); what it wants beyond is
throttled, whether the node is busy or not.

The containers of a pod are taken together. All nodes are computed in one go; amounts are counted in whole nano cores,
so that a node's result does not depend on what happens on other nodes.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import Final

import numpy as np
from numpy.typing import NDArray

from stowplan_scheduler.cache.flags import all_true, any_true, true_at

from .qos import UNLIMITED, QosClass

Ints = NDArray[np.int64]
Floats = NDArray[np.float64]

MIN_SHARES: Final = 2
MAX_SHARES: Final = 262_144
SHARES_PER_CORE: Final = 1024
GROUP_WEIGHT: Final = 1
"""Of the group of BestEffort pods, and of each of them: that of MIN_SHARES."""
MIN_MILLI_LIMIT: Final = 10
"""A quota is at least 1 ms in 100 ms."""

_PERIOD: Final = 0.1
"""Seconds of a quota's period."""

NANO: Final = 10**9
"""Amounts are counted in whole parts of so many."""
_MOST_CORES: Final = 1e6
"""Cores of a demand without bound: more than any node has."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CpuShares:
    """What each pod gets; cores, in the order in which the pods were given."""

    granted: Floats
    """What it uses: at most what it wants and what its limit allows."""
    available: Floats
    """What it could use at least if it alone wanted more, within its limit. What a service is given to work with."""
    alone: Floats
    """What it would get if it were alone on the node."""
    throttled: Floats
    """What its limit refuses."""

    @property
    def throttled_share(self) -> Floats:
        """The part of what each pod wanted that its limit refused, 0 to 1."""
        return _ratio(self.throttled, self.alone + self.throttled)

    @property
    def lost_to_others(self) -> Floats:
        """Noisy neighbours: the part of what it would get alone that others took, 0 to 1."""
        return np.maximum(_ratio(self.alone - self.granted, self.alone), 0.0)


def throttled_periods(demand: Floats, limit: Ints, rate: Floats) -> Floats:
    """Share of the 100 ms periods in which a pod uses up its quota: it may be high where the average is far below.

    `demand` in cores, `limit` in milli cores (UNLIMITED: 0), `rate` requests per second. In a period of P seconds a
    Poisson number of requests of mean rate · P brings its work; the sum is taken as normal, with a standard deviation
    of demand · P / sqrt(rate · P). Without requests the demand is taken as steady.
    """
    quota = np.where(limit == UNLIMITED, np.inf, np.maximum(limit, MIN_MILLI_LIMIT) / 1000)
    deviation = np.zeros_like(demand)
    np.divide(demand, np.sqrt(rate * _PERIOD), out=deviation, where=rate > 0)
    distance = np.where(demand > quota, -np.inf, np.inf)
    np.divide(quota - demand, deviation, out=distance, where=deviation > 0)
    return _above(distance)


def _above(z: Floats) -> Floats:
    """The part of a standard normal distribution above z (Abramowitz and Stegun 26.2.17: to within 7.5e-8)."""
    t = 1 / (1 + 0.2316419 * np.abs(z))
    series = t * (0.319381530 + t * (-0.356563782 + t * (1.781477937 + t * (-1.821255978 + t * 1.330274429))))
    tail = np.exp(-z * z / 2) / np.sqrt(2 * np.pi) * series
    result: Floats = np.where(z >= 0, tail, 1 - tail)
    return result


def in_nano(cores: Floats) -> Floats:
    """Whole nano cores; a demand without bound is more than any node has."""
    found: Floats = np.rint(np.minimum(cores, _MOST_CORES) * NANO)
    return found


def cpu_shares(milli: Ints) -> Ints:
    """cpu.shares of requests in milli cores."""
    result: Ints = np.asarray(milli, dtype=np.int64) * SHARES_PER_CORE // 1000
    # Quicker than np.clip where there are few.
    return np.minimum(np.maximum(result, MIN_SHARES), MAX_SHARES)


def cpu_weight(shares: Ints) -> Ints:
    """cpu.weight of cpu.shares."""
    result: Ints = np.where(shares >= MAX_SHARES, 10_000, 1 + (shares - 2) * 9999 // 262_142)
    return result


def cpu_quota(limit: Ints) -> Ints:
    """Limits in milli cores (UNLIMITED: none) as nano cores."""
    found: Ints = np.where(limit == UNLIMITED, np.int64(_MOST_CORES * NANO), np.maximum(limit, MIN_MILLI_LIMIT) * 10**6)
    return found


def pod_weight(request: Ints, qos: Ints) -> Ints:
    """cpu.weight of pods, in their groups."""
    return cpu_weight(np.where(qos == QosClass.BEST_EFFORT, MIN_SHARES, cpu_shares(request)))


class Weights:
    """Weights of the groups and pods below `kubepods`, by node: what everybody gets when all want all."""

    __slots__ = ("by_class", "most", "requested")

    def __init__(self, nodes: int) -> None:
        """Of nodes without pods."""
        self.by_class: Ints = np.zeros((len(QosClass), nodes), np.int64)
        """By class and node: the sum of the weights of pods."""
        self.requested: Ints = np.zeros(nodes, np.int64)
        """Milli cores requested by Burstable pods together."""
        self.most: Ints = np.zeros(nodes, np.int64)
        """The greatest weight of a Burstable pod that has come since there was none."""

    def copy(self, nodes: int) -> Weights:
        """The same, with room for so many nodes."""
        made, more = Weights(0), nodes - len(self.most)
        for name in self.__slots__:
            column = getattr(self, name)
            wider = [(0, 0)] * (column.ndim - 1) + [(0, more)]
            setattr(made, name, np.pad(column, wider) if more else column.copy())
        return made

    def add(self, node: Ints, request: Ints, weight: Ints, qos: Ints) -> None:
        """Pods come, all that there will be."""
        np.add.at(self.by_class, (qos, node), weight)
        np.add.at(self.requested, node, np.where(qos == QosClass.BURSTABLE, request, 0))

    def move(self, sign: int, node: int, request: int, weight: int, qos: int) -> None:
        """One pod comes (1) or goes (-1)."""
        sums, most = self.by_class, self.most
        sums[qos, node] += sign * weight
        if qos == QosClass.BURSTABLE:
            self.requested[node] += sign * request
            if sign > 0:
                most[node] = max(most[node], weight)
            elif not sums[qos, node]:
                most[node] = 0

    def entitled(self, whole: Floats | Ints, node: Ints, weight: Ints, qos: Ints) -> Floats:
        """What each pod gets when everybody on its node wants all, of `whole` by node; something for other pods."""
        is_burstable, is_guaranteed = qos == QosClass.BURSTABLE, qos == QosClass.GUARANTEED
        group, sums = self.of_burstable(node), self.by_class[:, node]
        # A Guaranteed pod is in no group: it has all of its own weight.
        top = np.where(is_guaranteed, weight, np.where(is_burstable, group, GROUP_WEIGHT))
        within = np.where(is_guaranteed, weight, np.where(is_burstable, sums[1], sums[0]))
        return _entitled(whole[node], top, _together(sums, group), weight, within)

    def most_entitled(self, whole: Floats, nodes: Ints) -> Floats:
        """Of these nodes: no pod gets more than that when everybody wants all."""
        whole, group, sums = whole[nodes], self.of_burstable(nodes), self.by_class[:, nodes]
        together = _together(sums, group)
        best_effort, burstable, guaranteed = sums
        found = _entitled(whole, group, together, self.most[nodes], burstable)
        if best_effort.any():
            alone = _entitled(whole, GROUP_WEIGHT, together, GROUP_WEIGHT, best_effort)
            found = np.where(best_effort > 0, np.maximum(found, alone), found)
        return np.where(guaranteed > 0, whole, found)

    def of_burstable(self, nodes: Ints | slice) -> Ints:
        """cpu.weight of the group of Burstable pods."""
        return cpu_weight(cpu_shares(self.requested[nodes]))


def _together(sums: Ints, group: Ints) -> Ints:
    """By node: the weights of all groups that have pods, and of Guaranteed pods. `sums`: see `Weights.by_class`."""
    best_effort, burstable, guaranteed = sums
    together: Ints = group * (burstable > 0) + GROUP_WEIGHT * (best_effort > 0) + guaranteed
    return together


def _entitled(whole: Floats | Ints, top: Ints | int, together: Ints, weight: Ints | int, within: Ints) -> Floats:
    """A pod's part of its group's part. No sum of weights is 0 where there is a pod."""
    found: Floats = whole * (top / np.maximum(together, 1)) * (weight / np.maximum(within, 1))
    return found


def share_cpu(
    *,
    node: Ints,
    capacity: Floats,
    demand: Floats,
    request: Ints,
    limit: Ints,
    qos: Ints,
    system: Floats | None = None,
) -> CpuShares:
    """Divides the CPU of all nodes among their pods.

    Per pod: `node` (row of `capacity`, ascending or not), `demand` in cores (infinite: all it can get), `request` and
    `limit` in milli cores (UNLIMITED: none), `qos` (QosClass). Per node: `capacity` in cores and what the `system`
    (kubelet, daemons outside pods) uses of it. Pods may use all that the system leaves, also what is reserved for it.
    """
    tree = CpuTree(node=node, capacity=capacity, request=request, limit=limit, qos=qos, system=system)
    return tree.share(demand)


class CpuTree:
    """The control groups of all nodes as long as no pod comes or goes: for one demand after the other."""

    def __init__(
        self,
        *,
        node: Ints,
        capacity: Floats,
        request: Ints,
        limit: Ints,
        qos: Ints,
        system: Floats | None = None,
    ) -> None:
        """See `share_cpu`."""
        nodes = self._nodes = len(capacity)
        free = capacity if system is None else np.maximum(capacity - system, 0.0)
        whole = self._whole = np.rint(free * NANO).astype(np.int64)
        self.node, self._alone = node, whole[node]
        self.limits = not all_true(limit == UNLIMITED)
        """Whether a limit may refuse something to a pod."""
        self.quota = cpu_quota(limit)
        """By pod: its limit, in nano cores."""
        weight, self._qos = pod_weight(request, qos), qos
        self._weight, self._weights = weight, Weights(nodes)
        self._weights.add(node, request, weight, qos)
        self._child, self._children = _children(node, qos, nodes)
        is_guaranteed = qos == QosClass.GUARANTEED
        groups = np.full(nodes, GROUP_WEIGHT), self._weights.of_burstable(slice(None))
        self._top_weight = np.concatenate((*groups, weight[is_guaranteed]))
        first = np.arange(2 * nodes) % nodes if nodes else np.zeros(0, np.int64)
        self._top_node = np.concatenate((first, node[is_guaranteed]))

    @cached_property
    def entitled(self) -> Floats:
        """By pod: the nano cores that it gets when everybody on its node wants all."""
        return self._weights.entitled(self._whole, self.node, self._weight, self._qos)

    def share(self, demand: Floats) -> CpuShares:
        """Divides the CPU; `demand` in cores, by pod."""
        wanted = in_nano(demand)
        asked = np.minimum(wanted, self.quota)
        granted, idle = self.fill(asked)
        found = np.minimum(np.maximum(granted + idle[self.node], self.entitled), self.quota)
        refused = np.minimum(wanted, np.maximum(self._alone, asked)) - asked
        return CpuShares(
            granted=granted / NANO,
            available=found / NANO,
            alone=np.minimum(asked, self._alone) / NANO,
            throttled=refused / NANO if self.limits else np.zeros(len(asked)),
        )

    def fill(self, asked: Floats) -> tuple[Floats, Floats]:
        """What each pod gets that asks for so much within its limit, and what each node has left; in nano cores."""
        granted = asked
        used = np.bincount(self.node, weights=granted, minlength=self._nodes)
        if any_true(used > self._whole):
            granted = self._filled(asked.astype(np.int64))
            used = np.bincount(self.node, weights=granted, minlength=self._nodes)
        return granted, np.maximum(self._whole - used, 0.0)

    def _filled(self, asked: Ints) -> Floats:
        """What each gets where a node has less than its pods ask for."""
        child, weight = self._child, self._weight
        top_demand = _sums(asked, child, self._children)
        _, level = water_fill(self._top_node, self._whole, top_demand, self._top_weight)
        room = _granted(top_demand, self._top_weight, level[self._top_node])
        # What a group gets in whole nano cores; a group that gets all it wants hands it on without rounding.
        inside = np.where(room >= top_demand, top_demand, np.floor(room)).astype(np.int64)
        _, inner = water_fill(child, inside, asked, weight)
        return _granted(asked, weight, inner[child])


def _children(node: Ints, qos: Ints, nodes: int) -> tuple[Ints, int]:
    """The child of `kubepods` that each pod is in: BestEffort groups, Burstable groups, then Guaranteed pods."""
    guaranteed = qos == QosClass.GUARANTEED
    child = np.where(qos == QosClass.BURSTABLE, nodes + node, node)
    single = int(guaranteed.sum())
    child[guaranteed] = 2 * nodes + np.arange(single)
    return child.astype(np.int64), 2 * nodes + single


def water_fill(group: Ints, capacity: Ints, demand: Ints, weight: Ints) -> tuple[Floats, Floats]:
    """Per entry what it gets, and per group the level: everybody gets min(demand, weight · level).

    `group` is a row of `capacity`; `demand` and `capacity` in whole units, `weight` at least 1. The level is infinite
    where all demand is met, else the one at which the capacity is used up. Groups do not touch each other, bit by bit.
    """
    groups = len(capacity)
    level = np.full(groups, np.inf)
    short = true_at(_sums(demand, group, groups) > capacity)
    if not short.size:
        return demand.astype(np.float64), level
    renumbered = np.full(groups, -1, dtype=np.int64)
    renumbered[short] = np.arange(short.size)
    members = true_at(renumbered[group] >= 0)
    level[short] = _levels(renumbered[group[members]], capacity[short], demand[members], weight[members])
    return _granted(demand, weight, level[group]), level


def _levels(group: Ints, capacity: Ints, demand: Ints, weight: Ints) -> Floats:
    """The levels of groups that are all short of capacity; `group` counts from 0 without holes."""
    order = np.lexsort((demand / weight, group))
    g, d, w = group[order], demand[order], weight[order]
    starts = true_at(np.append(True, np.diff(g) > 0))
    # Before each entry, the demands below it are met in full and the weights from it on share the rest.
    met = np.cumsum(d) - d
    met -= met[starts][g]
    passed = np.cumsum(w) - w
    passed -= passed[starts][g]
    sharing = _sums(w, g, len(capacity))[g] - passed
    rest = capacity[g] - met
    # The first entry that its share of the rest does not satisfy sets the level. There is one: demand exceeds capacity.
    unmet = true_at(d / w > rest / sharing)
    first = unmet[np.append(True, np.diff(g[unmet]) > 0)]
    levels: Floats = np.zeros(len(capacity))
    levels[g[first]] = np.maximum(rest[first], 0) / sharing[first]
    return levels


def _granted(demand: Ints, weight: Ints, level: Floats) -> Floats:
    result: Floats = np.minimum(demand, weight * level)
    return result


def _sums(amounts: Ints, group: Ints, groups: int) -> Ints:
    result = np.zeros(groups, dtype=np.int64)
    np.add.at(result, group, amounts)
    return result


def _ratio(part: Floats, whole: Floats) -> Floats:
    result = np.zeros_like(part)
    np.divide(part, whole, out=result, where=whole > 0)
    return result
