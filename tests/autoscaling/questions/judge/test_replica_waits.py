"""A comparison says how long new replicas wait. In these scenes, a node needs 90 s and a pod 1 s."""

from types import SimpleNamespace

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, steps, visits
from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.cosim.results.coverage import GapReport
from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.answer.waits import wait_rows, wait_sentence
from stowplan_autoscaling.questions.judge.aggregation.waits import stated_wait
from stowplan_autoscaling.questions.judge.verdicts.replica_waits import wait_effect
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from stowplan_autoscaling.questions.runs.measures.scale_ups import ScaleUps, read_scale_ups
from stowplan_autoscaling.questions.runs.measuring import read_measures
from support.in_process import InProcess
from support.keda_scenes import keda, queued
from support.pooled_scenes import WEB, pooled
from support.rush_scene import BOOT, ONE_POD_A_MINUTE, autoscaler, rush
from support.simulations import write

API = "Deployment shop/api"
PLACEHOLDERS = deployment("spare", 6, image="pause:3.10")
PLACEHOLDERS["spec"]["template"]["spec"] |= {"priorityClassName": "spare", "terminationGracePeriodSeconds": 0}
SPARE = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "spare"}, "value": -5}


def compared(folder, scene, *objects, baseline="today"):
    candidates = [{"name": "today"}, {"name": "new", "objects": list(objects)}]
    scene["spec"] |= {"seeds": 1, "candidates": candidates, "baseline": baseline}
    return compare(plan_of(write(folder, scene)), str(folder / "out"), InProcess())


def wait_of(report):
    return next(side.wait for side in report.candidates if not side.is_baseline)


def test_each_replica_waits_for_its_turn_under_a_slow_policy(tmp_path):
    report = compared(tmp_path, rush(nodes=3), autoscaler(behavior=ONE_POD_A_MINUTE))
    wait = wait_of(report)
    assert (wait.workloads, wait.stage, wait.is_clear) == ((WEB,), "autoscaler", True)
    assert wait.before.total == pytest.approx(1, abs=1)
    # The four replicas are ordered after 0, 1, 2 and 3 minutes. The metric may need two syncs to ask for all.
    assert 75 <= wait.after.autoscaler <= 90
    screen, _, details = markdown(answer_of(report)).partition("<details>")
    assert "New replicas of shop/web would wait about" in screen
    assert "Mean seconds until a new replica is ready" in details


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_placeholders_end_the_wait_for_a_node_and_their_removal_brings_it_back(tmp_path, kind):
    added = wait_of(compared(tmp_path, rush(kind=kind), SPARE, PLACEHOLDERS))
    removed = wait_of(compared(tmp_path, rush(kind=kind), SPARE, PLACEHOLDERS, baseline="new"))
    assert (added.workloads, added.stage, added.is_clear) == ((f"{kind} shop/web",), "node", True)
    assert added.before.node == pytest.approx(90, abs=15)
    assert added.after.node < 10
    assert (removed.before, removed.after, removed.is_clear) == (added.after, added.before, True)


def test_the_replicas_of_a_higher_minimum_wait_no_time(tmp_path):
    report = compared(tmp_path, rush(), autoscaler(minReplicas=8))
    assert wait_of(report).after.total == 0
    assert wait_sentence(report.candidates[1]).startswith("The replicas of shop/web would be ready when needed")


@pytest.mark.slow
def test_a_higher_minimum_is_no_harm_to_a_statefulset_whose_pods_start_one_by_one(tmp_path):
    slow_start = {"readinessProbe": {"tcpSocket": {"port": 80}, "initialDelaySeconds": 120}}
    scene, higher = rush(nodes=3, kind="StatefulSet", container=slow_start), autoscaler(minReplicas=10)
    scene["spec"]["duration"] = "15m"
    scene["spec"]["demand"][0] = visits(steps(("0s", 190))) | {"target": scene["spec"]["demand"][0]["target"]}
    higher["spec"]["scaleTargetRef"]["kind"] = "StatefulSet"
    assert not compared(tmp_path, scene, higher).rulings_of("new", "harm")


@pytest.mark.slow
def test_a_lower_minimum_is_no_harm_to_a_statefulset_that_keeps_its_size(tmp_path):
    slow_start = {"readinessProbe": {"tcpSocket": {"port": 80}, "initialDelaySeconds": 120}}
    scene, lower = rush(nodes=3, kind="StatefulSet", container=slow_start), autoscaler(minReplicas=2)
    scene["spec"]["duration"] = "15m"
    scene["spec"]["demand"][0] = visits(steps(("0s", 190))) | {"target": scene["spec"]["demand"][0]["target"]}
    lower["spec"]["scaleTargetRef"]["kind"] = "StatefulSet"
    assert not compared(tmp_path, scene, lower).rulings_of("new", "harm")


