"""Pods with resource claims, placed by kube-scheduler and then by a worker with its own RBAC permissions.

The claim controller is the real one; the test plays the driver.
"""

import time
from contextlib import closing

import pytest

from integration.control_plane import API_SERVER, CONTROLLER_MANAGER, SCHEDULER, ControlPlane
from integration.kube_api import sure
from integration.scheduling_load import NAMESPACE, create_all, node, pod, pods_of
from integration.versions import minor_version, reference_only
from integration.worker_account import ACCOUNT, worker_kubeconfig
from integration.worker_process import WorkerProcess, worker_configuration
from support import devices
from support.devices import DRIVER, RESOURCE, from_template, gpus, named, selectors, wanting

pytestmark = [pytest.mark.rig, pytest.mark.slow]

ROLE = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": ACCOUNT}}
LARGE = selectors(f'device.capacity["{DRIVER}"].memory.compareTo(quantity("40Gi")) >= 0')
CONFIG = [{"opaque": {"driver": DRIVER, "parameters": {"mode": "fast"}}}]
EITHER = [{"name": "large", "deviceClassName": "gpu", "selectors": LARGE}, {"name": "any", "deviceClassName": "gpu"}]
TEMPLATES = {
    "either": {"devices": {"requests": [{"name": "gpu", "firstAvailable": EITHER}], "config": CONFIG}},
    "part": wanting(selectors=selectors("device.allowMultipleAllocations"), capacity={"requests": {"memory": "5"}}),
}


@pytest.fixture(scope="module")
def plane(rig, tmp_path_factory):
    flags = {
        API_SERVER: ("--disable-admission-plugins", "TaintNodesByCondition"),
        CONTROLLER_MANAGER: ("--controllers", "resourceclaim-controller"),
    }
    folder = tmp_path_factory.mktemp("devices")
    with ControlPlane(rig, folder, components=(CONTROLLER_MANAGER, SCHEDULER), flags=flags) as made:
        # The sizes differ, so no choice is a tie.
        create_all(made, [node("small", cpu="64"), node("large", cpu="8"), node("shared", cpu="2")])
        slices = [gpus("small", 5), gpus("large", 1, "80Gi"), gpus("shared", 1, "10", allowMultipleAllocations=True)]
        with closing(made.api) as api:
            minor = minor_version(api)
        if minor >= 34:
            create_all(made, [*slices, devices.device_class(extendedResourceName=RESOURCE, config=CONFIG)])
            create_all(made, [devices.claim_template("either", TEMPLATES["either"], NAMESPACE)])
        if minor >= 37:
            create_all(made, [devices.claim_template("part", TEMPLATES["part"], NAMESPACE)])
            create_all(made, [devices.taint_rule("worn", pool="small", device="gpu-0")])
        yield made


@pytest.fixture(scope="module")
def kubeconfig(plane, tmp_path_factory):
    return worker_kubeconfig(plane, tmp_path_factory.mktemp("account"))


def until(api, is_true):
    deadline = time.monotonic() + 90
    while not is_true():
        assert time.monotonic() < deadline, [each["status"] for each in pods_of(api)]
        time.sleep(0.05)


def claims(api):
    return api.all("resource.k8s.io/v1", "ResourceClaim", NAMESPACE)


def outcome(api, made):
    """The pod's node, or why it has none; "" while it has not been tried."""
    found = sure(api.read(made))
    return found["spec"].get("nodeName") or "".join(c.get("message", "") for c in found["status"].get("conditions", ()))


def tried(api, made):
    sure(api.create(made))
    until(api, lambda: outcome(api, made))
    return outcome(api, made)


def allocation_of(api, made):
    assert sure(api.read(made))["spec"].get("nodeName"), outcome(api, made)
    (found,) = [
        each["status"]["allocation"]
        for each in claims(api)
        if made["metadata"]["name"] in [user["name"] for user in each["status"].get("reservedFor", ())]
    ]
    assert found.pop("allocationTimestamp")
    for result in found["devices"]["results"]:
        result["shareID"] = "shareID" in result
    return found


def delete(api, made):
    path = f"/api/v1/namespaces/{NAMESPACE}/pods/{made['metadata']['name']}?gracePeriodSeconds=0"
    sure(api.request("DELETE", path))


def placements(api, name, scheduler):
    """Node and allocation of each pod; they come one by one, and are gone afterwards."""
    sure(api.create(devices.resource_claim(name, wanting(count=2), NAMESPACE)))
    uses = [*[from_template("either")] * 2, *[named(name)] * 2, *[from_template("part")] * 2, None]
    pods = [pod(f"{name}-{n}", scheduler, cpu="100m", resourceClaims=each) for n, each in enumerate(uses)]
    pods[-1]["spec"]["containers"][0]["resources"]["limits"] = {RESOURCE: "1"}
    found = [(tried(api, made), allocation_of(api, made)) for made in pods]
    mappings = sure(api.read(pods[-1]))["status"]["extendedResourceClaimStatus"]["requestMappings"]
    late = pod(f"{name}-late", scheduler, cpu="100m", resourceClaims=from_template("either"))
    why = tried(api, late)
    delete(api, pods[0])
    until(api, lambda: outcome(api, late) == "large")
    for made in (*pods[1:], late):
        delete(api, made)
    until(api, lambda: not any(each["status"] for each in claims(api)))
    return found, mappings, why


@reference_only
def test_pods_get_the_devices_that_kube_scheduler_gives_them(plane, kubeconfig, tmp_path):
    with closing(plane.api) as api:
        theirs = placements(api, "theirs", "default-scheduler")
        with WorkerProcess(plane, tmp_path, worker_configuration("dense"), kubeconfig=kubeconfig) as worker:
            worker.wait_leading()
            ours = placements(api, "ours", "dense")
            assert worker.status()["error"] == ""
    assert ours == theirs
    assert [name for name, _ in ours[0]] == ["large", "small", "small", "small", "shared", "shared", "small"]
    assert "3 cannot allocate all claims" in ours[2]


def test_without_the_permissions_other_pods_are_placed_and_later_these_too(plane, kubeconfig, tmp_path):
    with closing(plane.api) as api:
        rules = sure(api.read(ROLE))["rules"]
        old = [rule for rule in rules if not rule["resources"][0].startswith(("resourceclaims", "devicetaintrules"))]
        sure(api.patch(ROLE, {"rules": old}))
        with WorkerProcess(plane, tmp_path, worker_configuration("dense"), kubeconfig=kubeconfig) as worker:
            worker.wait_leading()
            assert tried(api, pod("plain", "dense", cpu="100m")) == "small"
            if minor_version(api) < 34:
                return
            waits = pod("waits", "dense", cpu="100m", resourceClaims=from_template("either"))
            assert "may not list resourceclaims.resource.k8s.io: apply its ClusterRole again" in tried(api, waits)
            assert worker.status()["error"] == ""
            sure(api.patch(ROLE, {"rules": rules}))
            until(api, lambda: outcome(api, waits) == "large")
