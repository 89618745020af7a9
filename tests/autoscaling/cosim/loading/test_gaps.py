"""Gap codes, the rule that says whether a gap applies, and references to workloads."""

import re
from pathlib import Path

import pytest

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.gap_codes import GAP_CODES
from stowplan_autoscaling.inputs.spec.gaps import EVERY_WORKLOAD, NODES, applies, new_gap

WEB, API = "Deployment shop/web", "Deployment shop/api"


def test_every_code_in_the_source_has_a_row():
    files = Path(__file__).parents[4].glob("*/stowplan_*/**/*.py")
    used = {
        code
        for each in files
        for code in re.findall(r'[._ (]gap\(\s*(?:code=)?"([\w-]+)"', each.read_text("utf-8").lower())
    }
    assert "poor-backtest" in used
    assert used <= set(GAP_CODES)


@pytest.mark.parametrize(
    ("bears_on", "workloads", "scope", "expected"),
    [
        ("Always", [], {}, True),
        ("Any", [], {}, False),
        ("Nothing", [], NODES, False),
        ("Nodes", [], NODES, True),
        ("Nodes", [WEB], NODES, False),
        ("CPU", [], {WEB: ["CPU"]}, True),
        ("CPU", [WEB], {WEB: ["CPU"]}, True),
        ("CPU", [WEB], {WEB: ["Memory"], API: ["CPU"]}, False),
        ("CPU", [WEB], {EVERY_WORKLOAD: ["CPU"]}, True),
    ],
)
def test_whether_a_gap_applies(bears_on, workloads, scope, expected):
    assert applies(new_gap("kueue", "a reason", workloads=workloads, bears_on=bears_on), scope) == expected


@pytest.mark.parametrize("key", [Key("Deployment", "shop", "web"), Key("NodePool", "", "default")])
def test_a_key_survives_stored_results(key):
    assert Key.parse(str(key)) == key
