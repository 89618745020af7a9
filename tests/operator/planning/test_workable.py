"""A change can be applied, its pods are admitted, and its next release can roll out."""

from dataclasses import replace

import pytest

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.judge.checks import rollout as rollout_check
from stowplan_autoscaling.questions.judge.checks.rebuilt import rebuilt_findings
from stowplan_autoscaling.questions.judge.checks.rollout import Releases, rollout_findings
from stowplan_autoscaling.questions.judge.checks.static import static_findings
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from stowplan_operator.planning import plan, prepared
from stowplan_operator.planning.gate import statuses_of
from stowplan_operator.planning.proposal.mistakes import refuse_mistakes
from support.pull_requests import CLASS, HPA, workload
from support.queues import scaled_object

WEB = workload(replicas=2)
POD = ("spec", "template", "spec")


def core(kind, name="one", **spec):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **({"spec": spec} if spec else {})}


def quota(cpu):
    return core("ResourceQuota", hard={"requests.cpu": cpu})


def container(**fields):
    return put(WEB, (*POD, "containers"), [{"name": "app", "image": "app:1", **fields}])


def port(name):
    return container(ports=[{"name": name, "containerPort": 80}])


def service(target):
    return core("Service", selector={"app": "web"}, ports=[{"port": 80, "targetPort": target}])


def claim(size):
    return core("PersistentVolumeClaim", accessModes=["ReadWriteOnce"], resources={"requests": {"storage": size}})


def with_scratch(storage_class):
    template = {"spec": claim("1Gi")["spec"] | {"storageClassName": storage_class}}
    return put(WEB, (*POD, "volumes"), [{"name": "scratch", "ephemeral": {"volumeClaimTemplate": template}}])


def runtime(cpu, name="kata"):
    overhead = {"podFixed": {"cpu": cpu}}
    return core("RuntimeClass", name) | {"apiVersion": "node.k8s.io/v1", "handler": name, "overhead": overhead}


@pytest.fixture
def change(write):
    return lambda same, old, new: write([*same, *old], [*same, *old], [*same, *new])


def loaded(arguments):
    with prepared(*arguments) as written:
        return plan_of(written.source).loaded.values()


def assert_finds(findings, words):
    assert [words in finding.message for finding in findings] == ([True] if words else []), findings


DEFAULT = put(core("ServiceAccount", "default"), ("metadata", "namespace"), "default")
RUNNER = put(DEFAULT, ("metadata", "name"), "runner")
AS_RUNNER = put(WEB, (*POD, "serviceAccountName"), "runner")
IN_KATA = put(WEB, (*POD, "runtimeClassName"), "kata")
FAST = core("StorageClass", "fast") | {"apiVersion": "storage.k8s.io/v1", "provisioner": "disk.example.com"}
AGENT = workload("agent", "DaemonSet")
NOWHERE = put(AGENT, (*POD, "nodeSelector"), {"gpu": "true"})
SET = workload(kind="StatefulSet", serviceName="a")
RENAMED_SERVICE = put(SET, ("spec", "serviceName"), "b")
FORCED = put(RENAMED_SERVICE, ("metadata", "annotations", "kustomize.toolkit.fluxcd.io/force"), "enabled")


@pytest.mark.parametrize(
    ("same", "old", "new", "words"),
    [
        ([DEFAULT], [WEB], [AS_RUNNER], "ServiceAccount default/runner does not exist"),
        ([DEFAULT, AS_RUNNER], [RUNNER], [], "ServiceAccount default/runner does not exist"),
        ([DEFAULT], [WEB], [AS_RUNNER, RUNNER], ""),
        ([], [WEB], [AS_RUNNER, core("ServiceAccount", "other")], ""),
        ([service("http")], [port("http")], [port("web")], "no port named http"),
        ([], [port("http"), service("http")], [port("web"), service("web")], ""),
        ([], [SET], [RENAMED_SERVICE], "spec.serviceName is immutable"),
        ([], [SET], [FORCED], ""),
    ],
)
def test_references_are_checked_without_a_run(change, same, old, new, words):
    review = plan(*change(same, old, new)).review
    assert review.stage == "static"
    assert_finds(review.findings, words)


