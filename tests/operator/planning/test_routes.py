"""A namespace's label is planned as a route only where the cluster has, or can have, the admission policy."""

import json
from copy import deepcopy
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from conformance.drivers.scheduler.scenario import First
from stowplan_autoscaling.cosim.loading.schedulers.running import running_schedulers
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_operator.planning import Inputs, Proposal, plan, prepared
from stowplan_operator.planning.proposal.scheduler_baseline import with_base_schedulers, with_shown_policy
from stowplan_scheduler.scheduler import Scheduler
from support.provider_settings import scheduler_profile
from support.pull_requests import NODE, workload

POLICY = {
    "apiVersion": "admissionregistration.k8s.io/v1",
    "kind": "MutatingAdmissionPolicy",
    "metadata": {"name": "stowplan-namespace-profiles"},
}
LABELLED = {
    "apiVersion": "v1",
    "kind": "Namespace",
    "metadata": {"name": "default", "labels": {"stowplan.io/profile": "pack"}},
}
ROUTED = {"default": "dense"}


@pytest.fixture
def ask(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def ask(version, cluster, new):
        objects = deepcopy([NODE, *cluster])
        objects[0]["status"]["nodeInfo"] = {"kubeletVersion": version}
        for value in objects:
            value["metadata"] |= {"uid": value["metadata"]["name"], "creationTimestamp": "2026-01-04T12:00:00Z"}
            if value["kind"] in {"Deployment", "StatefulSet", "DaemonSet", "Job", "Pod"}:
                value["metadata"]["namespace"] = "default"
        Path("cluster.yaml").write_text(yaml.safe_dump_all(objects))
        Path("new.yaml").write_text(yaml.safe_dump_all(new))
        return Inputs(snapshot="cluster.yaml"), "out", Proposal(files=["new.yaml"])

    return ask


def sides(arguments):
    with prepared(*arguments) as written:
        return list(plan_of(written.source).loaded.values())


def stateful(in_template, in_pod):
    """Return a StatefulSet and its pod, with these scheduler names."""
    owner = workload("db", "StatefulSet", replicas=1)
    template = owner["spec"]["template"]
    reference = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": "db", "controller": True}
    metadata = {**template["metadata"], "name": "db-0", "ownerReferences": [reference]}
    spec = {**template["spec"], "schedulerName": in_pod, "nodeName": "n0"}
    template["spec"]["schedulerName"] = in_template
    return [owner, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}]


@pytest.mark.parametrize(
    ("version", "more", "is_routed"),
    [("v1.35.2-eks-1", [], False), ("v1.36.0", [], True), ("", [], True), ("v1.34.3", [POLICY], True)],
)
def test_a_new_label_needs_a_cluster_that_can_have_the_policy(ask, version, more, is_routed):
    _, proposed = sides(ask(version, [workload(), *more], [scheduler_profile(), LABELLED]))
    gaps = [gap.code for gap in proposed.spec.candidates[1].gaps]
    assert (proposed.routes, gaps) == ((ROUTED, []) if is_routed else ({}, ["route-not-available"]))


@pytest.mark.parametrize(
    ("more", "is_routed"),
    [
        ([], False),
        ([POLICY], True),
        (stateful("default-scheduler", "dense"), True),
        (stateful("default-scheduler", "default-scheduler"), False),
        (stateful("dense", "dense"), False),
    ],
)
@pytest.mark.parametrize("version", ["v1.34.3", "v1.36.0"])
def test_a_label_that_the_cluster_has_is_a_route_only_with_evidence(ask, version, more, is_routed):
    both = sides(ask(version, [workload(), scheduler_profile(), LABELLED, *more], [LABELLED, workload(cpu="2")]))
    assert [side.routes for side in both] == [ROUTED if is_routed else {}] * 2
    assert not both[1].spec.candidates[1].gaps


def test_what_a_pod_shows_of_the_policy_outlives_that_pod():
    owner, pod = stateful("default-scheduler", "dense")
    for value in (owner, pod):
        value["metadata"]["namespace"] = "default"
    cluster = with_base_schedulers([scheduler_profile(), LABELLED, owner, pod], {}, {}, [])
    kept = [value for value in with_shown_policy(cluster, {}) if value is not pod]
    assert running_schedulers(kept, {}).has_routing_policy


@pytest.mark.slow
def test_an_old_cluster_gets_patches_that_take_the_place_of_the_label(ask):
    out = workload("out")
    out["spec"]["template"]["metadata"]["labels"]["stowplan.io/route"] = "false"
    template = {"spec": {"restartPolicy": "Never", "containers": [{"name": "app", "image": "app"}]}}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "once"}, "spec": {"template": template}}
    cluster = [workload(), workload("agent", "DaemonSet"), out, job]
    inputs, results, proposal = ask("v1.33.0", cluster, [scheduler_profile(), LABELLED])
    (gap,) = plan(inputs, results, proposal, seeds=1).coverage.gaps_of("proposed")
    folder = Path("out/patches/scheduler-name")
    assert ("1.36" in gap.reason, "Job default/once" in gap.remedy, f"--patch {folder}" in gap.remedy) == (True,) * 3
    (patch,) = (file for file in folder.iterdir() if file.name != "kustomization.yaml")
    assert yaml.safe_load(patch.read_text())["spec"] == {"template": {"spec": {"schedulerName": "dense"}}}
    report = plan(inputs, results, replace(proposal, patches=[str(folder)]), seeds=1)
    assert not report.coverage.gaps_of("proposed")
    record = json.loads(Path("out/undo-manifests/edits.json").read_text())
    assert {found["target"][0] for found in record["objects"]} == {"SchedulerProfile", "Namespace", "Deployment"}


@pytest.mark.slow
@pytest.mark.parametrize(("more", "is_said"), [([], True), ([POLICY], False)])
def test_the_answer_names_the_helm_value_unless_the_policy_is_there(ask, more, is_said):
    report = plan(*ask("v1.36.0", [workload(), *more], [scheduler_profile(), LABELLED]), seeds=1)
    assert any("namespaceProfiles.enabled" in premise for premise in report.premises) == is_said


@pytest.mark.parametrize(("asked", "minor"), [({}, 37), ({"kubernetesVersion": "1.34"}, 34)])
def test_a_profile_scores_as_its_workers_will(ask, asked, minor):
    _, proposed = sides(ask("v1.34.3", [workload()], [scheduler_profile(**asked), LABELLED]))
    scheduler = Scheduler(proposed.scheduler, First())
    minors = {
        name: (profile.plugins["NodeResourcesBalancedAllocation"].scores_as or scheduler.stores.kubernetes).minor
        for name, profile in scheduler.profiles.items()
    }
    assert minors == {"default-scheduler": 34, "dense": minor}


def test_another_version_of_a_running_profile_is_a_change(ask):
    cluster = [*stateful("dense", "dense"), scheduler_profile()]
    (record,) = changes_between(*sides(ask("v1.34.3", cluster, [scheduler_profile(kubernetesVersion="1.34")]))).records
    assert (record.leaf.path, record.leaf.old, record.leaf.new) == ("kubernetesVersion", "1.37", "1.34")
