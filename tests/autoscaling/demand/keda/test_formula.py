"""Formulas of scalingModifiers: their values, what is refused, and what KEDA does with the result."""

import pytest

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.demand.hpa.metrics import MetricsError
from stowplan_autoscaling.demand.keda.fallback import TriggerReading
from stowplan_autoscaling.demand.keda.formula import parse_formula
from stowplan_autoscaling.demand.keda.operator import Keda
from stowplan_autoscaling.demand.keda.validation import decode_scaled_object
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_scheduler.objects import LabelSelector

VALUES = {
    "(a + b) / 2": 4.5,
    "a + b * 2 - 1": 14,
    "a - b - 1": -4,
    "-a ** 2": -9,
    "2 ^ a ^ 2": 512,
    "a > 2 ? a + b : 1": 9,
    "a > 5 ? 1 : b > 5 && !(a == 4) ? 2 : 3": 2,
    "a < 1 or not (b >= 7) ? 1_000 : .5e1": 1000,
    "max(a, b, 4) + min([a, b]) + sum([a, b]) + mean([a, b])": 22.5,
    "round(a - 0.5) + ceil(a / 2) + floor(-a / 2) + int(-a / 2) + abs(-b)": 8,
    "float((nil ?? a) * 2)": 6,
    "mean(a, b) + mean([a, b], 0)": 7.5,
    "1 < b < 5 ? 1 : 2": 2,
    "9 >= b > a > 2 ? 1 : 2": 1,
    "a < b == true ? 1 : 2": 1,
    "nil != nil && nil > 1 ? 1 : 2": 2,
    "nil == nil or nil > 1 ? 1 : 2": 1,
    "a ?? (nil + 1)": 3,
    "(" * 40 + "a" + ")" * 40: 3,
}


@pytest.mark.parametrize(("text", "value"), VALUES.items(), ids=lambda each: str(each)[:20])
def test_a_formula_has_the_value_that_expr_gives(text, value):
    assert parse_formula(text, ("a", "b"))({"a": 3.0, "b": 6.0}) == value


@pytest.mark.parametrize("count", ["count([a,b,c],{#>1})", "count([a, b, c], # > 1)", "count([a > 1, b > 1, c > 1])"])
def test_count_gives_the_number_of_items_that_meet_a_predicate(count):
    formula = parse_formula(f"{count} > 1 ? 5 : 0", ("a", "b", "c"))
    assert (formula({"a": 2, "b": 1, "c": 3}), formula({"a": 2, "b": 1, "c": 0})) == (5, 0)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("count([a], count([a], # > 1) > 0)", '"count" is not simulated'),
        ("count([a], # > 1) + #", '"#" is not simulated'),
        ("count([a], # + 1)", "must give a number"),
        ("let x = a; x", '"let" is not simulated'),
        ("__import__('os')", '"__import__" is not simulated'),
        ("a % 2", '"%" is not simulated'),
        ("c + 1", '"c": must be the name of a trigger'),
        ("(a +", "ends too early"),
        ("", "ends too early"),
        ("a > 1", "must give a number"),
        ("abs(a, a)", "must give a number"),
        ("(" * 400, "at most 300"),
        ("[" * 300, "nested more than 50 deep"),
        ("-" * 299 + "a", "nested more than 50 deep"),
        ("sum([a], a)", "must give a number"),
        ("a && a ? 1 : 2", "must give a number"),
    ],
    ids=lambda text: text[:20],
)
def test_what_is_not_simulated_is_named(text, message):
    with pytest.raises(FieldError, match=message):
        parse_formula(text, ("a",))


class Cluster:
    """A target at zero replicas and two queues; one whose length is None fails."""

    def __init__(self, formula, lengths, target="10", **spec):
        self.count = 0
        modifiers = {"formula": formula, "target": target, "activationTarget": "5"}
        triggers = [{"type": "redis", "name": name, "metadata": {"listName": name}} for name in lengths]
        spec |= {"scaleTargetRef": {"name": "w"}, "triggers": triggers, "advanced": {"scalingModifiers": modifiers}}

        def read(_, trigger, now):
            length = lengths[trigger.name]
            return TriggerReading(error="refused") if length is None else TriggerReading(length)

        self.keda = Keda(self, read, record=lambda *_: None)
        self.hpa = self.keda.add(decode_scaled_object({"metadata": {"name": "w", "namespace": "n"}, "spec": spec}), 0)
        self.keda.advance(70 * SECOND)

    def replicas(self, _):
        return self.count

    ready_replicas = replicas

    def scale(self, _, replicas, now):
        self.count = replicas

    def metric(self):
        selector = LabelSelector(match_labels={"scaledobject.keda.sh/name": "w"})
        return self.keda.external("composite-metric", "n", selector, 70 * SECOND)[0][0] / 1000


def test_the_hpa_has_one_metric_and_the_result_decides_activation():
    busy, idle = Cluster("a - b", {"a": 30, "b": 4}), Cluster("a - b", {"a": 30, "b": 25})
    (metric,) = busy.hpa.spec.metrics
    assert (metric.external.metric.name, metric.external.target.average_value) == ("composite-metric", "10")
    assert (busy.metric(), busy.count, idle.metric(), idle.count) == (26, 1, 5, 0)
    assert Cluster("a / b", {"a": 1, "b": 0}).metric() == 0


def test_a_failing_source_is_an_error_or_falls_back():
    lengths = {"a": None, "b": 8}
    with pytest.raises(MetricsError):
        Cluster("a + b", lengths).metric()
    fallback = {"failureThreshold": 1, "replicas": 3}
    assert Cluster("a + b", lengths, fallback=fallback).metric() == 30
    assert Cluster("a ?? b", lengths, fallback=fallback | {"behavior": "scalingModifiers"}).metric() == 8


@pytest.mark.parametrize("target", ["0.8", "2.0"])
def test_a_formula_has_no_fallback_unless_its_target_is_an_integer(target):
    with pytest.raises(MetricsError):
        Cluster("a + b", {"a": None, "b": 8}, target, fallback={"failureThreshold": 1, "replicas": 3}).metric()


@pytest.mark.parametrize(
    "text", ["sum([a] * (true + true))", "sum([a] * sum([true]))", "sum([a] + [a])", "a * (a > 0)"]
)
def test_arithmetic_takes_only_numbers(text):
    with pytest.raises(FieldError, match="must give a number"):
        parse_formula(text, ("a",))
