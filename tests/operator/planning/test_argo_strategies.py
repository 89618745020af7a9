"""A blue-green Rollout, or a canary with traffic routing, keeps all of its old pods until the new ones are ready."""

import pytest

from stowplan_autoscaling.cosim.loading.schema.fields import RULES
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.converters import CONVERTERS
from stowplan_autoscaling.questions.judge.checks.rollout import Releases, rollout_findings
from stowplan_operator.planning import plan, prepared
from stowplan_operator.planning.gate import statuses_of
from support.commands import invoke
from support.edits import proposed, snapshot_of
from support.pull_requests import workload

BLUE_GREEN = {"blueGreen": {"activeService": "web"}}
ROUTING = {"trafficRouting": {"istio": {"virtualService": {"name": "hunter2"}}}}
ROUTED = {"canary": {**ROUTING, "maxSurge": 0, "maxUnavailable": 1}}
DYNAMIC = {"canary": {**ROUTING, "dynamicStableScale": True}}
QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "q"},
    "spec": {"hard": {"requests.cpu": "7"}},
}


def dynamic(*weights, whole=100, **more):
    steps = [step for weight in weights for step in ({"setWeight": weight}, {"pause": {}})]
    routing = {**ROUTING["trafficRouting"], "maxTrafficWeight": whole}
    return {"canary": {"trafficRouting": routing, "dynamicStableScale": True, "steps": steps, **more}}


def rollout(strategy, cpu="1", replicas=3):
    return workload(kind="Rollout", cpu=cpu, replicas=replicas, strategy=strategy) | {
        "apiVersion": "argoproj.io/v1alpha1"
    }


def sides(arguments):
    with prepared(*arguments) as written:
        return [Releases(side, {}) for side in plan_of(written.source).loaded.values()]


@pytest.mark.parametrize(
    ("strategy", "cpu", "others", "fix"),
    [
        (BLUE_GREEN, "1500m", [], "make room for 3 more pods"),
        (ROUTED, "1500m", [], "make room for 3 more pods"),
        (BLUE_GREEN, "1300m", [QUOTA], "make room in the quota for 3 more pods"),
        (BLUE_GREEN, "1300m", [], ""),
        (ROUTED, "1300m", [], ""),
        (DYNAMIC, "1500m", [], "make room for 3 more pods"),
        (dynamic(50), "1500m", [], ""),
        (dynamic(50, 0), "1500m", [], "make room for 3 more pods"),
        (dynamic(50), "1700m", [], "make room for 2 more pods"),
        (dynamic(33, 66), "1700m", [], "make room for 2 more pods"),
        (dynamic(1, 2, whole=3), "1700m", [], ""),
        (dynamic(1, 2, whole=3), "2100m", [], "make room for 1 more pod"),
        ({"canary": {}}, "1500m", [], ""),
    ],
)
def test_the_next_rollout_needs_room_for_both_revisions(write, strategy, cpu, others, fix):
    """The node has 8 cores: enough for six pods of 1300m, and for five of 1500m."""
    old, new = rollout(strategy), rollout(strategy, cpu)
    found = rollout_findings(*sides(write([old, *others], [old], [new])), ["Deployment default/web"])
    assert [finding.fix.partition(",")[0] for finding in found.hanging] == ([fix] if fix else [])
    assert {finding.cause for finding in found.hanging} <= {"canary-step", "keeps-old-pods"}
    assert not any("maxSurge" in finding.fix for finding in found.hanging)
    assert not found.slowed


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "is_harm"), [("1500m", True), ("1300m", False)])
def test_a_blue_green_rollout_without_room_fails_the_gate(write, cpu, is_harm):
    old = rollout(BLUE_GREEN)
    assert ("harm" in statuses_of(plan(*write([old], [old], [rollout(BLUE_GREEN, cpu)]), seeds=1))) == is_harm


REQUIRED = {"antiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {}}}
PREFERRED = {"antiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": {"weight": 1}}}
EXPERIMENT = {"canary": {"steps": [{"experiment": {"templates": [{"name": "hunter2", "specRef": "canary"}]}}]}}


@pytest.mark.parametrize(
    ("strategy", "left_out"),
    [
        (EXPERIMENT, "experiment step"),
        ({"canary": REQUIRED}, "required antiAffinity"),
        ({"blueGreen": REQUIRED}, "required antiAffinity"),
        ({"blueGreen": {"previewReplicaCount": 4}}, "4 canary or preview replicas"),
        ({"canary": {**ROUTING, "steps": [{"setCanaryScale": {"replicas": 4}}]}}, "4 canary or preview replicas"),
        (dynamic(50, minPodsPerReplicaSet=2), "minPodsPerReplicaSet"),
        ({"blueGreen": {"previewReplicaCount": 1, **PREFERRED}}, ""),
        ({"canary": {**ROUTING, "steps": [{"setCanaryScale": {"weight": 100}}], "minPodsPerReplicaSet": 2}}, ""),
        ({"canary": {"steps": [{"setWeight": 20}, {"pause": {}}], "canaryMetadata": {"labels": {"a": "b"}}}}, ""),
    ],
)
def test_what_a_rollout_needs_beyond_the_run_is_a_gap_for_a_change_of_its_size(write, strategy, left_out):
    old, new = rollout(strategy), rollout(strategy, "1100m")
    found = rollout_findings(*sides(write([old], [old], [new])), ["Deployment default/web"])
    assert [left_out in gap.reason for gap in found.gaps] == ([True] if left_out else [])


