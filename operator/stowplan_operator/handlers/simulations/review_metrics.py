"""Export the costs and the advice of the reviews.

No label is called `namespace` or `container`, because a scrape gives those the values of the operator's own pod.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from prometheus_client.core import GaugeMetricFamily

from stowplan_operator.handlers.observed import Observed, integer, mapping
from stowplan_operator.handlers.simulations.runner.messages import ReviewSeries

from .runs import numbers_of

_NAMESPACE: Final = "workload_namespace"
_LABEL: Final = ("label", "label_value")
_PARTS: Final = {"notRequested": "not_requested"}
_CONTAINER: Final = (_NAMESPACE, "workload_kind", "workload", "workload_container", "resource")


def review_families(simulations: Iterable[Observed], reviews: Mapping[str, ReviewSeries]) -> list[GaugeMetricFamily]:
    """Return the metric families of the last completed run of each review. `reviews` has their series by UID."""
    saving = _family("saving_per_month", "What all of the advice saves.")
    repairs = _family("repairs", "Number of repairs, which raise what is too low.")
    split = _family("cost_per_month", "The cluster's cost: used, idle and not requested.", "part")
    cost = _family("namespace_cost_per_month", "Cost of what a namespace holds.", _NAMESPACE)
    full_cost = _family("namespace_full_cost_per_month", "That cost with its share of unallocated room.", _NAMESPACE)
    label_cost = _family("label_cost_per_month", "Cost of what the pods with a label's value hold.", *_LABEL)
    full_label_cost = _family("label_full_cost_per_month", "That cost with its share of unallocated room.", *_LABEL)
    present = _family("container_request", "A container's present request, in cores or bytes.", *_CONTAINER)
    advised = _family("container_advised_request", "A container's advised request, in cores or bytes.", *_CONTAINER)
    omitted = _family("omitted", "Namespaces, label values or containers that are too many to get series.", "table")
    for simulation in simulations:
        name, last = simulation.name, mapping(simulation.status.get("lastResult"))
        for part, monthly in numbers_of(last.get("costPerMonth")).items():
            split.add_metric((name, _PARTS.get(part, part)), monthly)
        advice = mapping(last.get("advice"))
        if advice:
            repairs.add_metric((name,), integer(advice.get("repairCount")))
            amount = numbers_of(advice).get("savingPerMonth")
            # Changes whose saving was not estimated get no sample. Without any change, the saving is 0.
            if amount is not None or not (advice.get("changeCount") or advice.get("forJobs")):
                saving.add_metric((name,), amount or 0.0)
        if (series := reviews.get(simulation.uid)) is None:
            continue
        for share in series.namespaces:
            cost.add_metric((name, share.name), share.requested)
            full_cost.add_metric((name, share.name), share.with_unallocated)
        for share in series.label_values:
            label_cost.add_metric((name, series.label, share.name), share.requested)
            full_label_cost.add_metric((name, series.label, share.name), share.with_unallocated)
        for row in series.containers:
            for family, requests in ((present, row.present), (advised, row.advised)):
                for resource, amount in requests.items():
                    family.add_metric((name, row.namespace, row.kind, row.workload, row.container, resource), amount)
        for table, count in series.omitted.items():
            omitted.add_metric((name, table), count)
    return [saving, repairs, split, cost, full_cost, label_cost, full_label_cost, present, advised, omitted]


def _family(name: str, meaning: str, *labels: str) -> GaugeMetricFamily:
    return GaugeMetricFamily(f"stowplan_review_{name}", meaning, labels=("simulation", *labels))
