"""The operator scans its pools on a timer."""

import asyncio
from collections import Counter

from prometheus_client import CollectorRegistry

from stowplan_operator.handlers.node_pools import running
from stowplan_operator.handlers.node_pools.engine.settings import PoolSettings
from stowplan_operator.handlers.node_pools.metrics import PoolMetrics
from stowplan_operator.handlers.objects import Objects


class QuietWatches:
    """Watches that have read the cluster, and never see a change."""

    synced = True

    def __init__(self, client, view, kinds, dispensable):
        pass

    def problems(self):
        return {}

    def failing(self):
        return Counter()

    async def run(self):
        await asyncio.Event().wait()


def test_pools_are_scanned_again_although_nothing_changes(monkeypatch):
    monkeypatch.setattr(running, "Informers", QuietWatches)
    settings = PoolSettings(scan_interval=10**6, kwok=True)
    scans = asyncio.Queue()

    async def scan(controller, wanted, now, *, queued, profiles):
        scans.put_nowait(now)
        return settings.scan_interval

    monkeypatch.setattr(running.PoolController, "scan", scan)
    metrics = PoolMetrics(CollectorRegistry())
    pools = running.NodePools(None, None, Objects(), metrics, settings, namespace="system", may_write=lambda: True)
    pools.want([], [])

    async def three_scans():
        task = asyncio.create_task(pools.run())
        try:
            return [await asyncio.wait_for(scans.get(), 20) for _ in range(3)]
        finally:
            task.cancel()

    assert len(set(asyncio.run(three_scans()))) == 3
