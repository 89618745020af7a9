"""Find the series that a PromQL query reads."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final, NamedTuple

import promql_parser
from promql_parser import BinaryExpr, Call, MatchOp, MatrixSelector, VectorSelector

from stowplan_operator.sources.prometheus.parsing import nodes_of, operands_of

_OPERATORS: Final = ((MatchOp.Equal, "="), (MatchOp.NotEqual, "!="), (MatchOp.Re, "=~"), (MatchOp.NotRe, "!~"))
_RANGE: Final = re.compile(
    r"""
    "(\\.|[^"\\])*" | '(\\.|[^'\\])*' | `[^`]*` | \#.*  # Strings and comments may hold brackets.
    | \[ \s* (?P<range>[\w.]+) \s* (: \s* (?P<step>[\w.]*) \s*)? \] (?! \s* (offset|@))
    """,
    re.VERBOSE | re.IGNORECASE,
)
_DEFAULT_STEP: Final = "1m"
"""A subquery without a step has the server's evaluation interval, and this is Prometheus' default."""


@dataclass(frozen=True, slots=True)
class Matcher:
    """A condition on a label, such as job="web"."""

    label: str
    operator: str
    value: str

    def __str__(self) -> str:
        # The parser's own text does not escape quotes and backslashes.
        label = self.label if self.label.isidentifier() else json.dumps(self.label)
        return f"{label}{self.operator}{json.dumps(self.value, ensure_ascii=False)}"


@dataclass(frozen=True, slots=True)
class Selector:
    """A metric's name, which may be empty, and its matchers."""

    name: str
    matchers: tuple[Matcher, ...]

    def __str__(self) -> str:
        return f"{self.name}{{{','.join(map(str, self.matchers))}}}" if self.matchers else self.name

    def keeping(self, labels: Collection[str]) -> Selector:
        """Return a selector of the same metric, with only the matchers of these labels."""
        return Selector(self.name, tuple(each for each in self.matchers if each.label in {"__name__", *labels}))


def selectors_of(query: str, *, in_ranges: bool = True) -> list[Selector] | None:
    """Return the selectors that read the present, or None if the query cannot be parsed, as with MetricsQL."""
    nodes = nodes_of(query)
    if nodes is None:
        return None
    selectors = []
    # The walk visits a range just before its selector.
    for previous, node in pairwise([None, *nodes]):
        is_wanted = in_ranges or not isinstance(previous, MatrixSelector)
        if isinstance(node, VectorSelector) and not node.offset and is_wanted:
            selectors += _alternatives(node)
    return list(dict.fromkeys(selectors))


class _Evidence(NamedTuple):
    """Whether a part of a query has a selector, and those without series on which its result rests."""

    has_selector: bool
    missing: list[Selector]


def selectors_without_series(query: str, has_series: Callable[[Selector], bool]) -> list[Selector]:
    """Return the selectors that have no series, except where the query itself allows that.

    It does inside `absent`, on the right of `unless`, and beside an `or` whose other side reads series.
    """
    results: list[_Evidence] = []
    # In this order, the results of a part's operands are on top of the stack, with the leftmost last.
    for node in reversed(nodes_of(query) or []):
        operands = [results.pop() for _ in operands_of(node)]
        missing = [selector for operand in operands for selector in operand.missing]
        operator = str(node.op) if isinstance(node, BinaryExpr) else ""
        if isinstance(node, VectorSelector):
            alternatives = _alternatives(node)
            missing = [] if any(map(has_series, alternatives)) else alternatives
        elif isinstance(node, Call) and node.func.name in {"absent", "absent_over_time"}:
            missing = []
        elif operator == "unless":
            missing = operands[0].missing
        elif operator == "or" and any(side.has_selector and not side.missing for side in operands):
            missing = []
        has_selector = isinstance(node, VectorSelector) or any(operand.has_selector for operand in operands)
        results.append(_Evidence(has_selector, missing))
    return list(dict.fromkeys(results[0].missing)) if results else []


def _alternatives(node: VectorSelector) -> list[Selector]:
    """Return a selector for each side of an `or` between matchers, or else the only one."""
    return [
        _selector(node.name or "", list(map(_matcher, [*node.matchers.matchers, *alternative])))
        for alternative in node.matchers.or_matchers or [[]]
    ]


def _selector(name: str, matchers: Sequence[Matcher]) -> Selector:
    """Return the same selector for {__name__="up"} as for up."""
    for matcher in matchers:
        if (matcher.label, matcher.operator) == ("__name__", "=") and matcher.value.replace(":", "_").isidentifier():
            return Selector(matcher.value, tuple(other for other in matchers if other is not matcher))
    return Selector(name, tuple(matchers))


def _matcher(parsed: promql_parser.Matcher) -> Matcher:
    operator = next(text for known, text in _OPERATORS if known == parsed.op)
    return Matcher(parsed.name, operator, parsed.value)


def with_ranges_cut(query: str, seconds: float, lookback: float = 0) -> str:
    """Return a query whose ranges hold only the last `seconds`. A subquery's steps see samples `lookback` old."""

    # The parser cannot write a query back, as it does not escape strings.
    def cut(found: re.Match[str]) -> str:
        if found["range"] is None:
            return found[0]
        length = _seconds(found["range"])
        if found["step"] is None:
            return found[0] if length <= seconds else f"[{max(int(seconds), 1)}s]"
        if length + _seconds(found["step"] or _DEFAULT_STEP) + lookback <= seconds:
            return found[0]
        # The last of a subquery's own steps may be older than the last scrape, so the cut one has a hundred.
        # Steps lie on multiples of their length, so even steps of a second could all miss that scrape.
        kept = max(int(min(length, seconds - lookback)), 1)
        return f"[{kept}s:{10 * kept}ms]"

    return _RANGE.sub(cut, query)


def _seconds(duration: str) -> float:
    try:
        return promql_parser.parse_duration(duration).total_seconds()
    except ValueError:
        return 0


def missing_matchers(query: str, labels: Mapping[str, str]) -> list[Matcher]:
    """Return a matcher for each of the labels that some selector of the query does not require."""
    wanted = [Matcher(label, "=", value) for label, value in labels.items()]
    selectors = selectors_of(query)
    if selectors is None:
        return [matcher for matcher in wanted if matcher.value not in query]
    missing = []
    for matcher in wanted:
        spellings = {matcher, Matcher(matcher.label, "=~", matcher.value)}
        if any(spellings.isdisjoint(selector.matchers) for selector in selectors):
            missing.append(matcher)
    return missing