def test_a_change_that_cannot_be_checked_does_not_pass(write):
    old, new = (put(version, ("spec", "minReadySeconds"), -1) for version in (WEB, AS_RUNNER))
    with pytest.raises(InputError, match="minReadySeconds"):
        plan(*write([DEFAULT], [old], [new]))


def test_an_unknown_scheduler_is_refused_in_terms_of_options(change):
    with pytest.raises(InputError, match=r"schedulerName packer .* --scheduler-config") as raised:
        loaded(change([], [WEB], [put(WEB, (*POD, "schedulerName"), "packer")]))
    assert "spec.schedulerProfiles" not in str(raised.value)


def test_an_account_that_is_newer_than_the_snapshot_exists(write):
    assert plan(*write([DEFAULT, WEB], [WEB, RUNNER], [AS_RUNNER, RUNNER])).review.findings == ()


@pytest.mark.parametrize(
    ("same", "old", "new", "words"),
    [
        ([runtime("1")], [WEB], [IN_KATA], ""),
        ([runtime("8")], [WEB], [IN_KATA], "requests 9 cpu"),
        ([runtime("1", "other")], [WEB], [IN_KATA], "RuntimeClass kata does not exist"),
        ([runtime("1", "other")], [WEB], [IN_KATA, runtime("1")], ""),
        ([WEB], [AGENT], [NOWHERE], "runs on no node"),
        ([WEB], [], [NOWHERE], ""),
        ([WEB], [AGENT], [], ""),
        ([FAST], [WEB], [with_scratch("fast")], ""),
        ([FAST], [WEB], [with_scratch("gp3")], "StorageClass gp3 does not exist"),
        ([], [WEB], [with_scratch("gp3")], ""),
        ([WEB], [claim("2Gi")], [claim("1Gi")], "cannot shrink"),
        ([WEB], [claim("2Gi")], [claim("3Gi")], ""),
        ([WEB], [CLASS], [CLASS | {"value": 6}], "value is immutable"),
    ],
)
def test_classes_claims_and_daemons_are_checked(change, same, old, new, words):
    assert_finds(static_findings(*loaded(change(same, old, new))), words)


@pytest.mark.parametrize(
    ("new", "words"),
    [
        (container(securityContext={"fsGroup": 1}), "fsGroup: unknown field"),
        (container(env=[{"name": "A", "value": 1}]), "must be a string"),
        (WEB | {"apiVersion": "apps/v1beta2"}, "was removed from Kubernetes; use apps/v1"),
        (put(WEB, ("spec", "template", "metadata", "labels", "chart"), "1+b"), "labels.chart"),
    ],
)
def test_only_a_new_mistake_is_refused(new, words):
    with pytest.raises(InputError, match=words):
        refuse_mistakes(ObjectEdit("web.yaml", WEB, new))
    refuse_mistakes(ObjectEdit("web.yaml", new, put(new, ("spec", "replicas"), 5)))


@pytest.mark.parametrize(
    ("same", "old", "new", "hangs", "slowed"),
    [
        ([quota("3")], [WEB], [workload(replicas=3)], "at 3 replicas: ResourceQuota default/one allows 3", ""),
        ([quota("6")], [WEB], [workload(replicas=3)], "", ""),
        ([quota("4")], [WEB], [workload(replicas=4)], "", "at 4 replicas: exceeded quota"),
        ([quota("3")], [WEB], [workload(replicas=3, strategy={"type": "Recreate"})], "", "without a ready pod"),
        ([WEB], [quota("3")], [quota("2")], "and 3 is needed", ""),
        ([WEB], [quota("2500m")], [quota("2")], "", ""),
        ([], [workload()], [workload(cpu="5")], "has 3 free", ""),
        ([], [SET], [workload(kind="StatefulSet", serviceName="a", cpu="5")], "", ""),
    ],
)
def test_a_rollout_counts_if_the_change_holds_it_up(change, same, old, new, hangs, slowed):
    before, after = loaded(change(same, old, new))
    found = rebuilt_findings(Releases(before, {}), Releases(after, {}), changes_between(before, after))
    assert_finds(found.hanging, hangs)
    assert_finds(found.slowed, slowed)


