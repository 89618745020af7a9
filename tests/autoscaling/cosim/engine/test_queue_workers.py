"""Workers whose autoscaler reads their simulated queues."""

import json

import numpy as np
import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.runs.executors.cell import run_cell
from stowplan_autoscaling.questions.runs.measures.shortfalls import read_replicas
from support.queues import scaled_object
from support.recorded_cluster import NAMESPACE, container, hpa

TARGET = {"kind": "Deployment", "namespace": NAMESPACE, "name": "worker"}
NO_LOAD = {"constant": {"value": 0}}


def queue(name, backlog, **worker):
    worker |= {"waitPerMessage": "1h", "initialBacklog": backlog}
    return {"name": name, "target": TARGET, "series": NO_LOAD, "worker": worker}


def final_replicas(folder, replicas, scalers, **spec):
    labels = {"app": "worker"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container()]}}
    deployment = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "worker", "namespace": NAMESPACE},
        "spec": {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template},
    }
    nodes = {"name": "fixed", "count": 1, "capacity": {"cpu": "64", "memory": "64Gi"}}
    spec |= {"duration": "3m", "cluster": {"nodeGroups": [nodes]}, "workloads": {"objects": [deployment, *scalers]}}
    document = {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "queue"}, "spec": spec}
    (folder / "simulation.yaml").write_text(json.dumps(document))
    assert run_cell(load_simulation(str(folder / "simulation.yaml")), str(folder / "run")).state == "complete"
    return read_replicas(str(folder / "run"))["Deployment shop/worker"].wanted.at(np.array([170.0]))[0]


def test_a_workload_with_two_demands_runs_with_more_than_64_pods(tmp_path):
    """Every fitted worker has two. The usage table of such a workload did not grow with the cluster."""
    usage = {"name": "idle", "target": TARGET, "series": NO_LOAD, "usage": {"idleCPU": "10m"}}
    assert final_replicas(tmp_path, 70, [], demand=[usage, queue("mail", 5)]) == 70


@pytest.mark.parametrize("has_sources", [False, True])
def test_two_queues_share_the_name_of_a_metric(tmp_path, has_sources):
    demand, sources, metrics = [], [], []
    for name, backlog in (("mail", 250), ("sms", 550)):
        metric = {"name": "messages", "labels": {"queue": name}}
        demand.append(queue(name, backlog, metrics=[] if has_sources else [metric]))
        if has_sources:
            sources.append(metric | {"type": "External", "demand": name, "value": "QueueLength"})
        external = {
            "metric": {"name": "messages", "selector": {"matchLabels": {"queue": name}}},
            "target": {"type": "AverageValue", "averageValue": "100"},
        }
        metrics.append({"type": "External", "external": external})
    scaler = hpa("worker", metrics=metrics)
    assert final_replicas(tmp_path, 2, [scaler], demand=demand, metrics={"sources": sources}) == 6


def test_keda_scales_from_zero_up_to_the_partitions(tmp_path):
    scaler = scaled_object("worker", {"type": "kafka", "metadata": {"consumerGroup": "billing", "topic": "orders"}})
    demand = queue("orders", 1000, metrics=[{"name": "s0-kafka-orders"}], downstreams=["topic"])
    topic = {"name": "topic", "partitions": {"count": 3}}
    assert final_replicas(tmp_path, 0, [scaler], demand=[demand], downstreams=[topic]) == 3


@pytest.mark.parametrize(("has_http_host", "replicas"), [(False, 4), (True, 6)])
def test_keda_does_not_see_prefetched_messages_over_amqp(tmp_path, has_http_host, replicas):
    """Four pods hold 200 of 590 messages, and the other 390 are just enough for four."""
    trigger = {"type": "rabbitmq", "metadata": {"queueName": "mail", "mode": "QueueLength", "value": "100"}}
    metric = {"name": "s0-rabbitmq-mail", "hasHttpHost": has_http_host}
    demand = queue("mail", 590, metrics=[metric], prefetch=50)
    at_once = {"horizontalPodAutoscalerConfig": {"behavior": {"scaleDown": {"stabilizationWindowSeconds": 0}}}}
    scaler = scaled_object("worker", trigger, minReplicaCount=4, advanced=at_once)
    assert final_replicas(tmp_path, 4, [scaler], demand=[demand]) == replicas
