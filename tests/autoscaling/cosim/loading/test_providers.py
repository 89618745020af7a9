"""What GKE, OpenShift, EKS and common add-ons do to a cluster, read from its dump."""

import pytest

from autoscaling.cosim.engine.scenes import daemon_set, deployment, play, scene
from autoscaling.cosim.loading.group_dumps import EKS, GKE, MIG, UUID, config_map, load, node, sizes, status
from autoscaling.cosim.loading.pools import objects as karpenter
from stowplan_autoscaling.cosim import Run
from stowplan_autoscaling.results import MemorySink, NodeRecord, PodRecord
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact

CLASS = "cloud.google.com/compute-class"
FARGATE = {"eks.amazonaws.com/compute-type": "fargate"}
CILIUM_TAINT = "node.cilium.io/agent-not-ready"
GKE_CLUSTER = [node("gke-prod-web-11aa-x1", {GKE: "web"}, "b"), status({MIG.format("b", "11aa"): (1, 9)})]


def pod(name, on, cpu="100m", memory="100Mi", annotations=None, **spec):
    container = {"name": "main", "image": "main:1", "resources": {"requests": {"cpu": cpu, "memory": memory}}}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "shop", "uid": name, "annotations": annotations or {}},
        "spec": {"nodeName": on, "containers": [container], **spec},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    }


def rows(loaded, kind):
    sink = MemorySink()
    Run(loaded, None, None, sink).go()
    return [row for row in sink.rows if isinstance(row, kind)]


def gaps(loaded):
    return [each.code for each in loaded.gaps]


def anonymized(items):
    names = Anonymizer()
    return [names.object(redact(dict(each))) for each in items]


@pytest.mark.parametrize("stored", [list, anonymized])
def test_a_regional_gke_pool_scales_in_zones_without_a_node(tmp_path, stored):
    other = MIG.format("c", "33cc").replace("prod-web", "prod-gpu")
    limits = status({MIG.format("b", "11aa"): (0, 2), MIG.format("c", "22bb"): (0, 3), other: (0, 1)})
    loaded = load(tmp_path, stored([node("gke-prod-web-11aa-x1", {GKE: "web", "tier": "front"}, "b"), limits]))
    assert [(pool.spec.zones, pool.spec.max, len(pool.given)) for pool in loaded.pools] == [
        (("b",), 2, 1),
        (("c",), 3, 0),
    ]
    assert loaded.pools[1].spec.labels == loaded.pools[0].spec.labels
    assert sum("do not scale" in each for each in loaded.warnings) == 1


def test_gkes_scheduler_name_freezes_nothing_and_packs_new_pods(tmp_path):
    items = [
        node("n1", {}),
        node("n2", {}),
        pod("old", "n2", "1", schedulerName="gke.io/optimize-utilization-scheduler"),
    ]
    loaded = load(tmp_path, [*items, deployment(replicas=1)], duration="1m")
    assert "other-scheduler" not in str(loaded.frozen)
    assert {row.node for row in rows(loaded, PodRecord)} == {"n2"}


@pytest.mark.parametrize(("creates", "types"), [(True, ["n2-standard-8"]), (False, [])])
def test_a_compute_class_gets_nodes_of_its_first_priority_and_is_a_gap(tmp_path, creates, types):
    spec = {
        "priorities": [{"machineFamily": "n2", "minCores": 8, "spot": True}],
        "nodePoolAutoCreation": {"enabled": creates},
    }
    wanted = {
        "apiVersion": "cloud.google.com/v1",
        "kind": "ComputeClass",
        "metadata": {"name": "thrifty"},
        "spec": spec,
    }
    web = deployment(replicas=2)
    web["spec"]["template"]["spec"]["nodeSelector"] = {CLASS: "thrifty"}
    loaded = load(tmp_path, [*GKE_CLUSTER, redact(wanted), web], duration="2m")
    assert [row.instance_type for row in rows(loaded, NodeRecord) if row.capacity_type == "spot"] == types
    assert gaps(loaded) == ["compute-class"]


def test_openshift_nodes_belong_to_the_machine_set_that_their_machine_is_named_after(tmp_path):
    def machine_set(name, most):
        size = "machine.openshift.io/cluster-api-autoscaler-node-group-{}-size"
        metadata = {"name": name, "annotations": {size.format("min"): "1", size.format("max"): str(most)}}
        return {"apiVersion": "machine.openshift.io/v1beta1", "kind": "MachineSet", "metadata": metadata}

    machines = ["x-worker-ab1cd", "x-worker-large-ef2gh", "x-master-0"]
    nodes = [node(name, {}, annotations={"machine.openshift.io/machine": f"api/{name}"}) for name in machines]
    loaded = load(tmp_path, list(map(redact, [*nodes, machine_set("x-worker", 4), machine_set("x-worker-large", 7)])))
    assert sizes(loaded) == {"x-worker": (1, 4, 1), "x-worker-large": (1, 7, 1)}


