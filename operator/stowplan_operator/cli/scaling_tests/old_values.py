"""Find the values from before a step that a query still reads after its exporters were scraped again."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from stowplan_operator.sources.prometheus import PrometheusError, QueryError

from .scrapes import Freshness
from .selectors import Selector, selectors_of, selectors_without_series, with_ranges_cut
from .spec import Expectation

Samples = Sequence[tuple[Mapping[str, str], float]]
Query = Callable[[str], Samples]

REACTION_SECONDS: Final = 3
"""A scrape this soon after a change may not show it yet, as when a new Deployment has no pods."""
_STAMP_SECONDS: Final = 30
"""An exporter's own timestamps, such as cAdvisor's, may be this much older than the scrape."""


@dataclass(slots=True)
class OldSeries:
    """The series without a sample from after a step. They are late, or have ended without a staleness marker."""

    count: int = 0
    names: list[str] = field(default_factory=list)
    """This leaves out series that are only read over a range, since they may have ended before it."""
    is_awaited: bool = False


def old_series(expectation: Expectation, query: Query, freshness: Freshness, changed: float) -> OldSeries:
    """Return the series that have no sample from after the time `changed` of the clock."""
    old = OldSeries()
    if changed == -math.inf:
        return old
    instant = selectors_of(expectation.query, in_ranges=False) or []
    for selector in freshness.selectors:
        for labels, count in _stamped(query, selector, "<=", changed + REACTION_SECONDS + freshness.skew):
            old.count += int(count)
            if selector in instant:
                old.names.append(f"{selector} of pod {labels['pod']}" if "pod" in labels else str(selector))
    old.is_awaited = old.count > 0 and freshness.scraped < changed + _longest_lag(freshness)
    return old


def has_new_sample(query: Query, freshness: Freshness, changed: float) -> bool:
    """Return whether any series has a sample from after the time `changed` of the clock."""
    return any(_stamped(query, selector, ">", changed + freshness.skew) for selector in freshness.selectors)


def _stamped(query: Query, selector: Selector, operator: str, moment: float) -> Samples:
    """Return how many series of each pod have their last sample before, or after, a time of the server."""
    try:
        return query(f"count by (pod) (timestamp({selector}) {operator} {moment:.3f} and {selector})")
    except QueryError:
        # timestamp() refuses a selector of several metrics that have the same labels.
        return []


def _longest_lag(freshness: Freshness) -> float:
    return 2 * freshness.interval + _STAMP_SECONDS


def rests_on_range(expectation: Expectation, query: Query, freshness: Freshness, changed: float, now: float) -> bool:
    """Return whether the part of a range that lies before `changed` could have decided a pass."""
    if changed == -math.inf or not freshness.selectors:
        return False

    def holds(text: str) -> bool:
        samples = query(text)
        return bool(samples) and all(expectation.allows(value) for _, value in samples)

    def held_before() -> bool:
        # The line break ends a comment in the query.
        then = f"[1s:1s] offset {math.ceil(now - changed)}s"
        try:
            return holds(f"last_over_time(({expectation.query}\n){then})")
        except QueryError:  # A subquery takes no scalar.
            return holds(f"last_over_time(vector({expectation.query}\n){then})")

    scraped_for = freshness.scraped - changed
    since_step = with_ranges_cut(expectation.query, scraped_for, freshness.interval)
    if since_step == expectation.query:
        return False
    try:
        if held_before():
            # A rate needs two samples.
            return scraped_for < 2 * freshness.interval or not holds(since_step)
        # It began to hold after the step. A counter needs its last sample from before, to show all of its increase.
        with_baseline = with_ranges_cut(expectation.query, now - changed + _longest_lag(freshness))
        return with_baseline != expectation.query and not holds(with_baseline)
    except PrometheusError:
        return True


def never_seen(expectation: Expectation, query: Query, seconds: float) -> list[Selector]:
    """Return the selectors that a pass rests on, and that had no series in the last `seconds` or the hour before."""

    def has_series(selector: Selector) -> bool:
        earlier = f"count(last_over_time({selector}[{math.ceil(seconds) + 3600}s]))"
        try:
            return bool(query(f"count({selector})") or query(earlier))
        except PrometheusError:
            return True

    return selectors_without_series(expectation.query, has_series)
