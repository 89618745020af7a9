"""Outages, waits and slow scale-ups that have ended, from a real store up to the answer."""

import json
from dataclasses import replace

import numpy as np
import pytest

from stowplan_autoscaling.cosim.results.findings import is_broken
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.fitting import Settings, write_directory
from stowplan_autoscaling.questions.fitting.history import Signal
from stowplan_autoscaling.questions.judge.today.short_run import Suspects
from stowplan_autoscaling.questions.plan.without_replay import describe_cluster
from stowplan_operator.handlers.simulations.runner.summary import summary_of
from stowplan_operator.planning.fitting import analyze_and_fit
from stowplan_operator.planning.question import Answer
from stowplan_operator.sources.prometheus import Client, Credentials, direct_endpoint, read_history
from stowplan_operator.sources.prometheus.queries import Queries
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster, hpa

pytestmark = pytest.mark.slow

HOUR = 3600
GAP = range(START + 2700, START + 3180)


def add(cluster, name, lives, kind="Deployment", wanted=None, load=0.1):
    """A pod is bound when its life begins. `wanted` has the times at which the replicas rose, if that was earlier."""
    first, times = len(cluster.lines), cluster.times
    labels = {"namespace": NAMESPACE, kind.lower(): name}
    cluster.workload(name, lives, load, kind=kind)
    if wanted:
        metric = cluster.lines.pop(first).partition("{")[0]
        cluster.series(metric, 1 + sum(times >= time for time in wanted), **labels)
    ready = sum((times >= life.ready) & (times < life.deleted) for life in lives)
    cluster.series(f"kube_{kind.lower()}_status_replicas_ready", ready, **labels)


def replaced(seconds, at=600):
    return [Life(deleted=at), Life(at, at + seconds)]


def add_release(cluster, name, seconds):
    add(cluster, name, replaced(seconds))
    cluster.lines = [
        line.replace(f"{name}-abc", f"{name}-old") if f'"{name}-abc-0"' in line else line for line in cluster.lines
    ]
    owner = {"owner_kind": "Deployment", "owner_name": name}
    cluster.series("kube_replicaset_owner", 1, namespace=NAMESPACE, replicaset=f"{name}-old", **owner)


