"""This module parses scalingModifiers formulas, the arithmetic part of expr. They are never evaluated as Python.

The precedence of operators follows parser/operator/operator.go of expr-lang/expr 1.17.
"""

from __future__ import annotations

import math
import operator
import re
from collections.abc import Callable, Mapping
from functools import lru_cache, partial
from itertools import pairwise
from typing import Any, Final

from stowplan_autoscaling.inputs.errors import FieldError, shown

FIELD: Final = "spec.advanced.scalingModifiers.formula"

Formula = Callable[[Mapping[str, float | None]], Any]
"""A Formula is a function of the triggers' values by name. None means nil, and a TypeError is a run-time error."""

_MOST_TOKENS: Final = 300
_MOST_DEPTH: Final = 50
_ITEM: Final = "#"
_TOKEN: Final = re.compile(r"(?:[0-9][0-9_]*\.?[0-9]*|\.[0-9]+)(?:[eE][-+]?[0-9]+)?|\w+|\*\*|\?\?|&&|\|\||[=!<>]=|\S")


def _divide(left: float, right: float) -> float:
    return left / right if right else left * math.inf


def _whole(function: Callable[[float], float]) -> Callable[[float], float]:
    return lambda value: float(function(value)) if math.isfinite(value) else value


def _flat(values: tuple[Any, ...]) -> list[float]:
    return [each for value in values for each in (value if isinstance(value, list) else [value])]


def _applied(function: Callable[..., Any], *parts: Formula) -> Formula:
    return lambda values: function(*(part(values) for part in parts))


def _arithmetic(function: Callable[[float, float], float], left: Formula, right: Formula) -> Formula:
    return lambda values: function(_number(left(values)), _number(right(values)))


def _number(value: Any) -> float:
    """Refuse what expr refuses. Python would add booleans, and repeat a list that is multiplied."""
    if not isinstance(value, float | int) or isinstance(value, bool):
        raise TypeError
    return value


def _truth(value: Any) -> bool:
    if not isinstance(value, bool):
        raise TypeError
    return value


def _either(left: Formula, right: Formula) -> Formula:
    return lambda values: _truth(left(values)) or _truth(right(values))


def _both(left: Formula, right: Formula) -> Formula:
    return lambda values: _truth(left(values)) and _truth(right(values))


def _unless_nil(left: Formula, right: Formula) -> Formula:
    return lambda values: right(values) if (found := left(values)) is None else found


def _count(items: Formula, predicate: Formula) -> Formula:
    return lambda values: float(sum(_truth(predicate({**values, _ITEM: item})) for item in items(values)))


_ORDERS: Final = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
_BINARY: Final[Mapping[str, tuple[int, Callable[[Formula, Formula], Formula]]]] = {
    **dict.fromkeys(("or", "||"), (10, _either)),
    **dict.fromkeys(("and", "&&"), (15, _both)),
    "==": (20, partial(_applied, operator.eq)),
    "!=": (20, partial(_applied, operator.ne)),
    **{word: (20, partial(_applied, compare)) for word, compare in _ORDERS.items()},
    "+": (30, partial(_arithmetic, operator.add)),
    "-": (30, partial(_arithmetic, operator.sub)),
    "*": (60, partial(_arithmetic, operator.mul)),
    "/": (60, partial(_arithmetic, _divide)),
    **dict.fromkeys(("**", "^"), (100, partial(_arithmetic, math.pow))),
    "??": (500, _unless_nil),
}
_UNARY: Final[Mapping[str, tuple[int, Callable[[Any], Any]]]] = {
    **dict.fromkeys(("not", "!"), (50, operator.not_)),
    "-": (90, operator.neg),
    "+": (90, operator.pos),
}
_FUNCTIONS: Final[Mapping[str, Callable[..., float]]] = {
    "abs": abs,
    "ceil": _whole(math.ceil),
    "float": float,
    "floor": _whole(math.floor),
    "int": _whole(math.trunc),
    "max": lambda *values: max(_flat(values)),
    "mean": lambda *values: sum(_flat(values)) / len(_flat(values)),
    "min": lambda *values: min(_flat(values)),
    "round": _whole(lambda value: math.copysign(math.floor(abs(value) + 0.5), value)),
    "sum": lambda values: sum(_flat((*values,))),
}
_CONSTANTS: Final = {"true": True, "false": False, "nil": None}
_SIMULATED: Final = f"arithmetic, comparisons, and, or, not, ?:, ??, count and {', '.join(_FUNCTIONS)}"