@pytest.mark.parametrize(
    ("running", "cpus", "memory"),
    [
        (pod("p", "f", "250m", "256Mi"), 0.25, 0.5),
        (pod("p", "f", "1", "8Gi"), 2, 9),
        (pod("p", "f", annotations={"CapacityProvisioned": "0.5vCPU 2GB"}), 0.5, 2),
    ],
)
@pytest.mark.parametrize("stored", [list, anonymized])
def test_a_fargate_pod_is_billed_by_its_size(tmp_path, running, cpus, memory, stored):
    loaded = load(tmp_path, stored([node("f", FARGATE), running]))
    assert loaded.node_offers["f"].price == pytest.approx(cpus * 0.04048 + memory * 0.004445, abs=1e-6)


@pytest.mark.parametrize("change", [{"replicas": 3}, {"resources": {"requests": {"cpu": "2"}}}])
def test_a_changed_fargate_workload_keeps_its_pods_and_none_is_pending(tmp_path, change):
    def owned(value, kind, name):
        owner = {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": f"uid-{kind}-{name}", "controller": True}
        value["metadata"] |= {"ownerReferences": [owner], "labels": web["spec"]["selector"]["matchLabels"]}
        return value

    web = karpenter.dumped(deployment())
    revision = karpenter.dumped({**web, "kind": "ReplicaSet", "metadata": {"name": "web-1", "namespace": "shop"}})
    running = owned(pod("web-1-a", "f", schedulerName="fargate-scheduler"), "ReplicaSet", "web-1")
    host = node("f", FARGATE, taints=[{"key": "eks.amazonaws.com/compute-type", "effect": "NoSchedule"}])
    del host["metadata"]["labels"][karpenter.TYPE]
    objects = host, web, owned(revision, "Deployment", "web"), running
    candidates = [{"name": "c", "objects": [deployment(**change)]}]
    played = karpenter.run(tmp_path, *objects, candidates=candidates, candidate="c", duration="1m")
    assert [(row.pod, row.node) for row in played.rows(PodRecord)] == [("shop/web-1-a", "f")]
    assert "pods on Fargate" in str(played.report.warnings)
    assert "no price is known" not in str(played.report.warnings)


@pytest.mark.parametrize("stored", [list, anonymized])
def test_autopilot_is_a_gap(tmp_path, stored):
    assert gaps(load(tmp_path, stored([node("gk3-prod-pool-2-11aa-x1", {GKE: "pool-2"})]))) == ["autopilot"]


@pytest.mark.parametrize(
    ("labels", "advertised", "gpus"),
    [
        ({"gpu.count": "2", "gpu.replicas": "10", "gpu.sharing-strategy": "mps"}, {"gpu.shared": "20"}, 2),
        ({"gpu.count": "56", "gpu.slices.gi": "1", "mig.strategy": "single"}, {"gpu": "56"}, 8),
        ({"gpu.count": "16", "gpu.slices.gi": "3", "gpu.replicas": "2"}, {"gpu": "32"}, 8),
        ({"gpu.count": "2", "gpu.replicas": "0"}, {"gpu": "0", "mig-1g.5gb": "7", "mig-3g.20gb": "2"}, 2),
        ({}, {"mig-2g.10gb": "12"}, 4),
        ({"cloud.google.com/gke-gpu-partition-size": "1g.5gb"}, {"gpu": "14"}, 2),
        ({"cloud.google.com/gke-max-shared-clients-per-gpu": "4"}, {"gpu": "8"}, 2),
        ({}, {"gpu": "2", "rdma_shared_device_a": "1k"}, 2),
    ],
)
def test_sliced_gpus_are_priced_as_the_physical_ones(tmp_path, labels, advertised, gpus):
    def price(labels, amounts):
        host = node("n", {key if "/" in key else f"nvidia.com/{key}": text for key, text in labels.items()})
        host["metadata"]["labels"][karpenter.TYPE] = "gpu-box"
        amounts = host["status"]["capacity"] | {f"nvidia.com/{key}": amount for key, amount in amounts.items()}
        host["status"] |= {"capacity": amounts, "allocatable": amounts}
        return load(tmp_path, anonymized([host])).node_offers["n"].price

    assert price(labels, advertised) == price({}, {"gpu": str(gpus)}) > price({}, {})


@pytest.mark.parametrize("stored", [list, anonymized])
def test_karpenter_is_recognized_under_the_name_that_a_mirror_gave_its_image(tmp_path, stored):
    settings = {"KARPENTER_SERVICE": "karpenter", "FEATURE_GATES": "SpotToSpotConsolidation=true"}
    controller = deployment(
        image="mirror.example/controller:1", env=[{"name": k, "value": v} for k, v in settings.items()]
    )
    objects = map(karpenter.dumped, (karpenter.node_pool(), controller))
    assert load(tmp_path, stored(objects)).spec.supply.karpenter.spot_to_spot_consolidation


def test_new_nodes_run_the_static_pods_of_their_group(tmp_path):
    """Two pods of 1,960m fit on an empty node, but not beside kube-proxy."""
    proxy = pod("kube-proxy-n1", "n1", annotations={"kubernetes.io/config.mirror": "abc"})
    proxy["metadata"]["ownerReferences"] = [
        {"apiVersion": "v1", "kind": "Node", "name": "n1", "uid": "n1", "controller": True}
    ]
    web = deployment(replicas=3, resources={"requests": {"cpu": "1960m"}})
    items = [node("n1", {EKS: "web"}), status({f"eks-web-{UUID}": (1, 9)}), proxy, web]
    pods = rows(load(tmp_path, items, duration="3m"), PodRecord)
    for name in ("kube-proxy", "web"):
        assert sorted(row.node for row in pods if row.pod.startswith(f"shop/{name}")) == ["n1", "web-1", "web-2"]


@pytest.mark.parametrize(("is_declared", "is_on"), [(False, True), (True, True), (False, False)])
def test_ciliums_taint_costs_extra_nodes_until_it_is_a_startup_taint(tmp_path, is_declared, is_on):
    agent = daemon_set("cilium", resources={}, readinessProbe={"tcpSocket": {"port": 1}, "initialDelaySeconds": 30})
    agent["spec"]["template"]["spec"]["containers"][0]["name"] = "cilium-agent"
    agent["spec"]["template"]["spec"]["tolerations"] = [{"operator": "Exists"}]
    config = redact(config_map("cilium-config", **{"set-cilium-node-taints": str(is_on).lower(), "other": "secret"}))
    taints = [{"key": CILIUM_TAINT, "value": "true", "effect": "NoExecute"}] * is_declared
    pool = karpenter.node_pool(karpenter.ON_DEMAND, template={"startupTaints": taints})
    played = karpenter.run(tmp_path, pool, agent, config, deployment(), duration="3m")
    is_harmed = is_on and not is_declared
    assert (len(played.rows(NodeRecord)) > 1) == is_harmed
    assert (CILIUM_TAINT in str(played.report.warnings)) == is_harmed
    first = min(row.registered for row in played.rows(NodeRecord))
    assert (played.pods("Deployment shop/web")[0].scheduled > first + 30) == is_on
    assert "secret" not in str(config)


@pytest.mark.parametrize(
    ("most", "delegation", "expected"), [(110, "false", 1), (110, "", 1), (110, "true", 0), (29, "false", 0)]
)
def test_more_pods_than_addresses_is_a_gap(tmp_path, most, delegation, expected):
    env = [{"name": "ENABLE_PREFIX_DELEGATION" if delegation else "WARM_ENI_TARGET", "value": delegation or "1"}]
    cni = daemon_set("aws-node", env=env)
    cni["spec"]["template"]["spec"]["containers"][0]["name"] = "aws-node"
    objects = karpenter.node_pool(), karpenter.node_class(kubelet={"maxPods": most}), redact(karpenter.dumped(cni))
    assert gaps(karpenter.load(tmp_path, *objects)) == ["pod-addresses"] * expected


@pytest.mark.parametrize(
    ("metadata", "pods", "warning"),
    [
        ({"labels": {"kueue.x-k8s.io/queue-name": "a"}}, 1, "Job shop/train are admitted at once"),
        ({"labels": {"kueue.x-k8s.io/queue-name": "a"}, "uid": "1"}, 0, "Job shop/train stay suspended"),
        ({}, 0, "Job shop/train: spec.suspend is true"),
    ],
)
def test_a_suspended_job_runs_if_kueue_is_yet_to_see_it(tmp_path, metadata, pods, warning):
    template = {"spec": {**deployment()["spec"]["template"]["spec"], "restartPolicy": "Never"}}
    metadata = {"name": "train", "namespace": "shop", **metadata}
    job = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": metadata,
        "spec": {"suspend": True, "template": template},
    }
    played = play(tmp_path, scene(job, duration="1m"))
    assert len(played.rows(PodRecord)) == pods
    assert warning in str(played.report.warnings)


@pytest.mark.parametrize(
    ("kind", "spec"),
    [
        ("ScaledObject", {"fallback": {"behavior": "currentReplicasIfHigher"}}),
        ("ScaledJob", {"scalingStrategy": {"strategy": "accurate", "multipleScalersCalculation": "sum"}}),
        ("ScaledJob", {"scalingStrategy": {"pendingPodConditions": ["Ready", "PodScheduled"]}}),
    ],
)
def test_an_anonymized_snapshot_keeps_kedas_constants(kind, spec):
    assert anonymized([{"apiVersion": "keda.sh/v1alpha1", "kind": kind, "spec": spec}])[0]["spec"] == spec
