"""Decide which changed values may be printed. A value is hidden unless both its field and its form are listed."""

from __future__ import annotations

import re
from typing import Any, Final

from stowplan_autoscaling.inputs.key_words import is_image, speaks_of_capacity, words_of
from stowplan_autoscaling.inputs.leaves import HIDDEN, Leaf
from stowplan_autoscaling.inputs.shapes import OTHERS, Keep, Rule, Shape

from .kept_fields import SECRET_NAME
from .plugin_args import masked_value

_AMOUNT: Final = re.compile(r"\d{1,6}(\.\d{1,6})?([mkKMGT]i?|[kKMGT]i?B|g|%|s|h)?")
_BYTES: Final = re.compile(rf"{_AMOUNT.pattern}|\d{{7,13}}")
_VERSION: Final = re.compile(r"[v~^]?\d+(\.[\dx*]+){1,3}([-+][\w.-]{1,30})?")
_IMAGE: Final = re.compile(r"([\w.-]+:\d+/)?[\w./=-]+(:[\w.+-]+)?(@sha256:[0-9a-f]+)?")
_SETTING: Final = re.compile(r"@\w+|[\w ./*,%+?-]*")
_DIGEST: Final = re.compile(r"(sha256:[0-9a-f]{8})[0-9a-f]+")
_FREE_TEXT: Final = re.compile(r"\b(envs?|environment|args|arguments|command|pass|pwd|pin|salt|seed)\b")
_VERSION_KEY: Final = re.compile(r"\b(version|tag|semver|revision)$")
_OF_AMOUNTS: Final = re.compile(r"\b(cpus?|cores|mem|memory|gpus?|storage|replicas|resources|requests|limits)\b")
_POD_SIZE: Final = re.compile(r"\.((requests|limits)\.(cpu|memory)|replicas|replicaCount)$")
_OWN_AMOUNTS: Final = ("stowplan.io/max-wait", "stowplan.io/min-ready", "stowplan.io/run-time")
_CHOICE_KEY: Final = re.compile(r"(ex|in)ternalTrafficPolicy|sessionAffinity|ipFamilyPolicy|trafficDistribution")
_CHOICE: Final = re.compile(
    r"Local|Cluster|ClientIP|None|SingleStack|(Prefer|Require)DualStack|Prefer(Close|SameZone|SameNode)"
)
"""The values that Kubernetes allows for these fields of a Service. None of them can be a secret."""
_LONGEST: Final = 160


def shown_value(value: Any, leaf: Leaf, shape: Shape | None) -> str | None:
    """Return the old or new value of a field as text. `shape` is given for a capacity field of a simulated kind."""
    if value is None:
        return None
    if isinstance(value, bool) or value in ({}, []):
        return str(value).lower()
    if masked_value(value, leaf) != value:
        return HIDDEN
    items = value if isinstance(value, list) else [value]
    form = _SETTING if shape is not None and is_stored(value, leaf, shape) and not is_image(leaf.keys) else _form(leaf)
    if form is None or not all(len(str(each)) < 2 * _LONGEST and form.fullmatch(str(each)) for each in items):
        return HIDDEN
    text = _DIGEST.sub(r"\1", ", ".join(map(str, items)))
    return text if len(text) <= _LONGEST else f"{text[:_LONGEST]}…"


def _form(leaf: Leaf) -> re.Pattern[str] | None:
    if any(_FREE_TEXT.search(words_of(key)) for key in leaf.keys):
        return None
    if _POD_SIZE.search(leaf.path):
        # A component may have a name such as valkey or auth, which suggests a secret.
        return _BYTES if leaf.keys[-1] == "memory" else _AMOUNT
    if leaf.keys[-2:] == ("sleep", "seconds"):
        return _AMOUNT
    if any(SECRET_NAME.search(key) for key in leaf.keys):
        return None
    if leaf.keys[-1] in _OWN_AMOUNTS:
        return _AMOUNT
    if _CHOICE_KEY.fullmatch(leaf.keys[-1]):
        return _CHOICE
    if is_image(leaf.keys):
        return _IMAGE
    if _VERSION_KEY.search(words_of(leaf.keys[-1])):
        return _VERSION
    is_below_amounts = any(_OF_AMOUNTS.search(words_of(key)) for key in leaf.keys)
    return _AMOUNT if is_below_amounts or speaks_of_capacity(words_of(leaf.keys[-1]).rpartition(" ")[2]) else None


def is_stored(value: Any, leaf: Leaf, shape: Shape) -> bool:
    """Return whether a snapshot would hold the value as it is."""
    rule = rule_at(shape, leaf.keys)
    if callable(rule):
        return str(rule(leaf.keys[-1], value)) == str(value)
    return rule is Keep.WHOLE


def rule_at(shape: Shape, keys: tuple[str, ...]) -> Rule:
    """Return the rule by which a snapshot keeps the field at a path."""
    rule: Rule = shape
    for key in keys:
        if isinstance(rule, dict):
            others: Rule = rule.get(OTHERS, Keep.CHECKSUM)
            rule = rule.get(key, others)
    return rule
