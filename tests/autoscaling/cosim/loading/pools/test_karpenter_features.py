"""Karpenter as it is deployed: its flags, NodeOverlays, CapacityBuffers, static pools and capacity reservations."""

from collections import Counter

import pytest

from autoscaling.cosim.engine.scenes import deployment
from autoscaling.cosim.loading.pools.objects import (
    ON_DEMAND,
    TERMS,
    TYPE,
    dumped,
    dumped_node,
    load,
    needs,
    node_class,
    node_pool,
    run,
    running,
    said,
)  # fmt: skip
from stowplan_autoscaling.inputs import InputError
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact

M5 = needs(TYPE, "In", "m5.large")
BOTH = needs(TYPE, "In", "c5.large", "m5.large")
GPU = "nvidia.com/gpu"


def karpenter(gates="NodeOverlay=false", args=(), **env):
    env = [{"name": name, "value": text} for name, text in {"FEATURE_GATES": gates, **env}.items()]
    image = "public.ecr.aws/karpenter/controller:1.8.1@sha256:00"
    return deployment("karpenter", image=image, env=env, args=list(args), resources={})


def custom(kind, name, **spec):
    version = "karpenter.sh/v1alpha1" if kind == "NodeOverlay" else "autoscaling.x-k8s.io/v1beta1"
    metadata = {"name": name} | ({} if kind == "NodeOverlay" else {"namespace": "shop"})
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}


def bought(played):
    return Counter((row.instance_type, row.capacity_type) for row in running(played))


@pytest.mark.parametrize("stored", [lambda each: each, redact, lambda each: Anonymizer().object(redact(each))])
def test_settings_come_from_the_deployment_also_in_a_snapshot(tmp_path, stored):
    """An argument wins over the environment, and the Simulation over both."""
    running_one = karpenter(
        "SpotToSpotConsolidation=true,NodeRepair=true",
        args=["--min-values-policy", "BestEffort"],
        MIN_VALUES_POLICY="Strict",
        BATCH_IDLE_DURATION="5s",
        BATCH_MAX_DURATION="30s",
        PREFERENCE_POLICY="Sometimes",
        DATABASE_PASSWORD="hunter2",
    )
    kept = stored(dumped(running_one))
    loaded = load(tmp_path, node_pool(M5), kept, supply={"karpenter": {"batchMaxDuration": "20s"}})
    found = loaded.spec.supply.karpenter
    assert (found.spot_to_spot_consolidation, found.min_values_policy) == (True, "BestEffort")
    assert (found.batch_idle_duration, found.batch_max_duration) == (5e9, 20e9)
    assert "--preference-policy=Sometimes, the feature gate NodeRepair, which cannot be simulated" in said(loaded)
    assert "hunter2" not in str(redact(kept))


@pytest.mark.parametrize(
    ("overlays", "more", "expected"),
    [
        ([{"priceAdjustment": "-40%"}], [], "m5.large"),
        ([{"priceAdjustment": "-0.01"}], [], "c5.large"),
        ([{"price": "0.01"}, {"price": "1", "weight": 5}], [], "c5.large"),
        ([{"price": "1"}, {"price": "0.01"}], [], "m5.large"),
        ([{"price": "0.01"}], [karpenter()], "c5.large"),
    ],
    ids=["percent", "too little", "the heavier wins", "of a conflict the later name wins", "gate off"],
)
def test_an_overlay_changes_what_is_bought_and_not_the_bill(tmp_path, overlays, more, expected):
    objects = [custom("NodeOverlay", f"o{at}", requirements=[M5], **spec) for at, spec in enumerate(overlays)]
    played = run(tmp_path, node_pool(BOTH, ON_DEMAND), deployment(), *objects, *more, duration="2m")
    assert bought(played) == {(expected, "on-demand"): 1}
    assert played.report.cost.hourly.final == {"m5.large": 0.1, "c5.large": 0.08}[expected]


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ({"priceAdjustment": "40%"}, "must have a sign"),
        ({"price": "1", "priceAdjustment": "+1"}, "at most one"),
        ({"capacity": {"cpu": "9"}}, "only extended resources"),
    ],
)
def test_a_bad_overlay_is_an_error_in_a_manifest_and_left_out_of_a_dump(tmp_path, spec, message):
    overlay = custom("NodeOverlay", "bad", **spec)
    with pytest.raises(InputError, match=f"NodeOverlay bad: spec.*{message}"):
        load(tmp_path, node_pool(M5), overlay)
    assert "NodeOverlay bad is left out" in said(load(tmp_path, node_pool(M5), dumped(overlay)))