@lru_cache(maxsize=1024)
def parse_formula(text: str, names: tuple[str, ...]) -> Formula:
    """Returns the formula over the triggers with these names. Raises FieldError for what is not simulated."""
    tokens = _TOKEN.findall(text)
    if len(tokens) > _MOST_TOKENS:
        raise FieldError(
            FIELD, f"has {len(tokens):,} numbers, names and operators: at most {_MOST_TOKENS} are simulated"
        )
    parser = _Parser(tokens, names)
    formula = parser.expression()
    parser.expect("")
    try:
        # KEDA tries a formula in the same way before it accepts it.
        result = formula(dict.fromkeys(names, 1.0))
    except TypeError:
        result = ""
    except (ValueError, OverflowError):
        result = 0.0
    if not isinstance(result, float):
        raise FieldError(FIELD, f"{shown(text)}: must give a number")
    return formula


class _Parser:
    """This precedence-climbing parser turns each part of a formula into a function."""

    def __init__(self, tokens: list[str], names: tuple[str, ...]) -> None:
        self._rest = ["", *reversed(tokens)]
        self._names = names
        self._depth = 0

    def expect(self, word: str) -> None:
        if not self._takes(word):
            raise _refusal(self._rest[-1])

    def expression(self, least: int = 0) -> Formula:
        self._depth += 1
        if self._depth > _MOST_DEPTH:
            raise FieldError(FIELD, f"is nested more than {_MOST_DEPTH} deep, which is not simulated")
        left = self._operand()
        while (found := _BINARY.get(self._rest[-1])) and found[0] >= least:
            (rank, joined), word = found, self._rest.pop()
            right = self.expression(rank if word in {"**", "^"} else rank + 1)
            is_chain = word in _ORDERS and self._rest[-1] in _ORDERS
            left = self._chain([left, right], [word], rank) if is_chain else joined(left, right)
        if not least and self._takes("?"):
            left = self._choice(left)
        self._depth -= 1
        return left

    def _chain(self, parts: list[Formula], words: list[str], rank: int) -> Formula:
        """Parse a chain of comparisons. In expr, `a < b < c` means `a < b && b < c`."""
        while self._rest[-1] in _ORDERS:
            words.append(self._rest.pop())
            parts.append(self.expression(rank + 1))
        return lambda values: all(
            _ORDERS[word](*pair) for word, pair in zip(words, pairwise(part(values) for part in parts), strict=False)
        )

    def _choice(self, condition: Formula) -> Formula:
        then = self.expression()
        self.expect(":")
        otherwise = self.expression()
        return lambda values: then(values) if _truth(condition(values)) else otherwise(values)

    def _operand(self) -> Formula:
        word = self._rest.pop()
        if word in _UNARY:
            return _applied(_UNARY[word][1], self.expression(_UNARY[word][0]))
        if word == "(":
            inner = self.expression()
            self.expect(")")
            return inner
        if word == "[":
            return _applied(lambda *items: list(items), *self._items("]"))
        if (word in _FUNCTIONS or word == "count") and self._takes("("):
            return self._call(word)
        if word in self._names:
            return lambda values: values[word]
        if word in _CONSTANTS or re.match(r"\.?[0-9]", word):
            constant = _CONSTANTS[word] if word in _CONSTANTS else float(word.replace("_", ""))
            return lambda _: constant
        if word.isidentifier() and word not in {"let", "if"} and self._rest[-1] != "(":
            known = ", ".join(self._names) or "none"
            raise FieldError(FIELD, f"{shown(word)}: must be the name of a trigger other than cpu and memory: {known}")
        raise _refusal(word)

    def _call(self, name: str) -> Formula:
        if name in _FUNCTIONS:
            return _applied(_FUNCTIONS[name], *self._items(")"))
        if _ITEM in self._names:
            # Nested predicates would take exponential time.
            raise _refusal(name)
        items = self.expression()
        predicate = self._predicate() if self._takes(",") else operator.itemgetter(_ITEM)
        self.expect(")")
        return _count(items, predicate)

    def _predicate(self) -> Formula:
        """Parse a condition on `#`, the item of a list. Its braces are optional."""
        triggers = self._names
        self._names = (*triggers, _ITEM)
        has_braces = self._takes("{")
        predicate = self.expression()
        if has_braces:
            self.expect("}")
        self._names = triggers
        return predicate

    def _items(self, end: str) -> list[Formula]:
        items = [self.expression()]
        while self._takes(","):
            items.append(self.expression())
        self.expect(end)
        return items

    def _takes(self, word: str) -> bool:
        return self._rest[-1] == word and (self._rest.pop() == word)


def _refusal(word: str) -> FieldError:
    problem = f"{shown(word)} is not simulated here" if word else "ends too early"
    return FieldError(FIELD, f"{problem}; a formula may have {_SIMULATED}")
