"""A check that did not run has not passed, and what a change does not need blocks nothing."""

import json
from copy import deepcopy

import numpy as np
import pytest
from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.notes import note
from stowplan_autoscaling.questions.answer.rests_on import rests_on
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.quality.missing_usage import check_usage
from stowplan_autoscaling.questions.fitting.snapshot import Owners, key_of
from stowplan_autoscaling.questions.fitting.workloads import workloads_of
from stowplan_autoscaling.questions.judge.aggregation import assembling
from stowplan_autoscaling.questions.judge.checks import rollout
from stowplan_autoscaling.questions.judge.verdicts.no_effect import no_effect
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.plan.comparison import read_comparison
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling
from stowplan_operator.planning import Inputs, driver, stages
from stowplan_operator.sources.prometheus import PrometheusError
from support.drill_clusters import Cluster
from support.eks_dump import stored, workload
from support.priced_clusters import grouped, invoke, plan
from support.short_plans import coarsen_runs
from support.weeks import MIB, TwoWeeks, on_days

GATE = "--fail-on=harm,not-evaluated"
STATUS = "configmaps/cluster-autoscaler-status"
BEYOND_VIEW = (
    "persistentvolumes,priorityclasses.scheduling.k8s.io,storageclasses.storage.k8s.io,runtimeclasses.node.k8s.io,"
    "mutatingwebhookconfigurations.admissionregistration.k8s.io,nodepools.karpenter.sh"
)


@pytest.fixture
def coarse_runs(monkeypatch):
    coarsen_runs(monkeypatch)


def checks(folder):
    report = read_comparison((folder / "out/comparison.json").read_bytes())
    return {check.name: check.result for check in report.candidates[1].outcome.checks}


def forbid(cluster, resources):
    metadata = {"name": "stowplan-snapshot"}
    cluster.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"forbidden": resources}})
    return cluster


def commit(folder, old, **pod):
    """Write a workload with a new image and other fields of its pod, and return the options for that commit."""
    new = deepcopy(old)
    new["spec"]["template"]["spec"]["containers"][0]["image"] = "web:2"
    new["spec"]["template"]["spec"] |= pod
    for name, value in (("old.json", old), ("new.json", new)):
        (folder / name).write_text(json.dumps(value))
    return "--base", folder / "old.json", "-f", folder / "new.json"


def test_a_pass_says_what_it_rests_on_and_a_stage_that_is_skipped_in_silence_passes_nothing(tmp_path, monkeypatch):
    cluster, change = Cluster(3).deployment("web", 3), "--set=deploy/web:replicas=4"
    assert "There is no history" in plan(tmp_path, cluster, change, GATE)
    assert checks(tmp_path) == {"cluster": "ran", "replay": "ran", "peak": "not-run", "rollouts": "ran"}
    monkeypatch.setattr(driver, "STAGES", [stage for stage in stages.STAGES if stage is not stages.usual_peak])
    assert 'Not evaluated: the check "peak" did not run' in plan(tmp_path, cluster, change, GATE, code=3)


@pytest.mark.parametrize(
    ("forbidden", "pod", "code"),
    [
        ("serviceaccounts", {"serviceAccountName": "absent"}, 3),
        ("namespaces", {"hostPID": True}, 3),
        ("serviceaccounts,namespaces,cronjobs.batch", {}, 0),
        (BEYOND_VIEW, {}, 0),
    ],
)
def test_a_forbidden_kind_blocks_the_changes_whose_checks_read_it(tmp_path, forbidden, pod, code):
    cluster = forbid(Cluster(3).deployment("web", 3), forbidden)
    *_, flag, file = commit(tmp_path, cluster.of("Deployment")[0], **pod)
    text = plan(tmp_path, cluster, "-q", "--quick", flag, file, GATE, code=code)
    assert text.startswith(f"Not evaluated: the snapshot lacks {forbidden}" if code else "No harm found")


