"""Pods with resource claims in whole runs and in static placements."""

import json
from collections import Counter

import pytest

from autoscaling.cosim.engine.scenes import deployment, node, play, scene
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.load import load_cluster
from stowplan_autoscaling.placement import Placement
from stowplan_autoscaling.questions.place.run import PlacementOptions
from stowplan_scheduler.config import default_configuration
from stowplan_scheduler.devices import cel
from support import devices
from support.devices import RESOURCE, device_class, gpus
from support.pooled_scenes import pooled
from support.simulations import write

TYPE = "node.kubernetes.io/instance-type"
TEMPLATE = devices.claim_template("gpu", namespace="shop")


def trainer(replicas, name="train", claims=None, **container):
    made = deployment(name, replicas, **{"resources": {"requests": {"cpu": "100m"}}, **container})
    if "resources" not in container:
        made["spec"]["template"]["spec"]["resourceClaims"] = claims or devices.from_template("gpu")
    return made


def job(completions):
    template = trainer(1)["spec"]["template"]
    template["spec"]["restartPolicy"] = "Never"
    spec = {"completions": completions, "parallelism": completions, "template": template}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "batch", "namespace": "shop"}, "spec": spec}


def model(count=2):
    made = gpus("m4", count)
    del made["spec"]["nodeName"]
    made["metadata"]["annotations"] = {"stowplan.io/instance-type": "m4"}
    return made


def running(played):
    pods = played.run.assembly.server.all("Pod").values()
    return Counter(pod.spec.node_name for pod in pods if pod.is_ready)


def allocated(played):
    claims = played.run.assembly.server.all("ResourceClaim").values()
    found = [(r.pool, r.device) for c in claims if c.status.allocation for r in c.status.allocation.devices.results]
    assert len(set(found)) == len(found)
    return found


def two_gpus(*objects, **spec):
    return scene(node("gpu"), gpus("gpu"), device_class(extendedResourceName=RESOURCE), TEMPLATE, *objects, **spec)


@pytest.mark.parametrize("container", [{}, {"resources": {"limits": {RESOURCE: "1"}}}], ids=["claim", "extended"])
def test_as_many_pods_run_as_there_are_devices(tmp_path, container):
    played = play(tmp_path, two_gpus(trainer(3, **container), duration="1m"))
    assert running(played) == {"gpu": 2}
    assert len(allocated(played)) == 2


