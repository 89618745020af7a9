"""Choose the figures of a review that become metrics, in bounded number."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.cosim.results.allocation import UNALLOCATED, Allocation, Share, sum_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.tune.result import ContainerAdvice, PresentRequests

from .messages import ContainerRequests, GroupCost, ReviewSeries

MAX_GROUPS: Final = 500
MAX_CONTAINERS: Final = 2000


def series_of(
    allocation: Allocation | None, containers: Sequence[ContainerAdvice], requests: Sequence[PresentRequests]
) -> ReviewSeries:
    """Return the costliest namespaces and label values, and the containers: first those that need more or save most."""
    ranked = sorted(containers, key=lambda container: (not _needs_more(container), -container.share))
    advised = {container.workload for container in containers}
    rows = [*map(_requests, ranked), *(_unadvised(row) for row in requests if row.workload not in advised)]
    allocation = allocation or Allocation(by_namespace=(), by_workload=())
    namespaces, omitted_namespaces = _costs(allocation.by_namespace)
    values, omitted_values = _costs(allocation.by_label)
    omitted = {"namespaces": omitted_namespaces, "containers": len(rows[MAX_CONTAINERS:])}
    if allocation.label:
        omitted["label values"] = omitted_values
    return ReviewSeries(
        namespaces=namespaces,
        containers=rows[:MAX_CONTAINERS],
        omitted=omitted,
        label=allocation.label,
        label_values=values,
    )


def _costs(table: Sequence[Share]) -> tuple[list[GroupCost], int]:
    """Return the costliest rows, and the number of the others. Those are one row, so that the sums stay right.

    Unallocated room is shared in proportion to cost.
    """
    shares = sorted((share for share in table if share.name != UNALLOCATED), key=lambda share: -share.monthly)
    allocated = sum(share.monthly for share in shares)
    factor = sum(share.monthly for share in table) / allocated if allocated else 1.0
    shares, others = shares[:MAX_GROUPS], shares[MAX_GROUPS:]
    if others:
        shares.append(sum_of("(others)", others))
    return [GroupCost(share.name, share.monthly, round(share.monthly * factor, 4)) for share in shares], len(others)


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
