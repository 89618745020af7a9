"""A long queue of like pods needs a linear number of attempts, and is served as if every pod were tried."""

import pytest

from autoscaling.cosim.engine.scenes import play, scene
from stowplan_autoscaling.cluster import like_pods
from stowplan_autoscaling.results import AttemptRecord, PodRecord


def job(name, pods, cpu="1", pod=None, **fields):
    container = {"name": "main", "image": "task:1", "resources": {"requests": {"cpu": cpu}}}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"restartPolicy": "Never", "containers": [container]}}
    template["spec"] |= pod or {}
    spec = {"parallelism": pods, "completions": pods, "template": template, **fields}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name, "namespace": "shop"}, "spec": spec}


def queue(folder, *jobs, **more):
    """Run Jobs on two cores. Their pods take about five seconds, so that no two end together."""
    targets = [{"kind": "Job", "namespace": "shop", "name": each["metadata"]["name"]} for each in jobs]
    simulation = scene(*jobs, duration="20m", cpu="2", **more)
    tasks = [{"target": target, "runTime": {"median": "5s", "sigma": "0.3"}} for target in targets]
    simulation["spec"]["workloads"]["tasks"] = tasks
    return play(folder, simulation)


def placements(played):
    """Return the workload of each pod in the order in which they started."""
    started = sorted((row.started, row.workload) for row in played.rows(PodRecord) if row.started is not None)
    return [workload for _, workload in started]


@pytest.fixture
def short_rows(monkeypatch):
    monkeypatch.setattr(like_pods, "LONG_ROW", 3)


APART = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "render"}}}
ALONE = {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [APART]}}}


@pytest.mark.parametrize(
    "fields", [{}, {"completionMode": "Indexed"}, {"pod": ALONE}], ids=["plain", "indexed", "apart"]
)
@pytest.mark.usefixtures("short_rows")
def test_a_pod_takes_a_few_attempts_however_long_its_queue_is(tmp_path, fields):
    played = queue(tmp_path, job("render", 100, **fields))
    assert [row.end for row in played.rows(PodRecord)] == ["Succeeded"] * 100
    assert len(played.rows(AttemptRecord)) < 12 * 100


@pytest.mark.slow
def test_other_pods_keep_their_place_behind_a_long_queue(tmp_path, monkeypatch):
    jobs = job("render", 120), job("encode", 30, cpu="900m"), job("huge", 2, cpu="3")
    folded = queue(tmp_path / "folded", *jobs)
    monkeypatch.setattr(like_pods, "LONG_ROW", 10**9)
    plain = queue(tmp_path / "plain", *jobs)
    assert placements(folded) == placements(plain)
    assert len(folded.rows(AttemptRecord)) < len(plain.rows(AttemptRecord))


@pytest.mark.usefixtures("short_rows")
def test_the_waiting_pods_of_a_job_that_is_ended_all_go(tmp_path):
    played = queue(tmp_path, job("render", 100, activeDeadlineSeconds=90), job("encode", 60))
    assert [row.end for row in played.pods("Job shop/encode")] == ["Succeeded"] * 60
    assert all(row.ended is not None for row in played.pods("Job shop/render"))