def test_a_pod_that_ends_frees_its_device_for_the_next(tmp_path):
    simulation = two_gpus(job(6), duration="5m")
    simulation["spec"]["workloads"]["tasks"] = [
        {"target": {"kind": "Job", "namespace": "shop", "name": "batch"}, "runTime": {"median": "60s", "sigma": 0}}
    ]
    played = play(tmp_path, simulation)
    assert sorted(int(row.scheduled // 60) for row in played.pods("Job shop/batch")) == [0, 0, 1, 1, 2, 2]
    assert played.run.assembly.server.all("ResourceClaim") == {}


def test_pods_share_a_named_claim(tmp_path):
    shared = devices.resource_claim("one", namespace="shop")
    played = play(tmp_path, two_gpus(shared, trainer(5, claims=devices.named("one")), duration="1m"))
    assert running(played) == {"gpu": 5}
    assert allocated(played) == [("gpu", "gpu-0")]


@pytest.mark.parametrize("container", [{}, {"resources": {"limits": {RESOURCE: "1"}}}], ids=["claim", "extended"])
def test_the_cluster_autoscaler_adds_the_nodes_that_the_devices_need(tmp_path, container):
    objects = (model(), device_class(extendedResourceName=RESOURCE), TEMPLATE, trainer(7, **container))
    played = play(tmp_path, pooled(*objects, engine="clusterAutoscaler", duration="25m"))
    assert sorted(running(played).values()) == [1, 2, 2, 2]
    assert played.report.cluster.nodes.final == 4
    assert not [text for text in played.report.warnings if "no pod can use" in text]


def test_without_its_flag_the_cluster_autoscaler_adds_no_node_for_a_device(tmp_path):
    settings = {"flags": {"enable-dynamic-resource-allocation": "false"}}
    objects = (model(), device_class(), TEMPLATE, trainer(7))
    played = play(tmp_path, pooled(*objects, engine="clusterAutoscaler", settings=settings, duration="25m"))
    assert played.report.cluster.nodes.final == 1


def test_the_cluster_autoscaler_removes_nodes_as_far_as_the_devices_allow(tmp_path):
    """Six pods spread over six nodes of four devices each: two nodes are enough, one is not."""
    objects = (model(4), device_class(), TEMPLATE, trainer(6))
    played = play(tmp_path, pooled(*objects, engine="clusterAutoscaler", pool={"initial": 6}, duration="40m"))
    assert played.report.cluster.nodes.final == len(played.run.assembly.server.all("ResourceSlice")) <= 3
    assert sum(running(played).values()) == len(allocated(played)) == 6


def test_karpenter_launches_nothing_for_them_and_the_run_says_so(tmp_path):
    played = play(tmp_path, pooled(model(), device_class(), TEMPLATE, trainer(2), duration="2m"))
    assert not running(played)
    assert any("Karpenter ignores devices" in text and "shop/train" in text for text in played.report.warnings)


def test_what_is_missing_is_named(tmp_path):
    warnings = load_simulation(write(tmp_path, scene(trainer(1)))).warnings
    assert any("shop/train get no devices: there is no ResourceClaimTemplate" in text for text in warnings)
    warnings = load_simulation(write(tmp_path, pooled(gpus("old"), device_class(), TEMPLATE, trainer(1)))).warnings
    assert any(text.startswith("no new node has devices") for text in warnings)


@pytest.mark.parametrize(
    ("made", "message"),
    [
        (device_class(selectors=devices.selectors("1 +")), r"selectors\[0\].cel.expression.*Syntax error"),
        (gpus("a", memory="much"), "much.*must be a quantity"),
        (devices.resource_claim("c", {"devices": {"requests": [{"name": "r"}]}}), "one of exactly, firstAvailable"),
        (devices.claim_template("t", devices.wanting(allocationMode="Some")), "must be ExactCount or All"),
    ],
)
def test_what_an_api_server_refuses_is_an_error(tmp_path, made, message):
    with pytest.raises(InputError, match=message):
        load_simulation(write(tmp_path, scene(made)))


def test_without_the_library_the_error_names_the_extra(tmp_path, monkeypatch):
    monkeypatch.setattr(cel, "_environment", lambda: None)
    with pytest.raises(InputError, match=r"stowplan\[devices\]"):
        load_simulation(write(tmp_path, two_gpus()))


def dump(*, with_claims):
    """Two nodes of one instance type; a pod on the first has its second device."""
    pod = {"apiVersion": "v1", "kind": "Pod", **trainer(1)["spec"]["template"]}
    pod["metadata"] |= {"name": "old", "namespace": "shop"}
    pod["spec"]["nodeName"] = "a"
    pod["status"] = {"phase": "Running", "resourceClaimStatuses": [{"name": "gpu", "resourceClaimName": "old-gpu"}]}
    claim = devices.resource_claim("old-gpu", namespace="shop")
    claim["metadata"]["ownerReferences"] = [{"kind": "Pod", "name": "old", "uid": "uid-old", "controller": True}]
    result = {"request": "gpu", "driver": devices.DRIVER, "pool": "a", "device": "gpu-1"}
    claim["status"] = {"allocation": {"devices": {"results": [result]}}, "reservedFor": [{"uid": "uid-old"}]}
    items = [node("a", {TYPE: "m4"}), gpus("a"), device_class(), json.loads(json.dumps(TEMPLATE)), pod]
    items += [claim] if with_claims else []
    for each in items:
        stamp = {"uid": f"uid-{each['metadata']['name']}", "creationTimestamp": "2026-01-01T00:00:00Z"}
        each["metadata"] |= {"resourceVersion": "1", **stamp}
    return {"apiVersion": "v1", "kind": "List", "items": items}


@pytest.mark.parametrize("with_claims", [True, False])
def test_a_dumped_pod_keeps_its_device_and_new_nodes_are_like_its_node(tmp_path, with_claims):
    (tmp_path / "dump.json").write_text(json.dumps(dump(with_claims=with_claims)))
    simulation = pooled(trainer(3), engine="clusterAutoscaler", duration="5m")
    simulation["spec"]["cluster"] = {"snapshot": "dump.json"}
    played = play(tmp_path, simulation)
    assert sorted(running(played).values()) == [2, 2]
    assert len(allocated(played)) == 4
    assert "resource-claims" not in {each.reason for each in played.report.frozen.workloads}


@pytest.mark.parametrize("reschedule_all", [False, True])
def test_a_static_placement_allocates_devices(tmp_path, reschedule_all):
    (tmp_path / "dump.json").write_text(json.dumps(dump(with_claims=True)))
    (tmp_path / "more.json").write_text(json.dumps(trainer(3)))
    cluster = load_cluster([str(tmp_path / "dump.json"), str(tmp_path / "more.json")])
    result = Placement(cluster, default_configuration(), PlacementOptions(reschedule_all=reschedule_all)).run()
    assert len(result.pending) == 2
    assert all("cannot allocate all claims" in each.message for each in result.pending)