@pytest.mark.parametrize(("has_overlay", "nodes"), [(False, 1), (True, 2)])
def test_karpenter_buys_for_gpu_slices_only_if_an_overlay_states_them(tmp_path, has_overlay, nodes):
    """Four slices of one GPU also cost what one GPU costs."""
    sliced = dumped_node(kind="g5.large", **{"nvidia.com/gpu.replicas": "4", TERMS: "on-demand"})
    sliced["status"]["capacity"][GPU] = sliced["status"]["allocatable"][GPU] = "4"
    overlays = [custom("NodeOverlay", "slices", capacity={GPU: "4"})] * has_overlay
    pods = deployment(replicas=4, resources={"limits": {GPU: "2"}})
    pool = node_pool(needs(TYPE, "In", "g5.large"), ON_DEMAND)
    played = run(tmp_path, pool, sliced, pods, *overlays, catalog="", duration="2m")
    assert [row.price for row in running(played)] == [0.903] * nodes
    assert ("are sliced" in str(played.report.warnings)) != has_overlay


@pytest.mark.parametrize(
    ("spec", "nodes"),
    [({"replicas": 1, "percentage": 100}, 4), ({"replicas": 5, "limits": {"cpu": "1"}}, 3), ({"replicas": 0}, 2)],
)
def test_a_capacity_buffer_keeps_spare_nodes(tmp_path, spec, nodes):
    buffer = custom("CapacityBuffer", "spare", scalableRef={"kind": "Deployment", "name": "web"}, **spec)
    played = run(tmp_path, node_pool(M5, ON_DEMAND), deployment(replicas=2), buffer, duration="3m")
    assert len(running(played)) == nodes


def test_a_capacity_buffer_takes_its_shape_from_a_pod_template(tmp_path):
    buffer = custom("CapacityBuffer", "spare", podTemplateRef={"name": "chunk"}, limits={"memory": "3Gi"})
    with pytest.raises(InputError, match=r"CapacityBuffer shop/spare: spec\.podTemplateRef: no PodTemplate"):
        load(tmp_path, node_pool(M5), buffer)
    chunk = {"apiVersion": "v1", "kind": "PodTemplate", "metadata": {"name": "chunk", "namespace": "shop"}}
    loaded = load(tmp_path, node_pool(M5), buffer, chunk | {"template": deployment()["spec"]["template"]})
    assert [each.value["spec"]["replicas"] for each in loaded.of("Deployment")] == [3]


@pytest.mark.parametrize(
    ("pool", "expected"),
    [
        (node_pool(M5, ON_DEMAND, replicas=3), {"m5.large": 3}),
        (node_pool(M5, ON_DEMAND, replicas=1), {"m5.large": 1}),
        (node_pool(needs(TYPE, "In", "c5.large"), ON_DEMAND, replicas=2), {"c5.large": 2}),
        (node_pool(needs(TYPE, "In", "c5.large"), ON_DEMAND, replicas=2, limits={"nodes": "2"}), {"m5.large": 2}),
    ],
    ids=["grows", "shrinks", "drifts one for one", "cannot drift at its limit"],
)
def test_a_static_pool_has_its_replicas_whatever_pods_there_are(tmp_path, pool, expected):
    nodes = [dumped_node(name, **{TERMS: "on-demand"}) for name in ("n1", "n2")]
    played = run(tmp_path, pool, *nodes, deployment(replicas=5), duration="6m")
    assert Counter(row.instance_type for row in running(played)) == expected


def test_a_static_pool_replaces_expired_nodes_and_needs_its_gate(tmp_path):
    pool = node_pool(M5, ON_DEMAND, replicas=2, template={"expireAfter": "3m"})
    assert [row.began for row in running(run(tmp_path, pool, duration="5m"))] == ["Provisioning"] * 2
    with pytest.raises(InputError, match="feature gate StaticCapacity"):
        load(tmp_path, pool, karpenter())