@pytest.mark.slow
@pytest.mark.shares_runs
@pytest.mark.usefixtures("coarse_runs")
def test_a_memory_peak_of_another_day_leaves_the_check_of_the_peak_open(tmp_path):
    weeks = TwoWeeks().app("web", 0.2, memory=on_days([3, 10], 1000 * MIB, 100 * MIB), limits={"memory": "8Gi"})
    options = "--snapshot", weeks.write(tmp_path / "day.stowplan"), "--results", tmp_path / "out", "--no-report"
    invoke("plan", "--quick", *options, "--seeds=1", "-j1", "--set=deploy/web:memoryLimit=1050Mi", GATE, code=3)
    assert checks(tmp_path).items() >= {"peak": "not-run", "replay": "ran"}.items()


@pytest.mark.slow
@pytest.mark.parametrize(("keeps_app", "code"), [(True, 0), (False, 3)])
@pytest.mark.shares_runs
@pytest.mark.usefixtures("coarse_runs")
def test_the_limit_of_a_new_container_is_a_cut_only_if_it_replaces_another(tmp_path, keeps_app, code):
    weeks = TwoWeeks(days=3).app("web", 0.2, pods=3)
    web = next(value for value in weeks.cluster.objects if value["kind"] == "Deployment")
    [app] = web["spec"]["template"]["spec"]["containers"]
    added = app | {"name": "logs", "resources": {"requests": {"cpu": "1"}, "limits": {"cpu": "2"}}}
    change = commit(tmp_path, web, containers=[app, added] if keeps_app else [added])
    options = "--snapshot", weeks.write(tmp_path / "day.stowplan"), "--results", tmp_path / "out", "--no-report"
    answer = invoke("plan", "--quick", *options, "--seeds=1", "-j1", *change, GATE, code=code)
    assert ("lowers capacity" in " ".join(answer.stdout.split())) == bool(code)


@pytest.mark.slow
@pytest.mark.shares_runs
@pytest.mark.usefixtures("coarse_runs")
def test_a_container_that_becomes_a_native_sidecar_with_a_limit_is_cut(tmp_path):
    weeks = TwoWeeks(days=3).app("web", 0.2, pods=3)
    web = next(value for value in weeks.cluster.objects if value["kind"] == "Deployment")
    [app] = web["spec"]["template"]["spec"]["containers"]
    sidecar = app | {"restartPolicy": "Always", "resources": {**app["resources"], "limits": {"cpu": "2"}}}
    change = commit(tmp_path, web, containers=[app | {"name": "front"}], initContainers=[sidecar])
    options = "--snapshot", weeks.write(tmp_path / "day.stowplan"), "--results", tmp_path / "out", "--no-report"
    answer = invoke("plan", "--quick", *options, "--seeds=1", "-j1", *change, GATE, code=3)
    assert "lowers capacity" in " ".join(answer.stdout.split())


