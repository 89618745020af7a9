"""The choice of a price and of its reference, on made-up measures. A node costs 100 a month."""

from types import SimpleNamespace

import numpy as np
import pytest

from stowplan_autoscaling.questions.judge.pricing.choice import _WholeRuns, choose_reference
from stowplan_autoscaling.questions.judge.verdicts.restart_costs import RestartCosts


@pytest.mark.parametrize(
    ("restarted", "changed", "added_requests", "reference"),
    [
        pytest.param([900, 900], [600, 600], -0.2, "baseline", id="the bill falls less"),
        pytest.param([600, 600], [500, 500], -0.2, "control", id="the bill falls more"),
        pytest.param([900, 900], [800, 800], -0.2, "neither", id="the bill rises despite a cut"),
        pytest.param([900, 900], [700, 700], -0.2, "neither", id="the bill stays despite a cut"),
        pytest.param([800, 800], [800, 800], 0.01, "baseline", id="more requests answer for the bill"),
        pytest.param([900, 900], [800, 800], 0.1, "baseline", id="more requests save nothing"),
        pytest.param([800, 800], [800, 800], 0.009, "control", id="a rollout is excused"),
        pytest.param([700, 800], [700, 800], 0.1, "control", id="the bill rises in one seed"),
        pytest.param([600, 600], [800, 800], 0.1, "control", id="the larger rise counts"),
        pytest.param([500, 800], [800, 800], 0.1, "baseline", id="a noisy control hides no rise"),
        pytest.param([500, 500], [550, 550], 0.0, "control", id="freed nodes hide no dearer machines"),
    ],
)
def test_the_reference_of_a_change_of_seven_nodes(restarted, changed, added_requests, reference):
    assert choose_reference(RestartCosts([700, 700], restarted, changed), added_requests) == reference


def price_of(before, after, monthly, removals=1, **facts):
    usual = {
        "growth": {"web": monthly},
        "monthly": np.full(len(before), monthly),
        "moves": lambda direction: direction * monthly > 0,
        "objections": list,
        "leaving_gaps": list,
        "rolled_out": (),
        "is_held_by_requests": True,
    }

    def run(cost):
        return SimpleNamespace(values={"costPerMonth": cost, "nodes.mean": cost / 100, "nodesEnded": removals})

    seeds = [(run(old), run(new)) for old, new in zip(before, after, strict=True)]
    price = _WholeRuns(SimpleNamespace(**usual | facts), seeds).price()
    return "nodes" if price.by_requests is None else "requests", price.gated_rise


GAPS = {"leaving_gaps": lambda: ["web"]}
NOT_FLUID = {"objections": lambda: ["too few nodes"]}


@pytest.mark.parametrize(
    ("before", "after", "monthly", "facts", "expected"),
    [
        pytest.param([2000, 2000], [2000, 2000], 30, {}, ("nodes", None), id="seeds agree"),
        pytest.param([2000, 2000], [2010, 2010], 30, {"rolled_out": {"web"}}, ("nodes", 10), id="on a rollout"),
        pytest.param([2000, 2010], [2100, 2110], 30, {}, ("nodes", 100), id="calm seeds miss the price"),
        pytest.param([2000, 2010], [2100, 2110], 30, {"removals": 10}, ("requests", None), id="busy seeds do"),
        pytest.param([2000, 2010], [1900, 1910], 30, {}, ("requests", None), id="a saving by luck"),
        pytest.param([2000, 2100], [1990, 2090], -30, GAPS, ("nodes", -10), id="smaller pods leave gaps"),
        pytest.param([2000, 2100], [1990, 2090], -30, {}, ("requests", None), id="a fluid pool"),
        pytest.param([2000, 2100], [2300, 2400], 30, {}, ("nodes", 300), id="every seed is far off"),
        pytest.param([2000], [2100], 30, {"removals": 0}, ("nodes", None), id="a still pool grows"),
        pytest.param([2000, 2100], [2100, 2000], 30, NOT_FLUID, ("nodes", 30), id="the gate reads the requests"),
    ],
)
def test_the_first_rule_that_applies_sets_the_price(before, after, monthly, facts, expected):
    assert price_of(before, after, monthly, **facts) == expected