def reserving():
    reservation = {"instanceType": "m5.large", "availabilityZone": "us-east-1a", "state": "active"}
    return dumped(node_class() | {"status": {"capacityReservations": [reservation]}})


@pytest.mark.parametrize(
    ("replicas", "expected", "hourly"),
    [
        (3, {("m5.large", "reserved"): 1, ("c5.large", "on-demand"): 2}, 0.26),
        (1, {("m5.large", "reserved"): 1}, 0.1),
        (0, {}, 0.1),
    ],
    ids=["falls back when it is full", "is not swapped for a cheaper type", "is paid for when it is unused"],
)
def test_a_reservation_holds_what_the_dump_shows(tmp_path, replicas, expected, hourly):
    pool = node_pool(BOTH, needs(TERMS, "In", "reserved", "on-demand"))
    node = dumped_node(**{TERMS: "reserved"})
    played = run(tmp_path, pool, reserving(), node, deployment(replicas=replicas), duration="5m")
    assert bought(played) == expected
    assert played.report.cost.hourly.final == pytest.approx(hourly)


def test_consolidation_moves_pods_into_a_free_reservation(tmp_path):
    """The reserved node is empty and goes; the pod, which may not run on it, then gets a new one in its place."""
    pool = node_pool(BOTH, needs(TERMS, "In", "reserved", "on-demand"))
    old = dumped_node(**{TERMS: "reserved"}) | {"spec": {"taints": [{"key": "old", "effect": "NoSchedule"}]}}
    played = run(tmp_path, pool, reserving(), old, deployment(), duration="8m")
    assert [(row.capacity_type, row.began) for row in running(played)] == [("reserved", "Replacement")]


def test_a_pool_of_only_reserved_capacity_labels_its_nodes_and_says_that_its_size_is_unknown(tmp_path):
    pods = deployment(replicas=2)
    pods["spec"]["template"]["spec"]["nodeSelector"] = {TERMS: "reserved"}
    played = run(tmp_path, node_pool(BOTH, needs(TERMS, "In", "reserved")), reserving(), pods, duration="2m")
    assert bought(played) == {("m5.large", "reserved"): 2}
    assert "taken to hold any number of instances" in str(played.report.warnings)


@pytest.mark.parametrize(
    ("group", "kind", "spec", "name", "expected"),
    [
        ("karpenter.azure.com", "AKSNodeClass", {}, "Standard_D8s_v5", {"pods": "250"}),
        ("karpenter.azure.com", "AKSNodeClass", {"maxPods": 50}, "Standard_D8s_v5", {"pods": "50"}),
        (
            "karpenter.k8s.gcp",
            "GCENodeClass",
            {"disks": [{"boot": True, "sizeGiB": 60}]},
            "n2-standard-8",
            {"ephemeral-storage": "61440Mi"},
        ),
        ("eks.amazonaws.com", "NodeClass", {}, "m5.2xlarge", {"pods": "58", "eks.amazonaws.com/compute-type": "auto"}),
    ],
)
def test_other_node_classes_shape_types_that_the_dump_lacks(tmp_path, group, kind, spec, name, expected):
    pool = node_pool(needs(TYPE, "In", name), template={"nodeClassRef": {"group": group, "kind": kind, "name": "own"}})
    own = redact(dumped({"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": "own"}, "spec": spec}))
    (found,) = load(tmp_path, pool, own, dumped_node(pods="250"), catalog="").pools
    assert expected.items() <= {**found.types[0].capacity, **found.spec.labels}.items()


def test_feature_gates_that_a_dump_hides_are_a_warning(tmp_path):
    assert "FEATURE_GATES is not in the snapshot" in said(load(tmp_path, node_pool(M5), dumped(karpenter(None))))


def test_a_pool_that_drops_reserved_capacity_replaces_the_node_and_still_pays_for_it(tmp_path):
    played = run(
        tmp_path,
        node_pool(BOTH, ON_DEMAND),
        reserving(),
        dumped_node(**{TERMS: "reserved"}),
        deployment(),
        duration="4m",
    )
    assert bought(played) == {("c5.large", "on-demand"): 1}
    assert played.report.cost.hourly.final == pytest.approx(0.18)
