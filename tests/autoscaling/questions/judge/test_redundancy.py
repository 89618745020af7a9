"""Lost redundancy is a side effect in the verdict. Four nodes in two zones run a service with three replicas."""

from types import SimpleNamespace

import pytest
import yaml
from msgspec.structs import replace

from autoscaling.cosim.engine.scenes import deployment, scene
from stowplan_autoscaling.cosim.engine.diagnosis.redundancy import Redundancy
from stowplan_autoscaling.cosim.results.report import LossRisk
from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.questions.judge.verdicts.judge import Decision
from stowplan_autoscaling.questions.judge.verdicts.ranking import Evidence
from stowplan_autoscaling.questions.judge.verdicts.recommendation import Recommendation
from stowplan_autoscaling.questions.judge.verdicts.redundancy import weigh_risks
from stowplan_autoscaling.questions.judge.verdicts.statistics import Sample, Weight
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_operator.resources.compile import compile_profile
from stowplan_operator.resources.reading import read_profile
from support.simulations import write

ZONE = "topology.kubernetes.io/zone"
TIGHT = {
    "plugins": {"score": {"disabled": [{"name": "PodTopologySpread"}, {"name": "NodeResourcesBalancedAllocation"}]}},
    "pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}],
}


def scheduled_by(profile):
    configuration = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    configuration["profiles"] = [{**profile, "schedulerName": "default-scheduler"}]
    return {"spec": {"schedulerProfiles": {"configuration": configuration}}}


def patched(name="web", **spec):
    return {"patches": [{"target": {"kind": "Deployment", "namespace": "shop", "name": name}, "patch": {"spec": spec}}]}


def compared(folder, candidate, *objects, zones=("a", "b"), **spec):
    document = scene(*objects, deployment(replicas=3), duration="1m")
    group = {"name": "node", "count": 4, "zones": list(zones), "capacity": {"cpu": "16", "memory": "64Gi"}}
    document["spec"] |= {"cluster": {"nodeGroups": [group]}, "settle": "1m", "seeds": 2, **spec}
    document["spec"]["candidates"] = [{"name": "today"}, {"name": "x", **candidate}]
    return compare(plan_of(write(folder, document)), str(folder / "out"), InProcess())


def risks(report):
    return [(ruling.metric, ruling.kind, ruling.blocks) for ruling in report.rulings if "LossRisk" in ruling.metric]


@pytest.mark.parametrize(
    ("candidate", "place"),
    [
        (scheduled_by(TIGHT), "node"),
        (patched(replicas=1), "node"),
        (patched(template={"spec": {"nodeSelector": {ZONE: "a"}}}), "zone"),
    ],
)
def test_the_verdict_names_the_workload_and_no_gate_fails(tmp_path, candidate, place):
    report = compared(tmp_path, candidate)
    assert risks(report) == [(f"{place}LossRisk.shop/web", "price", False)]
    assert f"shop/web unable to survive the loss of a {place} for 100% of the time (was 0%)" in report.verdict.summary


@pytest.mark.parametrize("candidate", [patched(replicas=2), patched(replicas=0), patched("new", replicas=1)])
def test_fewer_replicas_that_stay_apart_and_workloads_that_come_or_go_lose_nothing(tmp_path, candidate):
    report = compared(tmp_path, candidate, deployment("new", replicas=0))
    assert risks(report) == []


@pytest.mark.parametrize(
    ("goal", "status"),
    [({"metric": "nodeLossRisk"}, "worse"), ({"metric": "zoneLossRisk.shop/web", "limit": "0.1"}, "misses a limit")],
)
def test_a_goal_refuses_it(tmp_path, goal, status):
    report = compared(tmp_path, scheduled_by(TIGHT), goals=[goal])
    assert (report.verdict.recommended, report.verdict.ranking[-1].status) == ("today", status)