def test_a_static_check_does_not_need_prometheus(tmp_path, monkeypatch):
    def unreachable(*_):
        raise PrometheusError("Prometheus: it is down")

    monkeypatch.setattr(Inputs, "endpoint", unreachable)
    cluster = Cluster(3).deployment("web", 3)
    cluster.add({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": stored("Pod", "other", {})["metadata"]})
    cluster.write(tmp_path)
    options = ["--snapshot", tmp_path / "cluster.json", "--results", tmp_path / "out", "--no-report", GATE]
    for account, code, word in (("other", 0, "No harm found"), ("absent", 3, "Harm")):
        change = commit(tmp_path, cluster.of("Deployment")[0], serviceAccountName=account)
        assert invoke("plan", *options, *change, code=code).stdout.startswith(word)


@pytest.mark.parametrize(("key", "code"), [("acme.com/deployed-at", 0), ("acme.com/agent-cpu", 3)])
def test_forbidden_webhooks_block_only_an_annotation_that_may_size_a_pod(tmp_path, key, code):
    cluster = forbid(Cluster(3).deployment("web", 3, annotations={key: "1"}), BEYOND_VIEW)
    options = commit(tmp_path, cluster.of("Deployment")[0])
    new = json.loads((tmp_path / "new.json").read_text())
    new["spec"]["template"]["metadata"]["annotations"][key] = "2"
    (tmp_path / "new.json").write_text(json.dumps(new))
    assert ("lacks mutatingwebhook" in plan(tmp_path, cluster, "-q", *options, GATE, code=code)) == bool(code)


@pytest.mark.parametrize(("edit", "code"), [("resourcequota/all:spec.hard.pods=8", 3), ("deploy/web:cpuLimit=2", 0)])
def test_forbidden_cron_jobs_block_a_lower_quota_and_not_a_higher_limit(tmp_path, edit, code):
    cluster = forbid(Cluster(3).deployment("web", 3), "cronjobs.batch")
    cluster.add(stored("ResourceQuota", "all", {"hard": {"pods": "50"}}))
    assert ("lacks cronjobs" in plan(tmp_path, cluster, "-q", f"--set={edit}", GATE, code=code)) == bool(code)


@pytest.mark.parametrize(
    ("is_named", "pod", "code", "said"),
    [
        (True, {"serviceAccountName": "other"}, 3, "Not evaluated: the cluster could not be read"),
        (True, {}, 0, "No harm found"),
        (False, {"serviceAccountName": "other"}, 3, "Not evaluated: the cluster could not be read"),
    ],
)
def test_a_cluster_that_cannot_be_read_passes_no_static_check(tmp_path, monkeypatch, is_named, pod, code, said):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "absent") if is_named else "")
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    change = commit(tmp_path, workload("Deployment", "web", 3), **pod)
    assert said in invoke("plan", *change, "--results", tmp_path / "out", "--no-report", GATE, code=code).stdout


@pytest.mark.parametrize(
    ("forbidden", "replicas", "code", "headline"),
    [
        (STATUS, 9, 3, "Not evaluated: node group main would grow to 3 nodes"),
        ("", 9, 0, "Caution: node group main would grow to 3 nodes"),
        (STATUS, 5, 0, "No harm found"),
    ],
)
def test_a_group_without_a_known_maximum_does_not_grow_in_silence(tmp_path, forbidden, replicas, code, headline):
    cluster = grouped([("main", 2, 1, 2)]).deployment("web", 4, cpu="1")
    cluster.items.remove(*cluster.of("ConfigMap"))
    change = f"--set=deploy/web:replicas={replicas}"
    assert plan(tmp_path, forbid(cluster, forbidden), "-q", "--quick", change, GATE, code=code).startswith(headline)


