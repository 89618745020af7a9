"""The rules of `choose_cost`, on made-up runs of a cluster that costs 700 a month."""

from types import SimpleNamespace

import msgspec
import numpy as np
import pytest

from stowplan_autoscaling.questions.judge.pricing.choice import Price
from stowplan_autoscaling.questions.judge.pricing.costing import Evidence, choose_cost


class Run(msgspec.Struct):
    seed: int
    values: dict


def runs(monthly):
    return [Run(seed, {"costPerMonth": monthly}) for seed in (1, 2)] if monthly else []


@pytest.mark.parametrize(
    ("control", "changed", "facts", "rule", "amount", "gated"),
    [
        (900, 800, {"price": Price(np.array([12.0, 12.0]))}, "small-change", 12, None),
        (None, 800, {}, "measured", 100, None),
        (900, 800, {"adds_jobs": True}, "one-time-jobs", -100, None),
        (900, 900, {"added_requests": 0.08}, "requests-grow", 200, None),
        (900, 600, {}, "smaller-saving", -100, None),
        (900, 800, {}, "no-saving", 0, None),
        (900, 900, {"added_requests": 0.005}, "same-restarts", 0, 3.5),
        (500, 550, {}, "same-restarts", 50, None),
    ],
)
def test_the_first_rule_that_applies_sets_the_amount_and_leaves_the_runs_alone(
    control, changed, facts, rule, amount, gated
):
    evidence = Evidence(untouched=runs(700), changed=runs(changed), control=runs(control), hours=1, **facts)
    costing = choose_cost(evidence)
    before, after = costing.reference(evidence.untouched[0]), costing.priced(evidence.changed[0])
    assert after.values["costPerMonth"] - before.values["costPerMonth"] == amount
    record = costing.record(SimpleNamespace(median=amount, is_noise=False))
    assert (record.rule, record.gated_rise) == (rule, gated)
    assert (evidence.untouched, evidence.changed) == (runs(700), runs(changed))
