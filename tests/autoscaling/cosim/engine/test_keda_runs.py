"""KEDA's scalers and ScaledJobs in whole runs, and what autoscalers leave alone while a cluster settles."""

from __future__ import annotations

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, play, scene, steps, visits
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.results import NodeRecord, PodRecord, WorkloadSample
from support.eks_dump import Dump, stored, template
from support.keda_scenes import keda, queued
from support.pooled_scenes import ENGINES, pooled
from support.simulations import write


def test_a_cron_trigger_needs_no_source(tmp_path):
    window = {"timezone": "UTC", "start": "2 0 * * *", "end": "5 0 * * *", "desiredReplicas": "4"}
    scaled = keda("ScaledObject", {"type": "cron", "metadata": window}, cooldownPeriod=60)
    replicas = {row.seconds: row.replicas for row in play(tmp_path, scene(deployment(), scaled)).rows(WorkloadSample)}
    assert [replicas[each] for each in (105, 180, 300, 420)] == [0, 4, 4, 0]


@pytest.mark.parametrize(("idle", "most"), [("false", 5), ("true", 12)])
def test_kafka_stops_at_the_partitions(tmp_path, idle, most):
    trigger = {"type": "kafka", "metadata": {"consumerGroup": "g", "allowIdleConsumers": idle}}
    document = queued(
        deployment(),
        keda("ScaledObject", trigger, minReplicaCount=1, maxReplicaCount=12),
        rate=steps(("0s", 8)),
        worker={"downstreams": ["topic"]},
        downstreams=[{"name": "topic", "partitions": {"count": 5}}],
        duration="4m",
    )
    assert play(tmp_path, document).report.workloads[0].replicas.maximum == most
    document["spec"]["demand"][0]["worker"]["downstreams"] = []
    assert "partitions, which are not known" in load_simulation(write(tmp_path, document)).warnings[0]


def test_any_other_trigger_reads_the_source_of_its_name(tmp_path):
    scaled = keda("ScaledObject", {"type": "aws-cloudwatch", "metadata": {"targetMetricValue": "25"}})
    source = {"name": "queue", "type": "External", "demand": "visits", "value": "Rate"}
    document = scene(deployment(), scaled, demand=[visits(steps(("0s", 60)))], duration="2m")
    with pytest.raises(InputError, match='no source of type External called "queue"'):
        play(tmp_path, document)
    document["spec"]["metrics"]["sources"] = [source]
    assert play(tmp_path, document).report.workloads[0].replicas.final == 3


def scaled_job(**spec):
    trigger = {"type": "aws-sqs-queue", "metadata": {"queueURL": "https://sqs/q", "queueLength": "1"}}
    return keda("ScaledJob", trigger, jobTargetRef={"template": deployment()["spec"]["template"]}, **spec)


def test_a_scaled_job_runs_one_job_for_each_message(tmp_path):
    worker = {"waitPerMessage": "40s", "initialBacklog": 12}
    scaled = scaled_job(maxReplicaCount=5, successfulJobsHistoryLimit=2)
    played = play(tmp_path, queued(scaled, rate=steps(("0s", 0)), kind="ScaledJob", worker=worker))
    assert [row.end for row in played.pods("ScaledJob shop/web")] == ["Succeeded"] * 12
    assert played.report.workloads[0].ready.maximum == 5
    assert played.report.services[0].served == pytest.approx(12)
    assert len(played.run.assembly.server.all("Job")) == 2
    assert not played.report.warnings


def unnamed(*objects, kind="Deployment", worker=None):
    """Return a Simulation of a worker without spec.metrics.sources."""
    document = queued(*objects, rate=steps(("0s", 0)), kind=kind, worker=worker, duration="3m")
    document["spec"]["metrics"]["sources"] = []
    return document


@pytest.mark.parametrize(
    ("trigger", "warning"),
    [
        ({"type": "redis", "metadata": {"listName": "work"}}, ""),
        ({"type": "kafka", "metadata": {"consumerGroup": "g", "lagThreshold": "5"}}, "partitions, which are not known"),
        ({"type": "prometheus", "metadata": {"query": "jobs", "threshold": "5"}}, "read the length of the queue work"),
    ],
)
def test_the_only_trigger_of_a_worker_reads_its_queue(tmp_path, trigger, warning):
    scaled = keda("ScaledObject", trigger, minReplicaCount=1)
    report = play(tmp_path, unnamed(deployment(), scaled, worker={"waitPerMessage": "1h", "initialBacklog": 20})).report
    assert report.workloads[0].replicas.final == 4
    assert [warning in text for text in report.warnings] == [True] * bool(warning)


