"""Pull requests that add or rename a Job, or edit a ScaledJob."""

import json

import pytest
import yaml

from gitops.helm import REPOSITORY
from stowplan_autoscaling.experiment import LocalExecutor
from stowplan_operator.planning import plan
from stowplan_scheduler.gangs import LABEL
from support import priced_clusters
from support.drill_clusters import Cluster
from support.pull_requests import CLASS, workload


def job(name, image="app:1", cpu="1"):
    template = workload(name, image=image, cpu=cpu)["spec"]["template"]
    template["spec"]["restartPolicy"] = "Never"
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": template}}


def scaled_job(image="app:1", **spec):
    triggers = [{"type": "azure-queue", "metadata": {"queueName": "files"}}]
    spec |= {"jobTargetRef": job("convert", image)["spec"], "triggers": triggers}
    return {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledJob", "metadata": {"name": "convert"}, "spec": spec}


def proposed(arguments):
    return plan(*arguments, seeds=1, executor=LocalExecutor(1)).candidates[1]


FINISHED = job("migrate-1") | {"status": {"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]}}


@pytest.mark.parametrize("cluster", [[FINISHED], []])
def test_a_renamed_job_is_a_new_one_whose_pod_runs(write, cluster):
    new = job("migrate-2", "app:2", cpu="2")
    candidate = proposed(write([workload(), *cluster], [job("migrate-1")], [new]))
    assert candidate.outcome.word == "No harm found"
    assert [effect.workload for effect in candidate.workloads if effect.after.replicas] == ["Job default/migrate-2"]


@pytest.mark.slow
@pytest.mark.parametrize(("options", "code"), [((), 0), (("--set=deploy/web:replicas=12",), 3)])
def test_the_node_of_a_new_job_is_no_monthly_cost_and_hides_none(tmp_path, options, code):
    large = job("import", cpu="3")
    large["metadata"] |= {"namespace": "shop", "annotations": {"stowplan.io/run-time": "20m"}}
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    large["spec"]["template"]["spec"] |= {"priorityClassName": "high", "volumes": [volume]}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data", "namespace": "shop"}}
    claim["spec"] = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    items = [large, CLASS | {"preemptionPolicy": "Never"}, claim]
    (tmp_path / "job.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    full = Cluster(3, ["on-demand"]).deployment("web", 9, cpu="1200m")
    gate = "--max-cost-increase=1%", "--fail-on=harm,not-evaluated"
    text = priced_clusters.plan(tmp_path, full, "-q", "-f", tmp_path / "job.json", *gate, *options, code=code)
    assert "The cost of running Job shop/import once is not counted." in text


@pytest.mark.slow
def test_a_new_gang_saves_nothing_although_its_job_never_starts_without_the_pod_group(tmp_path):
    train = job("train", cpu="3")
    train["metadata"] |= {"namespace": "shop", "annotations": {"stowplan.io/run-time": "5m"}}
    train["spec"] |= {"completions": 2, "parallelism": 2}
    train["spec"]["template"]["metadata"]["labels"][LABEL] = "train"
    train["spec"]["template"]["spec"]["schedulerName"] = "gangs"
    group = {"apiVersion": "scheduling.x-k8s.io/v1alpha1", "kind": "PodGroup", "spec": {"minMember": 2}}
    group["metadata"] = {"name": "train", "namespace": "shop"}
    (tmp_path / "job.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [train, group]}))
    profile = yaml.safe_load((REPOSITORY / "examples/profiles/gangs.yaml").read_text())
    profile["metadata"]["uid"] = "gangs"
    full = Cluster(3, ["on-demand"]).deployment("web", 9, cpu="1200m")
    full.add(profile)
    text = priced_clusters.plan(tmp_path, full, "-f", tmp_path / "job.json")
    assert "The cost stays the same" in text


@pytest.mark.parametrize(
    ("new", "active", "is_deleted"),
    [
        (scaled_job("app:2"), 1, True),
        (scaled_job(successfulJobsHistoryLimit=5), 1, True),
        (scaled_job(maxReplicaCount=5), 1, True),
        (scaled_job("app:2"), 0, False),
        (scaled_job("app:2", rollout={"strategy": "gradual"}), 1, False),
        (scaled_job() | {"metadata": {"name": "convert", "labels": {"team": "a"}}}, 1, False),
    ],
)
def test_the_running_jobs_that_keda_would_delete_are_named(write, new, active, is_deleted):
    owner = {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledJob", "name": "convert", "uid": "u1", "controller": True}
    running = job("convert-a") | {"status": {"active": active}}
    running["metadata"]["ownerReferences"] = [owner]
    report = plan(*write([scaled_job(), running], [scaled_job()], [new]), seeds=1)
    reasons = " ".join(f"{harm.why} {harm.fix}" for harm in report.review.findings)
    is_harm = report.candidates[1].outcome.word == "Harm"
    assert ("convert-a" in reasons, "gradual" in reasons, is_harm) == (is_deleted,) * 3


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "is_harm"), [("8", True), ("40", False)])
def test_the_limit_that_delays_a_job_is_named_although_its_pods_run_in_the_end(tmp_path, limit, is_harm):
    wide = job("import", cpu="3")
    wide["metadata"] |= {"namespace": "shop", "annotations": {"stowplan.io/run-time": "3m"}}
    wide["spec"] |= {"parallelism": 4, "completions": 4}
    (tmp_path / "job.json").write_text(json.dumps(wide))
    cluster = Cluster(1, ["on-demand"], limits={"cpu": limit}).deployment("web", 1, cpu="2")
    text = priced_clusters.plan(tmp_path, cluster, "-q", "-f", tmp_path / "job.json")
    assert text.startswith("Harm") == is_harm
    assert (f"has reached the limit of cpu {limit} of NodePool default" in text) == is_harm