@pytest.mark.parametrize("zones", [(), ("a",), ("a", "b")])
@pytest.mark.parametrize("file", ["profiles/pack.yaml", "bookshop/change/profile.yaml"])
def test_the_first_profiles_keep_two_replicas_apart_beside_a_full_node(tmp_path, repository, file, zones):
    profile = compile_profile(read_profile(next(yaml.safe_load_all((repository / "examples" / file).read_text()))))
    big = deployment("big", resources={"requests": {"cpu": "12", "memory": "48Gi"}})
    assert risks(compared(tmp_path, scheduled_by(profile) | patched(replicas=2), big, zones=zones)) == []


def test_a_profile_with_default_constraints_can_be_compared(tmp_path, repository):
    profile = compile_profile(read_profile(yaml.safe_load((repository / "examples/profiles/spread.yaml").read_text())))
    assert risks(compared(tmp_path, scheduled_by(profile))) == []


@pytest.mark.parametrize(
    ("hurt", "helped", "only_repacks", "named"), [(1, 0, True, 0), (5, 4, False, 0), (9, 1, False, 9)]
)
def test_neither_a_restart_nor_a_reshuffle_is_a_trend(hurt, helped, only_repacks, named):
    """Both seeds may agree on where restarted pods land, and the baseline restarts none."""
    samples = [Sample([0, 0], [1, 1], 0.05)] * hurt + [Sample([1, 1], [0, 0], 0.05)] * helped
    case = SimpleNamespace(may_pack_tighter=not only_repacks, workload_of=str, explains_risk=lambda *_: False)
    weights = weigh_risks(case, "nodeLossRisk", {str(index): sample for index, sample in enumerate(samples)})
    assert [weight for weight in weights.values() if weight is not Weight.NONE] == [Weight.REAL] * named


def test_a_quorum_is_at_risk_with_a_majority_in_one_place_and_downtime_does_not_count():
    redundancy = Redundancy()
    redundancy.zones |= {"a1": "a", "a2": "a", "b1": "b"}
    for now, node, step in [(0, "a1", 1), (0, "a2", 1), (0, "b1", 1), (30, "b1", -1), (40, "a2", -1)]:
        redundancy.count("db", node, step)
        redundancy.check("db", (), 2, now)
    assert dict(redundancy.finish(100)) == {"db": LossRisk(node=0.25, zone=1.0)}


@pytest.fixture(scope="module")
def second_replica(tmp_path_factory):
    return compared(tmp_path_factory.mktemp("gain"), patched("api", replicas=2), deployment("api"))


@pytest.mark.parametrize(
    ("cost", "suspected", "statuses"),
    [
        ({}, set(), ("recommended", "better")),
        ({"median": 1.0, "share": 0.04, "backtest_error": 0.05}, set(), ("inconclusive", "worse")),
        ({"median": 1.0, "share": 0.25, "is_noise": True}, set(), ("no difference", "no difference")),
        ({}, {"downtime"}, ("inconclusive", "worse")),
    ],
)
def test_more_redundancy_makes_up_for_no_possible_cost_or_harm(second_replica, cost, suspected, statuses):
    differences = {("x", "today", found.metric): found for found in second_replica.differences}
    differences["x", "today", "nodeHours"] = replace(differences["x", "today", "nodeHours"], **cost)
    goals, metrics = second_replica.goals, {metric.name: metric for metric in second_replica.metrics}
    decisions = {"x": Decision(suspected=suspected)}
    evidence = Evidence(
        names=["today", "x"],
        baseline="today",
        goals=goals,
        outcomes=goals,
        metrics=metrics,
        differences=differences,
        decisions=decisions,
    )
    found = Recommendation(evidence, has_results=True).verdict()
    assert {rank.candidate: (rank.status, rank.face_value) for rank in found.ranking}["x"] == statuses


def test_redundancy_that_moves_to_another_workload_is_no_gain(tmp_path):
    patches = patched("api", replicas=3)["patches"] + patched(replicas=1)["patches"]
    assert compared(tmp_path, {"patches": patches}, deployment("api")).verdict.recommended == "today"