@pytest.mark.parametrize(("quota", "code", "said"), [("12Gi", 3, "shop/cache"), ("30Gi", 0, "Only 2 of 3 rollouts")])
def test_the_rehearsed_rollouts_have_the_largest_pod_by_the_bounded_resource(tmp_path, monkeypatch, quota, code, said):
    monkeypatch.setattr(rollout, "_MOST_REHEARSED", 2)
    cluster = Cluster(3).deployment("web", 1).deployment("api", 1)
    cache = workload("Deployment", "cache", 1, cpu="100m")
    cache["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "100m", "memory": "6Gi"}}
    cluster.running(cache)
    cluster.add(stored("ResourceQuota", "all", {"hard": {"requests.memory": "50Gi"}}))
    lower = stored("ResourceQuota", "all", {"hard": {"requests.memory": quota}})
    (tmp_path / "quota.json").write_text(json.dumps(lower))
    assert said in plan(tmp_path, cluster, "-q", "-f", tmp_path / "quota.json", GATE, code=code)


@pytest.mark.parametrize(
    ("ready", "reporting", "minutes_without_scrapes", "is_missing"),
    [
        pytest.param(6, 3, 0, True, id="half of the pods are not scraped"),
        pytest.param(6, 5, 0, False, id="one of six is not"),
        pytest.param(3, 3, 0, False, id="the others are not ready"),
        pytest.param(6, 6, 10, False, id="a restart of Prometheus"),
        pytest.param(6, 6, 20, True, id="half of the window"),
    ],
)
def test_usage_is_missing_if_over_a_fifth_of_the_ready_pods_report_none(
    ready, reporting, minutes_without_scrapes, is_missing
):
    db = workload("StatefulSet", "db", 6)
    labels = {"namespace": "shop", "owner_kind": "StatefulSet", "owner_name": "db", "statefulset": "db"}
    times = np.delete(np.arange(41) * 60.0, slice(5, 5 + minutes_without_scrapes))
    values = {Signal.CPU: 1, Signal.PODS: reporting, Signal.READY_PODS: ready, Signal.STATEFULSET_REPLICAS: 6}
    signals = {signal: [Series(labels, times, np.full(len(times), float(value)))] for signal, value in values.items()}
    history = History(start=0, end=2400, step=60, coarse_step=60, rate_window=120, signals=signals)
    owners, out = Owners([db], history), Output()
    check_usage(workloads_of({key_of(db): db}, history, owners), [db], history, owners, out)
    assert [gap["workloads"] for gap in out.recording.get("gaps", [])] == (
        [["StatefulSet shop/db"]] if is_missing else []
    )


@pytest.mark.slow
@pytest.mark.every_case
@pytest.mark.parametrize(("replicas", "is_cut"), [(2, True), (4, False)])
@pytest.mark.shares_runs
@pytest.mark.usefixtures("coarse_runs")
def test_a_short_history_is_not_recorded_as_a_check_of_the_peak(tmp_path, replicas, is_cut):
    recording = TwoWeeks(days=3).app("web", 0.2, pods=3).write(tmp_path / "day.stowplan")
    options = "--snapshot", recording, "--results", tmp_path / "out", "--seeds=1", "--no-report", "-j1", "-ojson"
    answer = json.loads(invoke("plan", "--quick", *options, f"--set=deploy/web:replicas={replicas}").stdout)
    (peak,) = (check for check in answer["candidates"][1]["outcome"]["checks"] if check["name"] == "peak")
    assert (peak["result"], peak["isCaution"]) == ("not-run", is_cut)
    assert "only 3 days" in peak["reason"]
    report = read_comparison((tmp_path / "out/comparison.json").read_bytes())
    assert "there was no busier time" in rests_on(report)
    for code, said in (("peak-not-lent", "could not be replayed"), ("single-peak", "it is not usual")):
        assert said in rests_on(replace(report, notes=(note(code, "web was busier"),)))


def test_the_short_history_of_a_stored_result_is_no_effect_of_its_change(tmp_path):
    plan(tmp_path, Cluster(3).deployment("web", 3).hpa("web", 3, "330m", 20), "--set=hpa/web:max=19")
    report = read_comparison((tmp_path / "out/comparison.json").read_bytes())
    ruling = Ruling(candidate="proposed", kind="price", text="leaves less room for a peak", check="history")
    assert no_effect(Subject(replace(report, rulings=(ruling,)), report.candidates[1])) is not None


def test_each_group_without_a_known_maximum_has_its_record(tmp_path):
    cluster = grouped([("main", 2, 1, 2), ("other", 2, 1, 2)])
    for group in ("main", "other"):
        cluster.deployment(group, 1, cpu="1")
        cluster.of("Deployment")[-1]["spec"]["template"]["spec"]["nodeSelector"] = {
            "eks.amazonaws.com/nodegroup": group
        }
    cluster.items.remove(*cluster.of("ConfigMap"))
    text = " ".join(plan(tmp_path, cluster, "-q", "--set=deploy/shop/*:replicas=9", GATE).split())
    assert "node group main may have 3 nodes, and check that node group other may have 3 nodes" in text


def test_a_change_of_the_scheduler_does_not_pass_without_the_check_of_its_profile(tmp_path, monkeypatch):
    cluster, change = Cluster(3).deployment("web", 3), "--set=scheduler:scoring=MostAllocated"
    monkeypatch.setattr(assembling, "profile_check", lambda _: assembling.CheckReport(name="replay"))
    assert 'the check "profile" did not run' in plan(tmp_path, cluster, "--quick", change, GATE, code=3)
