"""Coscheduling in a worker with its own RBAC, on a cluster that gets the PodGroup CRD while the worker runs."""

from __future__ import annotations

import time
from collections import Counter
from contextlib import closing

import pytest

from integration.control_plane import API_SERVER, ControlPlane
from integration.crds import schemaless
from integration.kube_api import path_of, sure
from integration.scheduling_load import NAMESPACE, create_all, node, pod, pods_of
from integration.worker_account import worker_kubeconfig
from integration.worker_process import WorkerProcess, worker_configuration
from stowplan_scheduler.gangs import LABEL

pytestmark = [pytest.mark.rig, pytest.mark.slow]

ON = {"enabled": [{"name": "Coscheduling"}]}
PROFILE = {"schedulerName": "gangs", "plugins": {"multiPoint": ON, "queueSort": {**ON, "disabled": [{"name": "*"}]}}}


def until(is_true):
    deadline = time.monotonic() + 120
    while not is_true():
        assert time.monotonic() < deadline
        time.sleep(0.1)


def bound(api):
    return Counter(each["metadata"]["labels"][LABEL] for each in pods_of(api) if "nodeName" in each["spec"])


def messages(api):
    return " ".join(each.get("message", "") for one in pods_of(api) for each in one["status"].get("conditions", ()))


def test_two_gangs_that_each_fit_only_alone_run_in_turn(rig, tmp_path):
    flags = {API_SERVER: ("--disable-admission-plugins", "TaintNodesByCondition")}
    with ControlPlane(rig, tmp_path, components=(), flags=flags) as plane, closing(plane.api) as api:
        create_all(plane, [node(f"n{number}", cpu="1") for number in range(4)])
        kubeconfig = worker_kubeconfig(plane, tmp_path)
        with WorkerProcess(plane, tmp_path, worker_configuration(PROFILE), kubeconfig=kubeconfig) as worker:
            worker.wait_leading()
            members = [pod(f"{name}-{n}", "gangs", cpu="1", labels={LABEL: name}) for n in range(3) for name in "ab"]
            create_all(plane, members)
            until(lambda: messages(api).count("PodGroup not found") == len(members))

            sure(api.create(schemaless("scheduling.x-k8s.io/v1alpha1", "PodGroup")))
            for name in "ab":
                group = {
                    "apiVersion": "scheduling.x-k8s.io/v1alpha1",
                    "kind": "PodGroup",
                    "metadata": {"name": name, "namespace": NAMESPACE},
                    "spec": {"minMember": 3},
                }
                until(lambda group=group: api.create(group).code == 201)
            until(lambda: sum(bound(api).values()) == 3 and "of its 3 members" in messages(api))
            ((first, _),) = bound(api).items()

            for each in members:
                if each["metadata"]["labels"][LABEL] == first:
                    sure(api.request("DELETE", path_of(each), {"gracePeriodSeconds": 0}))
            until(lambda: bound(api) == {"b" if first == "a" else "a": 3})
            assert worker.status()["error"] == ""
