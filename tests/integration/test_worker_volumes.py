"""A StatefulSet with WaitForFirstConsumer claims, placed by kube-scheduler and then by a worker with its own rights.

The StatefulSet and volume controllers are the real ones; the test plays the CSI provisioner.
"""

from __future__ import annotations

import time
from contextlib import closing

import pytest

from integration.control_plane import API_SERVER, CONTROLLER_MANAGER, SCHEDULER, ControlPlane
from integration.kube_api import sure
from integration.scheduling_load import NAMESPACE, create_all, node, pod, pods_of
from integration.versions import reference_only
from integration.worker_account import worker_kubeconfig
from integration.worker_process import WorkerProcess, worker_configuration
from stowplan_scheduler.objects import SELECTED_NODE
from support.storage import HOSTNAME, ZONE, claim_spec, csi_node, storage_class, volume

pytestmark = [pytest.mark.rig, pytest.mark.slow]

NODES = {"a1": ("a", "8", 1), "a2": ("a", "6", 9), "b1": ("b", "5", 9), "b2": ("b", "3", 9), "c1": ("c", "64", 9)}
"""Zone, cores and attach limit. The sizes differ, so no choice is a tie. The class does not allow zone c."""
REPLICAS = 5


@pytest.fixture(scope="module")
def plane(rig, tmp_path_factory):
    flags = {
        API_SERVER: ("--disable-admission-plugins", "TaintNodesByCondition"),
        CONTROLLER_MANAGER: ("--controllers", "statefulset-controller,persistentvolume-binder-controller"),
    }
    folder = tmp_path_factory.mktemp("volumes")
    with ControlPlane(rig, folder, components=(CONTROLLER_MANAGER, SCHEDULER), flags=flags) as made:
        create_all(made, [node(name, cpu=cpu, labels={ZONE: zone}) for name, (zone, cpu, _) in NODES.items()])
        create_all(made, [csi_node(name, limit) for name, (_, _, limit) in NODES.items()])
        yield made


def stateful_set(name, scheduler):
    template = pod(name, scheduler, cpu="1", labels={"app": name})
    spec = {
        "replicas": 0,
        "podManagementPolicy": "Parallel",
        "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": {"app": name}}, "spec": template["spec"]},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim_spec(name)}],
    }
    return {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": spec,
    }


def provision(api):
    """Make the volumes of claims for which a node was selected."""
    for claim in api.all("v1", "PersistentVolumeClaim", NAMESPACE):
        meta, spec = claim["metadata"], claim["spec"]
        selected = meta.get("annotations", {}).get(SELECTED_NODE)
        if selected and not spec.get("volumeName"):
            zone, of = NODES[selected][0], meta["name"]
            made = volume(f"new-{of}", zone, class_name=spec["storageClassName"], of=of, uid=meta["uid"])
            assert api.create(made).code in {201, 409}


def until(api, is_true):
    deadline = time.monotonic() + 90
    while not is_true():
        assert time.monotonic() < deadline, [each["status"] for each in pods_of(api)]
        provision(api)
        time.sleep(0.1)


def places(api, name, scheduler):
    """Node and volume of each replica, which come one by one. The pods are gone afterwards."""
    made = stateful_set(name, scheduler)
    sure(api.create(storage_class(name, zones=["a", "b"])))
    # One free volume: an empty provisioner scores 0, a volume with room to spare more, so it draws the first pod.
    sure(api.create(volume(f"free-{name}", "b2", key=HOSTNAME, class_name=name, size="10Gi")))
    until(api, lambda: all(each["status"]["phase"] != "Pending" for each in api.all("v1", "PersistentVolume", "")))
    sure(api.create(made))
    for count in range(1, REPLICAS + 1):
        sure(api.patch(made, {"spec": {"replicas": count}}))
        until(api, lambda count=count: sum("nodeName" in each["spec"] for each in pods_of(api)) == count)
    nodes = {each["metadata"]["name"]: each["spec"]["nodeName"] for each in pods_of(api)}
    claims = {each["metadata"]["name"]: each for each in api.all("v1", "PersistentVolumeClaim", NAMESPACE)}
    found = [
        (nodes[f"{name}-{n}"], claims[f"data-{name}-{n}"]["spec"]["volumeName"].partition("-")[0])
        for n in range(REPLICAS)
    ]
    sure(api.patch(made, {"spec": {"replicas": 0}}))
    until(api, lambda: not pods_of(api))
    return found


@reference_only
def test_a_stateful_set_lands_where_kube_scheduler_puts_it(plane, tmp_path):
    with closing(plane.api) as api:
        theirs = places(api, "theirs", "default-scheduler")
        kubeconfig = worker_kubeconfig(plane, tmp_path)
        with WorkerProcess(plane, tmp_path, worker_configuration("dense"), kubeconfig=kubeconfig) as worker:
            worker.wait_leading()
            ours = places(api, "ours", "dense")
            assert worker.status()["error"] == ""
    assert ours == theirs
    nodes = [name for name, _ in ours]
    assert ours[0] == ("b2", "free")
    assert {kind for _, kind in ours[1:]} == {"new"}
    assert (nodes.count("a1"), nodes.count("c1")) == (1, 0)
