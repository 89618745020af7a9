"""The operator's prices, and the parts of a review that need no cluster."""

import gzip
import zlib
from dataclasses import fields

import msgspec
import pytest
import yaml

from stowplan_autoscaling.cosim.results.allocation import UNALLOCATED, Allocation, Share
from stowplan_autoscaling.questions.tune.result import ContainerAdvice, PresentRequests, ResourceAdvice
from stowplan_autoscaling.tuning import Rules
from stowplan_operator.handlers.simulations.runner.messages import Request, Trial
from stowplan_operator.handlers.simulations.runner.patches import unpack_patches
from stowplan_operator.handlers.simulations.runner.review import tuning_options
from stowplan_operator.handlers.simulations.runner.review_series import MAX_CONTAINERS, MAX_GROUPS, series_of
from stowplan_operator.handlers.simulations.settings import SimulationSettings, allowance_of

CATALOG = b"name,vcpus,memory_gib,price\ngeneral-2,2,8,1\n"
BOOK = b"type,price\ngeneral-2,7\n"


@pytest.fixture
def spec(repository):
    example = yaml.safe_load((repository / "examples/question/simulation.yaml").read_text())["spec"]
    return {**example, "duration": "1m", "seeds": 1, "change": None}


def price_of_a_node(outcome):
    assert outcome.reason == "Completed", outcome.message
    return pytest.approx(outcome.predicted["costPerHour"] / outcome.predicted["nodes"], rel=0.01)


@pytest.mark.slow
def test_an_inline_cluster_and_its_gate_get_the_operator_s_prices_unless_it_has_its_own(run, spec):
    assert price_of_a_node(run(spec, prices=BOOK, catalog=CATALOG)) == 0.1
    del spec["instanceTypes"]
    assert price_of_a_node(run(spec, catalog=gzip.compress(CATALOG))) == 1
    assert price_of_a_node(run(spec, prices=BOOK, catalog=CATALOG)) == 7
    trial = Trial(current=None, proposed={"schedulerName": "a"}, require="NoWorse", max_backtest_error_percent=25)
    assert price_of_a_node(run(spec, trial=trial, prices=BOOK, catalog=CATALOG)) == 7


@pytest.mark.parametrize(
    ("files", "name"),
    [({"prices": BOOK + b"b,-1\n"}, "price book"), ({"catalog": CATALOG + b"b,two,8,1\n"}, "catalog")],
)
def test_a_wrong_file_is_refused_with_its_line(run, spec, files, name):
    outcome = run(spec, **files)
    assert outcome.reason == "PricesInvalid"
    assert outcome.message.startswith(f"the operator's {name}")
    assert "line 3" in outcome.message


def options_of(tune, **spec):
    return tuning_options(Request(name="a", spec={**spec, "run": {"live": {}, "tune": tune}}, seconds=0, memory=0))


def test_a_review_can_set_every_rule_of_tune():
    tune = yaml.safe_load("""
        {tolerance: 2%, allow: {downtime: 60s}, margin: 20%, minReplicas: 3, only: [a], skip: [a/b], keep: [hpa],
         trials: 4, repairs: false, maxTarget: 70%, include: [spot], lowerLimits: true, wholeCluster: true}
    """)
    rules = options_of(tune).rules
    assert [rule.name for rule in fields(Rules) if getattr(rules, rule.name) == getattr(Rules(), rule.name)] == []
    assert (rules.tolerance, rules.margin, rules.max_target) == (0.02, 0.2, 0.7)
    assert options_of({}).rules == Rules(trials=0)
    assert options_of({"lookback": "7d"}).lookback == 7 * 86_400
    assert (options_of({}).lookback, options_of({}, duration="2h").lookback) == (14 * 86_400, 7200)


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ({"tune": {}}, "needs run.live"),
        ({"live": {}, "tune": {}, "drills": ["zone"]}, "excludes"),
        ({"live": {}, "tune": {"lookback": "1h"}}, "must not be shorter"),
        ({"live": {}, "tune": {"allow": {"downtme": "1s"}}}, "downtime"),
        ({"live": {}, "tune": {"trials": 1, "budget": "1m"}}, "excludes trials"),
    ],
)
def test_a_review_that_cannot_be_made_is_invalid(run, settings, said):
    outcome = run({"duration": "2h", "run": settings})
    assert outcome.reason == "Invalid"
    assert said in outcome.message


def test_the_bound_keeps_the_total_cost_and_the_repairs():
    def container(name, advised, share):
        amount = ResourceAdvice(request=100, advised_request=advised, limit=0, advised_limit=0, usage=0)
        return ContainerAdvice(
            workload="Deployment a/b", container=name, cpu=amount, memory=amount, hpa_edits=(), share=share
        )

    shares = [Share(name=f"team-{number}", monthly=1) for number in range(MAX_GROUPS + 3)]
    containers = [container(str(number), 50, 0.1) for number in range(MAX_CONTAINERS)]
    shares.append(Share(name=UNALLOCATED, monthly=len(shares)))
    requests = [PresentRequests(workload=f"Deployment a/{name}", container="0", cpu=100, memory=1) for name in "bc"]
    allocation = Allocation(by_namespace=tuple(shares), by_workload=(), label="team", by_label=tuple(shares))
    series = series_of(allocation, [*containers, container("low", 200, 0)], requests)
    assert series.omitted == {"namespaces": 3, "containers": 2, "label values": 3}
    assert (series.label, series.label_values) == ("team", series.namespaces)
    assert msgspec.structs.astuple(series.namespaces[-1]) == ("(others)", 3, 6)
    assert (series.containers[0].container, series.containers[0].advised["cpu"]) == ("low", 0.2)


@pytest.mark.parametrize(
    ("fields", "ceiling", "gibibytes"),
    [({}, 8, 4), ({}, 2, 2), ({"memory": "3Gi"}, 8, 3), ({"tune": None}, 8, 1), ({"executor": "Child"}, 2, 8)],
)
def test_a_review_in_a_job_has_the_memory_for_a_large_cluster(fields, ceiling, gibibytes):
    settings = SimulationSettings(live=True, jobs=True, max_memory=8 << 30, job_max_memory=ceiling << 30)
    assert allowance_of({"live": {}, "tune": {}, "executor": "Job", **fields}, settings).memory == gibibytes << 30


def test_stored_patches_stay_in_their_folder():
    with pytest.raises(ValueError, match="out of its folder"):
        unpack_patches(zlib.compress(msgspec.msgpack.encode({"": ({"../a": b""}, {})})))