@pytest.mark.parametrize(("same", "words"), [([], ""), ([quota("6")], "allows 6 of requests.cpu")])
def test_only_a_quota_holds_up_a_rollout_where_nodes_are_not_simulated(change, same, words):
    gaps = (new_gap("autopilot", "the cluster creates its own pools"),)
    sides = loaded(change(same, [workload()], [workload(cpu="5")]))
    before, after = (Releases(replace(side, gaps=gaps), {}) for side in sides)
    assert_finds(rollout_findings(before, after, ["Deployment default/web"]).hanging, words)


@pytest.mark.slow
def test_the_answer_names_rollouts_that_were_not_rehearsed(change, monkeypatch):
    monkeypatch.setattr(rollout_check, "_MOST_REHEARSED", 1)
    report = plan(*change([WEB, workload("small", cpu="100m")], [quota("8")], [quota("7")]), seeds=1)
    assert any(text.startswith("It is assumed that Deployment default/small can still") for text in report.premises)


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "codes"), [("5", ["rollout-not-rehearsed"]), ("500m", [])])
def test_a_rehearsal_that_pending_pods_cut_short_withholds_the_verdict(change, monkeypatch, cpu, codes):
    """With 2,000 Pending pods on 2,500 full nodes, each rollout that it waited for took minutes."""
    monkeypatch.setattr("stowplan_autoscaling.cosim.engine.rehearsals.next_release._MOST_FAILED_ATTEMPTS", 0)
    report = plan(*change([], [workload()], [workload(cpu=cpu)]), seeds=1)
    assert [gap.code for gap in report.coverage.gaps_of("proposed") if gap.code.startswith("rollout")] == codes


def test_a_rollout_is_rehearsed_at_the_peak(change):
    peak = {"Deployment default/web": Footprint(peak_replicas=3)}
    before, after = (Releases(side, peak) for side in loaded(change([WEB, HPA], [quota("4")], [quota("3")])))
    assert_finds(rollout_findings(before, after, [], ["default"]).hanging, "at 3 replicas")


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "kind"), [(3, "harm"), (4, "price")])
def test_only_a_rollout_that_hangs_fails_the_gate(change, replicas, kind):
    report = plan(*change([quota(str(replicas))], [WEB], [workload(replicas=replicas)]), seeds=1)
    assert [ruling.kind for ruling in report.rulings if ruling.check == "rollout"] == [kind]
    assert ("harm" in statuses_of(report)) == (kind == "harm")


@pytest.mark.parametrize("old", [[WEB], []], ids=["running", "new"])
def test_a_metric_without_history_freezes_its_workload(change, old):
    trigger = {"type": "rabbitmq", "metadata": {"queueName": "q", "mode": "QueueLength", "value": "5"}}
    scaler = core("ScaledObject", scaleTargetRef={"name": "web"}, triggers=[trigger])
    _, after = loaded(change([CLASS], old, [WEB, scaler | {"apiVersion": "keda.sh/v1alpha1"}]))
    assert [frozen.detail for frozen in after.frozen.workloads] == ["the metric of spec.triggers[0] has no history"]


def test_a_number_in_the_metadata_of_a_trigger_must_be_quoted():
    def scaler(value):
        return scaled_object("web", {"type": "rabbitmq", "metadata": {"queueName": "mail", "value": value}})

    refuse_mistakes(ObjectEdit("web.yaml", scaler("20"), scaler("25")))
    with pytest.raises(InputError, match="value: must be a string"):
        refuse_mistakes(ObjectEdit("web.yaml", scaler("20"), scaler(25)))
