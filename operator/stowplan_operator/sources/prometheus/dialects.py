"""This module adapts queries and replies to stores that rename or lower-case labels, so each query is written once."""

from __future__ import annotations

import re
from typing import Final

from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS
from stowplan_autoscaling.questions.fitting.history import Series

_STRING: Final = r'"(?:\\.|[^"\\])*"'
_SELECTOR: Final = rf'kube_\w+(?:\{{(?:{_STRING}|[^"}}])*\}})?'
_STATE_VECTOR: Final = re.compile(
    rf"{_STRING}|(\w+\({_SELECTOR}\[\d+s\]\)|timestamp\({_SELECTOR}\)|\b{_SELECTOR}(?: offset \d+s)?)"
)
"""This matches an instant vector of kube-state-metrics. Strings are matched only to be skipped."""
_CLASHING: Final = ("namespace", "pod", "container", "node")

_MATCHER: Final = re.compile(r'(\w+)(=|!=|=~|!~)"([\w|<>]*[A-Z][\w|<>]*)"')
_CAPITALIZED: Final = {
    "owner_kind": " ".join([*WORKLOAD_KINDS, "Node", "Workflow"]),
    "operator": "Exists Equal",
    "effect": "NoSchedule PreferNoSchedule NoExecute",
    "type": "Launched Registered Initialized",
}
_SPELLINGS: Final = {label: {each.lower(): each for each in text.split()} for label, text in _CAPITALIZED.items()}


def with_exported_labels(query: str) -> str:
    """Return the query for a kube-state-metrics that is scraped without honor_labels.

    There `namespace` and `pod` are the exporter's own, and those of the object are `exported_namespace` and so on.
    """

    def restored(found: re.Match[str]) -> str:
        vector = found[0]
        for label in _CLASHING if found[1] else ():
            vector = f'label_replace({vector}, "{label}", "$1", "exported_{label}", "(.+)")'
        return vector

    return _STATE_VECTOR.sub(restored, query)


def in_either_case(matcher: str) -> str:
    """Return a matcher of plain words that also matches them in lower case, as Azure Monitor may store them."""
    found = _MATCHER.fullmatch(matcher)
    if found is None:
        return matcher
    label, operator, words = found.groups()
    return f'{label}{"!~" if "!" in operator else "=~"}"{words}|{words.lower()}"'


def in_usual_case(series: Series) -> Series:
    """Return the series with kinds and conditions spelled as the Kubernetes API spells them."""
    spelled = {
        label: usual
        for label, known in _SPELLINGS.items()
        if (usual := known.get(series.label(label).lower(), series.label(label))) != series.label(label)
    }
    return series._replace(labels={**series.labels, **spelled}) if spelled else series