@pytest.mark.slow
def test_a_slower_start_is_harm_to_a_statefulset_whose_load_rises_early(tmp_path):
    scene, slower = rush(nodes=3, kind="StatefulSet"), deployment(replicas=4) | {"kind": "StatefulSet"}
    scene["spec"]["duration"] = "15m"
    slower["spec"]["minReadySeconds"] = 240
    harms = compared(tmp_path, scene, slower).rulings_of("new", "harm")
    assert "notRunning.shop/web" in [harm.metric for harm in harms]


@pytest.mark.slow
def test_a_stated_wait_names_the_assumed_boot_time_although_the_change_needs_no_more_nodes(tmp_path):
    scene = rush(behavior={"scaleUp": {"stabilizationWindowSeconds": 180}})
    scene["spec"]["recording"] = {}
    del scene["spec"]["provider"]["boot"]
    report = compared(tmp_path, scene, autoscaler())
    assert wait_of(report).is_clear
    assert [note.is_decisive for note in report.notes if note.code == "boot-time"] == [True]


def test_the_pods_of_a_rollout_do_not_count(tmp_path):
    scene = rush(nodes=3)
    scene["spec"]["demand"] = [visits(steps(("0s", 190)))]
    assert wait_of(compared(tmp_path, scene, deployment(replicas=4, image="web:2"))) is None


def test_of_the_pods_that_a_sync_creates_only_those_that_the_metric_asked_for_count(tmp_path):
    (tmp_path / "series").mkdir()
    (tmp_path / "series/autoscalers.csv").write_text("autoscaler,seconds,current,proposed,desired\nshop/web,15,4,5,8\n")
    header = "workload,created,waiting_controller,scheduled,ready,ended\n"
    (tmp_path / "pods.csv").write_text(header + f"{WEB},15,0,15,20,\n" * 4)
    assert read_scale_ups(str(tmp_path), {"shop/web": WEB}, (), 60) == {WEB: ScaleUps(pods=1, start=5)}


@pytest.mark.slow
def test_autoscaled_placeholders_do_not_count(tmp_path):
    scene = rush()
    scene["spec"]["duration"] = "1m"
    compared(tmp_path, scene, SPARE, PLACEHOLDERS, hpa("spare"))
    (measures,) = tmp_path.glob("out/runs/new/*/measures.json")
    assert list(read_measures(str(measures.parent)).scale_ups) == [WEB]


def test_keda_from_zero_waits_for_a_node_unless_a_replica_stays(tmp_path):
    def scaled(minimum):
        trigger = {"type": "redis", "metadata": {"listName": "work", "listLength": "500"}}
        return keda("ScaledObject", trigger, minReplicaCount=minimum, cooldownPeriod=10)

    bursts = [point for start in (180, 540, 900) for point in ((f"{start}s", 1), (f"{start + 10}s", 0))]
    work = queued(rate=steps(("0s", 0), *bursts))["spec"]
    load = {"demand": work["demand"], "metrics": work["metrics"], "duration": "19m"}
    wait = wait_of(compared(tmp_path, pooled(deployment(replicas=0), scaled(0), provider=BOOT, **load), scaled(1)))
    assert (wait.stage, wait.is_clear, wait.after.total) == ("node", True, 0)
    assert wait.before.node == pytest.approx(90, abs=15)


def test_a_policy_that_sits_out_the_rush_gets_no_credit_for_the_nodes_that_it_never_needs(tmp_path):
    scene = rush(nodes=2, maxReplicas=20)
    scene["spec"]["demand"] = [visits(steps(("0s", 190), ("3m", 690), ("5m", 190)))]
    rarely = {"scaleUp": {"policies": [{"type": "Pods", "value": 4, "periodSeconds": 900}]}}
    wait = wait_of(compared(tmp_path, scene, autoscaler(maxReplicas=20, behavior=rarely)))
    assert wait.after.total < wait.before.total / 3
    assert not wait.is_clear


def runs(*means, stage="autoscaler", pods=10, replicas=5, of_api=10):
    """Return a run for each mean wait of shop/web."""
    footprints = dict.fromkeys((WEB, API), Footprint(pods=replicas))
    api = ScaleUps(pods=10, start=10 * of_api)
    of_web = [ScaleUps(pods=pods, **{stage: pods * mean}) for mean in means]
    return [SimpleNamespace(scale_ups={WEB: web, API: api}, footprints=footprints) for web in of_web]