def add_rollout(cluster, name, old_ready):
    """Its new ReplicaSet has no ready pod for six minutes."""
    first, rollout = len(cluster.lines), {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout"}
    cluster.workload(name, replaced(360), 0.1)
    del cluster.lines[first : first + 2]
    workload, replica_set, _ = cluster.objects[-3:]
    workload |= {**rollout, "spec": {**workload["spec"], "strategy": {"canary": {}}}}
    replica_set["metadata"]["ownerReferences"][0] |= rollout
    new_ready = 1 * ((cluster.times < 600) | (cluster.times >= 960))
    for suffix, wanted, ready in (("abc", 1, new_ready), ("old", old_ready, old_ready)):
        labels = {"namespace": NAMESPACE, "replicaset": f"{name}-{suffix}"}
        cluster.series("kube_replicaset_owner", 1, owner_kind="Rollout", owner_name=name, **labels)
        cluster.series("kube_replicaset_spec_replicas", wanted, **labels)
        cluster.series("kube_replicaset_status_ready_replicas", ready, **labels)


def add_ramp(cluster, name, step, at=600):
    """The load jumps from two replicas' worth to twelve, and the replicas rise by one a minute."""
    lives = [Life(), Life(), *(Life(time, time + 10) for time in range(at + 60, min(at + 660, HOUR), 60))]
    add(cluster, name, lives, load=lambda seconds: np.where(seconds < at, 0.7, 4.2))
    cluster.add(hpa(name, behavior={"scaleUp": {"policies": [{"type": "Pods", "value": step, "periodSeconds": 60}]}}))


@pytest.fixture(scope="module")
def cluster():
    cluster = RecordedCluster(HOUR)
    cluster.node("node-0", cpu=64)
    cluster.node("node-1", cpu=64, created=2070)
    add(cluster, "healthy", [Life()] * 5)
    add(cluster, "down", replaced(300))
    add(cluster, "down-twice", [Life(deleted=600), Life(600, 840, 1200), Life(1200, 1320)])
    add(cluster, "only-available", replaced(300))
    cluster.lines[-1] = cluster.lines[-1].replace("_replicas_ready", "_replicas_available")
    add(cluster, "db-down", replaced(360), "StatefulSet")
    add(cluster, "moved", replaced(240))
    add(cluster, "moved-before-gap", replaced(120, at=2640))
    add(cluster, "from-zero", [Life(deleted=300), Life(1200, 1620)])
    add_release(cluster, "released", 420)
    add_release(cluster, "badly-released", 660)
    add_rollout(cluster, "rollout-down", old_ready=0)
    add_rollout(cluster, "canary", old_ready=1)
    add(cluster, "waited", [Life(), Life(840, 850)], wanted=[600])
    add(cluster, "booted", [Life(), Life(2100, 2110)], wanted=[1740])
    add(cluster, "slowly-booted", [Life(), Life(2100, 2110)], wanted=[1440])
    add(cluster, "scaled-in-gap", [Life(), Life(2760, 2770)])
    add(cluster, "db-in-order", [Life(), Life(600, 1020), Life(1020, 1440)], "StatefulSet", wanted=[600, 600])
    add(cluster, "db-waited", [Life(), Life(600, 660), Life(1020, 1080)], "StatefulSet", wanted=[600, 600])
    add_ramp(cluster, "slow-policy", step=1)
    add_ramp(cluster, "still-held", step=1, at=3180)
    add_ramp(cluster, "fast-policy", step=8)
    samples = "".join(cluster.lines).splitlines(keepends=True)
    cluster.lines = [sample for sample in samples if int(sample.split()[-1]) not in GAP]
    return cluster


@pytest.fixture(scope="module")
def url(cluster, tmp_path_factory):
    folder = tmp_path_factory.mktemp("past")
    with serving(cluster.write(folder)[1], folder / "store") as url:
        yield url


def read(url):
    with Client(direct_endpoint(url, Credentials())) as client:
        return read_history(client, START, START + HOUR)


@pytest.fixture(scope="module")
def history(url):
    return read(url)


def files_of(cluster, history):
    return analyze_and_fit(
        json.loads(json.dumps(cluster.objects)), history, None, Settings(surveys_nodes=True, seeds=1)
    )


@pytest.fixture(scope="module")
def report(cluster, history, tmp_path_factory):
    plan = plan_of(write_directory(str(tmp_path_factory.mktemp("answer") / "out"), files_of(cluster, history)))
    return describe_cluster(plan, Suspects(plan.first), None)


def evidence(report, code, *keys):
    findings = [found for found in report.candidates[0].findings if found.code == code]
    return {found.objects[0].partition("/")[2]: tuple(found.evidence[key] for key in keys) for found in findings}


def test_outages_are_named_but_no_release_start_from_zero_or_gap(report):
    assert evidence(report, "recorded-outages", "seconds", "at") == {
        "down": (300, "08:10 UTC on 2026-01-05"),
        "down-twice": (360, "08:10 UTC on 2026-01-05"),
        "only-available": (300, "08:10 UTC on 2026-01-05"),
        "db-down": (360, "08:10 UTC on 2026-01-05"),
        "rollout-down": (360, "08:10 UTC on 2026-01-05"),
        "badly-released": (660, "08:10 UTC on 2026-01-05"),
    }


def test_waits_are_named_but_no_boot_ordered_start_or_gap(report):
    assert evidence(report, "recorded-waits", "longest", "at") == {
        "waited": (240, "08:10 UTC on 2026-01-05"),
        "slowly-booted": (660, "08:24 UTC on 2026-01-05"),
        "db-waited": (360, "08:11 UTC on 2026-01-05"),
    }


def test_a_policy_is_named_without_a_run_if_the_replicas_rose_at_its_limit(report):
    named = dict.fromkeys(("slow-policy", "still-held"), ("1 pod in 60 s",))
    assert evidence(report, "hpa-held-back", "policies") == named


def test_a_policy_is_a_present_fault_only_while_it_holds_replicas_back(report):
    held = [found for found in report.candidates[0].findings if found.code == "hpa-held-back"]
    assert [found.objects[1] for found in held if is_broken(found)] == ["Deployment shop/still-held"]


def test_the_operator_s_status_has_the_same_findings(report):
    status = json.dumps(summary_of(Answer(report=report, results=None), has_change=False)["findings"])
    assert "Rollout shop/rollout-down had no ready pod for 6 min" in status
    assert "StatefulSet shop/db-waited waited 6 min" in status
    assert "08:11 UTC" in status


def test_scraped_ready_replicas_are_not_called_missing(cluster, history):
    assert b"were not checked" not in files_of(cluster, history)["simulation.yaml"]


def test_available_replicas_stand_in_for_ready_ones(url, history):
    query = Queries({"deployment": "only-available"}).present(300)
    with Client(direct_endpoint(url, Credentials())) as client:
        present = client.over(query, history.times[-1:], history.step)
    assert [series.label("series") for series in present] == ["kube_deployment_status_replicas_ready"]


def test_a_healthy_workload_adds_nothing_to_the_answer_of_the_query(history):
    labels = {value for series in history.of(Signal.NONE_READY) for value in series.labels.values()}
    assert "down" in labels
    assert labels.isdisjoint({"healthy", "canary", "waited", "db-in-order"})


def test_a_failed_query_costs_only_the_outages(cluster, url, history, monkeypatch):
    monkeypatch.setattr(Queries, "none_ready", lambda _: "refused(")
    without = read(url)
    assert without.gaps == history.gaps
    assert "outages that have ended are not named" in without.warnings[-1]
    whole, lacking = files_of(cluster, history), files_of(cluster, replace(without, warnings=history.warnings))
    assert [name for name in whole if whole[name] != lacking[name]] == ["data/past.json", "data/incidents.json"]
