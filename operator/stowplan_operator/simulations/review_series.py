"""Choose the figures of a review that become metrics, in bounded number."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.results.allocation import UNALLOCATED, Share, sum_of
from stowplan_autoscaling.tuning.result import ContainerAdvice, PresentRequests

from .messages import ContainerRequests, NamespaceCost, ReviewSeries

MAX_NAMESPACES: Final = 500
MAX_CONTAINERS: Final = 2000


def series_of(
    by_namespace: Sequence[Share], containers: Sequence[ContainerAdvice], requests: Sequence[PresentRequests]
) -> ReviewSeries:
    """Return the costliest namespaces, and the containers: first those that need more or save most.

    Unallocated room is shared in proportion to cost. The other namespaces are one row, so that the sums stay right.
    """
    shares = sorted((share for share in by_namespace if share.name != UNALLOCATED), key=lambda share: -share.monthly)
    requested = sum(share.monthly for share in shares)
    factor = sum(share.monthly for share in by_namespace) / requested if requested else 1.0
    shares, others = shares[:MAX_NAMESPACES], shares[MAX_NAMESPACES:]
    if others:
        shares.append(sum_of("(others)", others))
    ranked = sorted(containers, key=lambda container: (not _needs_more(container), -container.share))
    advised = {container.workload for container in containers}
    rows = [*map(_requests, ranked), *(_unadvised(row) for row in requests if row.workload not in advised)]
    return ReviewSeries(
        namespaces=[NamespaceCost(share.name, share.monthly, round(share.monthly * factor, 4)) for share in shares],
        containers=rows[:MAX_CONTAINERS],
        omitted={"namespaces": len(others), "containers": len(rows[MAX_CONTAINERS:])},
    )


def _needs_more(container: ContainerAdvice) -> bool:
    return any(resource.advised_request > resource.request for resource in (container.cpu, container.memory))


def _unadvised(row: PresentRequests) -> ContainerRequests:
    key, present = Key.parse(row.workload), {"cpu": row.cpu / 1000, "memory": row.memory}
    return ContainerRequests(key.namespace, key.kind, key.name, row.container, present, {})


def _requests(advice: ContainerAdvice) -> ContainerRequests:
    key = Key.parse(advice.workload)
    present = {"cpu": advice.cpu.request / 1000, "memory": advice.memory.request}
    advised = {"cpu": advice.cpu.advised_request / 1000, "memory": advice.memory.advised_request}
    return ContainerRequests(key.namespace, key.kind, key.name, advice.container, present, advised)
