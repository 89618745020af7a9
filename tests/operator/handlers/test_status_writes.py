"""Which statuses are written at all: those that say something else, not what a server or another client put there."""

from __future__ import annotations

from typing import Any, Final

import pytest

from stowplan_operator.handlers.profiles.figures import last_write
from stowplan_operator.handlers.reconcile import differs
from stowplan_scheduler.timestamps import parse_time

# ---- what counts as another status -----------------------------------------------------------------------------------

STATUS: Final[dict[str, Any]] = {
    "observedGeneration": 1,
    "lastGood": {"generation": 1, "hash": "h"},
    "workers": [{"name": "a", "generation": 0, "hash": "", "leading": False}],
    "conditions": [{"type": "Ready", "status": "True"}],
}


@pytest.mark.parametrize(
    ("there", "expected"),
    [
        (STATUS, False),
        ({**STATUS, "pending": 0, "shadow": {}, "appliedHash": ""}, False),
        ({**STATUS, "workers": [{"name": "a"}]}, False),
        ({**STATUS, "nodes": 7}, False),
        ({**STATUS, "conditions": [*STATUS["conditions"], {"type": "Predicted", "status": "True"}]}, False),
        ({**STATUS, "pending": 3}, True),
        ({**STATUS, "workers": []}, True),
        ({**STATUS, "workers": [{"name": "b"}]}, True),
        ({**STATUS, "workers": None}, True),
        ({**STATUS, "lastGood": {"generation": 2, "hash": "h"}}, True),
        ({**STATUS, "conditions": [{"type": "Ready", "status": "False"}]}, True),
        ({**STATUS, "conditions": []}, True),
        ({**STATUS, "conditions": [*STATUS["conditions"], {"type": "Paused", "status": "True"}]}, True),
        ({}, True),
    ],
)
def test_a_status_differs_by_what_is_ours_and_says_something(there: dict[str, Any], expected: bool) -> None:
    assert differs(STATUS, there) is expected


# ---- when it was written last ----------------------------------------------------------------------------------------


def entry(time: str, manager: str = "stowplan-status", subresource: str = "status") -> dict[str, str]:
    return {"manager": manager, "subresource": subresource, "time": time}


def test_the_last_write_is_the_last_one_of_our_manager_to_status() -> None:
    fields = [
        entry("2026-11-30T12:00:00Z"),
        entry("2026-11-30T12:00:07Z"),
        entry("2026-11-30T13:00:00Z", manager="kubectl-edit"),
        entry("2026-11-30T14:00:00Z", subresource=""),
        entry("soon"),
        "nonsense",
    ]
    assert last_write(fields) == parse_time("2026-11-30T12:00:07Z")
    assert last_write([]) is None
    assert last_write([entry("2026-11-30T13:00:00Z", manager="kubectl-edit")]) is None