@pytest.mark.parametrize(
    ("before", "after", "is_clear"),
    [
        pytest.param(runs(40), runs(61), True, id="just enough"),
        pytest.param(runs(5), runs(24), False, id="under 20 s"),
        pytest.param(runs(100), runs(149), False, id="under 1.5 times"),
        pytest.param(runs(100, of_api=99), runs(140, pods=20, replicas=6, of_api=99), False, id="a similar mean"),
        pytest.param(runs(40, replicas=6), runs(80, pods=6), False, id="a similar sum"),
        pytest.param(runs(10, pods=2), runs(90, pods=2), False, id="two pods"),
        pytest.param(runs(10, 50), runs(60, 120), False, id="seeds that vary"),
        pytest.param(runs(30, stage="node"), runs(85, stage="node"), False, id="a node, under threefold"),
        pytest.param(runs(30, stage="node"), runs(95, stage="node"), True, id="a node, threefold"),
    ],
)
def test_only_a_large_and_steady_difference_is_clear(before, after, is_clear):
    assert wait_effect(before, after, {WEB}).is_clear is is_clear
    assert wait_effect(after, before, {WEB}).is_clear is is_clear


def test_an_uncertain_gain_at_the_nodes_does_not_hide_a_clear_one_at_the_hpa():
    before, after = runs(0), runs(0)
    before[0].scale_ups[WEB] = ScaleUps(pods=10, autoscaler=440, node=830)
    after[0].scale_ups[WEB] = ScaleUps(pods=10, autoscaler=30, node=300)
    assert wait_effect(before, after, {WEB}).is_clear


@pytest.mark.parametrize(("pods", "is_clear"), [(5, True), (7, False)])
def test_replicas_that_already_run_are_no_chance_of_the_nodes(pods, is_clear):
    cold, warm = runs(90, stage="node"), runs(80, stage="node", pods=pods, replicas=6)
    assert wait_effect(warm, cold, {WEB}).is_clear is is_clear


@pytest.mark.parametrize(("before", "after"), [(900, 900), (10, 90)])
def test_a_changed_workload_is_not_lost_among_others(before, after):
    wait = wait_effect(runs(10, of_api=before), runs(90, of_api=after), {WEB})
    assert (wait.workloads, wait.is_clear) == ((WEB,), True)


def test_one_workload_is_named_only_if_it_has_most_of_the_difference():
    assert wait_effect(runs(10), runs(10, of_api=90), {WEB}).workloads == (API,)
    assert wait_effect(runs(10), runs(90, of_api=90), ()).workloads == (API, WEB)


def test_the_table_tells_replicas_that_already_run_from_a_faster_start():
    def last_row(after):
        return wait_rows(SimpleNamespace(wait=wait_effect(runs(60, stage="start"), after, {WEB})))[-1][:3]

    assert last_row(runs(60, stage="start", pods=3, replicas=9)) == ("Needed replicas that already run", "0%", "70%")
    assert last_row(runs(20, stage="start", pods=9, replicas=6)) == ("Of that, for the pod to start", "60 s", "20 s")


def test_a_run_of_only_the_changed_workloads_does_not_know_the_wait_for_a_node():
    assert not wait_effect(runs(0, stage="node"), runs(90, stage="node"), {WEB}, has_nodes=False).is_clear
    wait = wait_effect(runs(90), runs(10), {WEB}, has_nodes=False)
    assert wait_sentence(SimpleNamespace(wait=wait)).endswith("about 10 s, instead of 90 s, if the nodes have room.")


@pytest.mark.parametrize(
    ("after", "control", "doubt", "is_clear"),
    [
        (200, runs(60), {}, True),
        (200, runs(190), {}, False),
        (200, [], {"gaps": [GapReport(part="fit", code="no-history", reason="no peak is known")]}, False),
        (200, [], {"gaps": [GapReport(part="fit", code="poor-backtest", reason="the backtest is 12% off")]}, True),
        (200, [], {"does_harm": True}, True),
        (10, [], {"does_harm": True}, False),
    ],
)
def test_a_restart_a_gap_or_harm_may_explain_the_difference(after, control, doubt, is_clear):
    evidence = SimpleNamespace(untouched=runs(60), changed=runs(after), control=control)
    facts = {"has_nodes": True, "gaps": [], "does_harm": False} | doubt
    assert stated_wait(evidence, {WEB}, **facts).is_clear is is_clear
