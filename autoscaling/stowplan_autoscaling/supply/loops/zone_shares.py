"""Choose a zone for a new node among those of equal price.

Karpenter leaves that choice to the cloud. The best evidence of what the cloud does is where today's nodes are.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from stowplan_autoscaling.supply.machines import Machine
    from stowplan_autoscaling.supply.pools import Pool


class ZoneShares:
    """The zones of the nodes that a run begins with. A pool that has none follows the whole cluster."""

    def __init__(self, pools: Sequence[Pool]) -> None:
        self._by_pool = {pool.name: Counter(offer.zone for _, offer in pool.given.values()) for pool in pools}
        self._of_cluster = sum(self._by_pool.values(), Counter[str]())

    def surplus(self, pool: str, machines: Iterable[Machine]) -> defaultdict[str, float]:
        """Return by how many nodes each zone is above its share, once the pool has one more.

        A simulation that begins without a cluster's nodes has no shares, so all zones are equal.
        """
        surplus = defaultdict[str, float](float)
        if not self._of_cluster:
            return surplus
        own = self._by_pool[pool]
        today = own or self._of_cluster
        staying = (machine for machine in machines if not machine.is_leaving)
        now = Counter(machine.offer.zone for machine in staying if not own or machine.pool.name == pool)
        for zone in (*today, *now):
            surplus[zone] = now[zone] - (now.total() + 1) * today[zone] / today.total()
        return surplus