@pytest.mark.parametrize(("cores", "is_gap"), [("8", False), ("6", True)])
def test_that_gap_counts_for_an_unchanged_workload_only_if_it_may_lose_room(write, cores, is_gap):
    quota = {**QUOTA, "spec": {"hard": {"requests.cpu": cores}}}
    found = rollout_findings(*sides(write([rollout(EXPERIMENT), QUOTA], [QUOTA], [quota])), [], ["default"])
    assert bool(found.gaps) == is_gap


def test_placement_by_an_ephemeral_label_is_a_gap():
    value = rollout({"canary": {"stableMetadata": {"labels": {"role": "stable"}}}})
    value["spec"]["template"]["spec"]["topologySpreadConstraints"] = [{"matchLabelKeys": ["role"]}]
    assert "ephemeral labels" in CONVERTERS["Rollout"].left_out(*snapshot_of([value]))[0]


@pytest.mark.slow
@pytest.mark.parametrize("is_new", [False, True])
def test_the_gap_withholds_the_verdict(write, is_new):
    old = [workload("other")] if is_new else [rollout(EXPERIMENT)]
    report = plan(*write(old, old, [*old[:is_new], rollout(EXPERIMENT, "1100m")]), seeds=1)
    assert "rollout-not-simulated" in [gap.code for gap in report.coverage.gaps_of("proposed")]


@pytest.mark.parametrize(
    ("strategy", "left_out"),
    [(dynamic(50), ["its steps"]), ({"canary": PREFERRED}, ["its antiAffinity"]), (EXPERIMENT, []), (ROUTED, [])],
)
def test_a_snapshot_of_an_earlier_version_lacks_the_needs_also_when_it_is_stored_again(strategy, left_out):
    (stored,) = snapshot_of([rollout(strategy)])
    assert snapshot_of([stored]) == [stored]
    stored.pop("status", None)
    parts = CONVERTERS["Rollout"].left_out(*snapshot_of([stored]))
    assert [part.partition(",")[0] for part in parts] == left_out


@pytest.mark.parametrize(
    ("old", "new", "is_gap"),
    [
        ({"canary": {}}, BLUE_GREEN, True),
        (dynamic(50), dynamic(80), True),
        (dynamic(50), dynamic(50, canaryService="next"), False),
    ],
)
@pytest.mark.slow
def test_a_change_of_the_strategy_is_not_evaluated_unless_it_has_no_effect(write, old, new, is_gap):
    report = plan(*write([rollout(old)], [rollout(old)], [rollout(new)]), seeds=1)
    assert ("not-evaluated" in statuses_of(report)) == is_gap


def test_an_answer_without_runs_names_the_real_kind(write):
    old = rollout(BLUE_GREEN)
    write([old], [old], [rollout(BLUE_GREEN, "100")])
    options = "--snapshot cluster.yaml --no-prometheus --base base.yaml -f new.yaml --fail-on harm --results out"
    text = invoke("plan", *options.split(), code=3).output
    assert "Harm: pods of Rollout default/web would find no node." in text
    assert "Deployment" not in text
    assert "Simulated" not in text


@pytest.mark.slow
def test_a_rollout_is_told_from_the_deployment_of_its_name_that_holds_its_template(write):
    holder, old = workload(cpu="1", replicas=0), rollout(BLUE_GREEN)
    del old["spec"]["template"]
    old["spec"]["workloadRef"] = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    write([old, holder], [holder], [holder])
    options = "--snapshot cluster.yaml --no-prometheus --set deploy/web:cpu=1500m --seeds 1 -j1 --no-report"
    text = invoke("plan", *options.split(), "--results", "out").output
    assert "Rollout default/web" in text.partition("Harm: ")[2].partition("\n\n")[0]
    assert "Deployment default/web   requests.cpu" in text


def test_every_field_of_the_crd_is_accounted_for(repository):
    """A field that only the rule for the whole strategy covers could need room without anybody knowing."""
    lines = (repository / "tests/support/rollout_fields.txt").read_text().splitlines()
    paths = {line for line in lines if not line.startswith("#")}
    own = {f"spec.{path}" for path in CONVERTERS["Rollout"].effects}
    assert paths - own - RULES["apps", "Deployment"].keys() == {
        "spec.template",
        "spec.strategy.canary",
        "spec.strategy.blueGreen",
    }
    assert own <= paths


def test_a_snapshot_says_only_that_traffic_is_routed():
    (stored,) = snapshot_of([rollout(DYNAMIC)])
    assert stored["spec"]["strategy"] == {"canary": {"trafficRouting": {}, "dynamicStableScale": True}}


def test_set_cannot_remove_the_routing_since_no_undo_could_restore_it():
    with pytest.raises(InputError, match="do not hold this field"):
        proposed([rollout(ROUTED)], sets=["ro/web:spec.strategy.canary.trafficRouting=null"])
