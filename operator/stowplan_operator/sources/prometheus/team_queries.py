"""Run the PromQL of autoscalers' annotations and of new triggers. A query from a change is not trusted."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from stowplan_autoscaling.questions.fitting.history import Series
from stowplan_autoscaling.questions.fitting.new_metrics import NewMetric
from stowplan_autoscaling.questions.fitting.queues.brokers import Sign, refusal_among

from .brokers import equals
from .endpoint import PrometheusError
from .parsing import confined, has_fine_subquery, is_count

_MOST_QUERIES: Final = 20
_FAULTS: Final = {"malformed": Sign.MALFORMED, "large": Sign.TOO_LARGE, "slow": Sign.TOO_SLOW}

QueriesByFact = Mapping[str, str]


@dataclass(frozen=True, slots=True)
class ChangeQueries:
    """What a change asks of Prometheus. `live_queries` are in the annotations of the cluster, and are trusted.

    With `confines_annotations`, no other annotation runs without the cluster's labels. Without `allows_new_queries`,
    only the live queries run at all.
    """

    new_metrics: Sequence[NewMetric]
    live_queries: frozenset[str]
    confines_annotations: bool
    allows_new_queries: bool = True


class TeamQueries:
    """Returns one sum for each query, or else one series whose fact is the `Sign` of why there is none.

    `ask` runs queries over the window that ends at `end`, and labels each series with its fact.
    """

    def __init__(
        self,
        ask: Callable[[QueriesByFact], list[Series]],
        labels: Mapping[str, str],
        end: int,
        change: ChangeQueries | None,
    ) -> None:
        self._ask, self._labels, self._end, self._change = ask, labels, end, change
        self._asked: set[str] = set()

    def of_annotations(self, queries: QueriesByFact) -> list[Series]:
        """Return the sums of an autoscaler's annotated queries."""
        if "arrivals" in queries and is_count(queries["arrivals"]):
            # The pods would seem as many times faster as the arrivals are too high, so a backtest does not show it.
            return self.sign(Sign.NOT_PER_SECOND)
        change = self._change
        if change is None or change.live_queries.issuperset(queries.values()):
            try:
                return self._sums(queries)
            except PrometheusError:
                # One team's wrong query must not stop the plans of all others. The fit reports it for this workload.
                return []
        found = self._untrusted(queries, self._labels)
        facts = {series.label("fact") for series in found}
        if refusal_among(facts) or change.confines_annotations or not self._labels:
            return found
        for fact, query in queries.items():
            if fact not in facts:
                # A broker that several clusters share has the labels of none.
                shared = self._untrusted({fact: query}, dict.fromkeys(self._labels, ""))
                found += [series for series in shared if series.label("fact") != Sign.OTHER_CLUSTER]
        return found

    def of_trigger(self, queries: QueriesByFact) -> list[Series]:
        """Return the sum of a new trigger's query, and under the fact `series` how many series it adds up."""
        found = self._untrusted(queries, self._labels, counts_series=True)
        (query,) = queries.values()
        names_cluster = all(equals(name, value) in query for name, value in self._labels.items())
        if not names_cluster and any(series.label("fact") in queries for series in found):
            found += self.sign(Sign.NARROWED)
        return found

    def sign(self, sign: Sign) -> list[Series]:
        """Return the series that stands for a sign."""
        return [Series({"fact": sign.value}, np.array([float(self._end)]), np.ones(1))]

    def _has_room_for(self, queries: QueriesByFact) -> bool:
        self._asked.update(queries.values())
        return len(self._asked) <= _MOST_QUERIES

    def _untrusted(
        self, queries: QueriesByFact, labels: Mapping[str, str], *, counts_series: bool = False
    ) -> list[Series]:
        if self._change is not None and not self._change.allows_new_queries:
            return self.sign(Sign.NOT_ALLOWED)
        if not self._has_room_for(queries):
            return self.sign(Sign.TOO_MANY)
        checked = {}
        for fact, query in queries.items():
            text = confined(query, labels) if labels else query
            if isinstance(text, Sign):
                return self.sign(text)
            if has_fine_subquery(text):
                return self.sign(Sign.TOO_FINE)
            checked[fact] = text
        try:
            found = self._sums(checked, counts_series=counts_series)
        except PrometheusError as error:
            return self.sign(_FAULTS[error.fault]) if error.fault else []
        # A stray parenthesis ends the sum early, and would bring any series with its labels into the results.
        facts = [{"fact": fact} for fact in (*queries, "series")]
        if any(series.labels not in facts for series in found):
            return self.sign(Sign.MALFORMED)
        return found

    def _sums(self, queries: QueriesByFact, *, counts_series: bool = False) -> list[Series]:
        # The line break ends a comment in the query.
        sums = {fact: f"sum({query}\n)" for fact, query in queries.items()}
        if counts_series:
            (query,) = queries.values()
            sums["series"] = f"count({query}\n)"
        return self._ask(sums)
