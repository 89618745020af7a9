"""Parse a team's PromQL, and confine it to one cluster of a shared store."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

import promql_parser
from promql_parser import BinaryExpr, Call, Expr, MatchOp, NumberLiteral, ParenExpr, SubqueryExpr, VectorSelector

from stowplan_autoscaling.questions.fitting.queues.brokers import Sign

from .brokers import equals

_LONGEST_CONFINED: Final = 500
_MOST_STEPS: Final = 11_000
"""Prometheus allows a range query this many steps, but a subquery any number."""
_MOST_OPERATORS: Final = 1000
"""The parser's memory grows with the square of a query's depth, and each level takes an operator or a bracket."""
_OPERATOR: Final = re.compile(r"[-+*/%^<>(\[]|[=!]=|(?:and|or|unless|atan2)\b", re.IGNORECASE)
_SUBQUERY: Final = re.compile(r"\[(?!:[a-z]+:\])[^\[\]:]*:[^\]]*\]?")
"""A class of characters in a matcher, such as [:digit:], is no subquery."""
_INNER: Final = ("lhs", "rhs", "param", "expr", "vector_selector")
_STRING: Final = r""" "(?:\\.|[^"\\])*" | '(?:\\.|[^'\\])*' | `[^`]*` """
_COMMENT: Final = re.compile(rf"(?P<string>{_STRING}) | \#[^\r\n]*", re.VERBOSE)
_TOKEN: Final = re.compile(
    rf"""
    {_STRING} | \[[^\]]*\] | [\d.][\w.]*                                      # Strings, ranges and numbers.
    | (?:by|without|on|ignoring|group_left|group_right) \s* \([^)]*\)         # Lists of labels.
    | (?:and|or|unless|atan2|bool|offset|group_left|group_right|inf|nan) (?![\w:])
    | [\w:]+ (?=\s* [({{] | \s+ (?:by|without) \s* \()                        # Functions, and names before matchers.
    | (?P<name>[\w:]+)
    | \{{ (?P<matchers>(?:{_STRING} | [^}}"'`])* \}})
    """,
    re.VERBOSE | re.IGNORECASE,
)


def nodes_of(query: str) -> list[Expr] | None:
    """Return the parts of a query, each before those inside it, or None if it cannot be parsed or is too complex."""
    if len(_OPERATOR.findall(query)) > _MOST_OPERATORS:
        return None
    try:
        unvisited = [promql_parser.parse(query)]
    except ValueError:
        return None
    # The time of the parser's own walk grows with the cube of the depth.
    nodes = []
    while unvisited:
        node = unvisited.pop()
        nodes.append(node)
        unvisited += reversed(operands_of(node))
    return nodes


def operands_of(node: Expr) -> list[Expr]:
    """Return the parts that are directly inside a part of a query, from left to right."""
    inner = [*(getattr(node, field, None) for field in _INNER), *getattr(node, "args", ())]
    return [part for part in inner if isinstance(part, Expr)]


def has_fine_subquery(query: str) -> bool:
    """Return whether a subquery has so many steps that it could exhaust the server's memory.

    Of a text that cannot be parsed, such as MetricsQL, only the brackets are read. Any that are unclear count as such.
    """
    nodes = nodes_of(query)
    if nodes is None:
        brackets = _SUBQUERY.findall(_without_comments(query))
        nodes = nodes_of(" + ".join(["0", *(f"last_over_time(x{steps})" for steps in brackets)]))
    if nodes is None:
        return True
    return any(
        node.step.total_seconds() < 1 or node.range / node.step > _MOST_STEPS
        for node in nodes
        if isinstance(node, SubqueryExpr) and node.range and node.step
    )


def is_count(query: str) -> bool:
    """Return whether a query plainly gives a counter, its increase or a multiple of a rate, as one per minute."""
    nodes = nodes_of(query) or []
    functions = {node.func.name for node in nodes if isinstance(node, Call)}
    operators = {str(node.op) for node in nodes if isinstance(node, BinaryExpr)}
    if "/" not in operators and any(map(_is_multiple, nodes)):
        return True
    if functions & {"rate", "irate", "deriv"} or operators & {"/", "*"}:
        return False
    names = [node.name or "" for node in nodes if isinstance(node, VectorSelector)]
    # A name with a colon is that of a recording rule, which may be a rate already.
    return "increase" in functions or any(name.endswith("_total") and ":" not in name for name in names)


def _is_multiple(node: Expr) -> bool:
    """Return whether a part of a query is a product with a constant above 1."""
    if not isinstance(node, BinaryExpr) or str(node.op) != "*":
        return False
    factors = (side.expr if isinstance(side, ParenExpr) else side for side in operands_of(node))
    return any(isinstance(factor, NumberLiteral) and factor.val > 1 for factor in factors)


def confined(query: str, labels: Mapping[str, str]) -> str | Sign:
    """Return the query with the labels in each selector, or the sign of why it is refused.

    The labels are added to the text, since the parser prints another query than it read. The parser checks the result.
    """
    if len(query) > _LONGEST_CONFINED:
        return Sign.TOO_LONG
    text = _with_labels(query, labels)
    nodes = nodes_of(text)
    if nodes is None:
        return Sign.MALFORMED
    # info() reads series without a selector.
    if any(isinstance(node, Call) and node.func.name == "info" for node in nodes):
        return Sign.UNCONFINED
    for selector in (node.matchers for node in nodes if isinstance(node, VectorSelector)):
        required = {(matcher.name, matcher.value) for matcher in selector.matchers if matcher.op == MatchOp.Equal}
        if selector.or_matchers or not required.issuperset(labels.items()):
            return Sign.UNCONFINED
        if any(labels.get(name, value) != value for name, value in required):
            return Sign.OTHER_CLUSTER
    return text


def _with_labels(query: str, labels: Mapping[str, str]) -> str:
    added = ",".join(equals(name, value) for name, value in labels.items())

    def with_labels(token: re.Match[str]) -> str:
        if token["matchers"]:
            return f"{{{added},{token['matchers']}"
        if token["name"]:
            return f"{token['name']}{{{added}}}"
        return token[0]

    return _TOKEN.sub(with_labels, _without_comments(query))


def _without_comments(query: str) -> str:
    return _COMMENT.sub(lambda found: found["string"] or " ", query)