def test_the_only_trigger_of_a_scaled_job_reads_its_queue(tmp_path):
    document = unnamed(scaled_job(), kind="ScaledJob", worker={"waitPerMessage": "20s", "initialBacklog": 3})
    assert [row.end for row in play(tmp_path, document).pods("ScaledJob shop/web")] == ["Succeeded"] * 3


@pytest.mark.parametrize("doubt", ["two queues", "two triggers", "a rate"])
def test_a_trigger_that_may_read_something_else_gets_the_line_to_add(tmp_path, doubt):
    query = "sum(rate(requests_total[1m]))" if doubt == "a rate" else "jobs"
    scaled = keda("ScaledObject", {"type": "prometheus", "metadata": {"query": query, "threshold": "5"}})
    if doubt == "two triggers":
        scaled["spec"]["triggers"].append({"type": "redis", "metadata": {"listName": "work"}})
    document = unnamed(deployment(), scaled)
    if doubt == "two queues":
        document["spec"]["demand"].append({**document["spec"]["demand"][0], "name": "more"})
    with pytest.raises(
        InputError, match=r"add there: - {name: queue, type: External, demand: work, value: QueueLength}"
    ):
        load_simulation(write(tmp_path, document))


def test_a_trickle_of_messages_does_not_start_a_job_at_every_poll(tmp_path):
    rate = {"constant": {"value": 1}, "per": "4m"}
    played = play(tmp_path, queued(scaled_job(), rate=rate, kind="ScaledJob", worker={"waitPerMessage": "20s"}))
    assert len(played.rows(PodRecord)) == 2


def test_the_job_of_a_scaled_job_is_checked(tmp_path):
    scaled = scaled_job()
    scaled["spec"]["jobTargetRef"]["backofLimit"] = 1
    with pytest.raises(InputError, match=r"ScaledJob shop/web: spec\.jobTargetRef\.backofLimit: unknown field"):
        play(tmp_path, queued(scaled, rate=steps(("0s", 0)), kind="ScaledJob"))


def test_a_dumped_scaled_job_without_a_source_keeps_its_pods(tmp_path):
    dump, pods = Dump(1), template("web", restartPolicy="Never")
    owner = dump.add(stored("ScaledJob", "web", scaled_job()["spec"]))
    dump.pod("web-a-1", pods, dump.add(stored("Job", "web-a", {"template": pods}, owner)))
    played = play(tmp_path, dump.simulation(duration="3m"))
    assert [row.end for row in played.rows(PodRecord)] == ["Running"]
    assert (played.report.frozen.workloads[0].workload, played.report.frozen.cpu_share) == ("ScaledJob shop/web", 1)


# ---- settling


@pytest.mark.parametrize("engine", ENGINES)
def test_no_node_is_removed_while_the_cluster_settles(tmp_path, engine):
    played = play(tmp_path, pooled(deployment(), engine=engine, pool={"initial": 3}, settle="30m", duration="15m"))
    assert (played.report.cluster.nodes.maximum, played.report.cluster.nodes.final) == (3, 1)


def test_no_node_expires_while_the_cluster_settles(tmp_path):
    pool = {"initial": 1, "disruption": {"expireAfter": "10m"}}
    played = play(tmp_path, pooled(deployment(), pool=pool, settle="15m", duration="3m"))
    assert [row.end for row in played.rows(NodeRecord) if row.ended is not None] == ["Expired"]
    assert played.report.contention.evictions == 1


def test_no_workload_is_rescaled_while_the_cluster_settles(tmp_path):
    never = {"timezone": "UTC", "start": "0 9 * * *", "end": "0 10 * * *", "desiredReplicas": "4"}
    scaled = keda("ScaledObject", {"type": "cron", "metadata": never})
    objects = deployment(replicas=3), scaled, deployment("api", 3), hpa("api")
    played = play(tmp_path, scene(*objects, settle="10m", duration="10s"))
    assert [row.ready for row in played.rows(WorkloadSample) if row.seconds == 0] == [3, 3]
