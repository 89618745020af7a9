"""A new machine type does not keep the taints, the disks and the image that its provider derives from the old one."""

import csv
import json

import pytest

from stowplan_autoscaling.inputs.ecosystem.clouds import gcp
from stowplan_autoscaling.inputs.ecosystem.clouds.azure import most_disks
from stowplan_autoscaling.inputs.shapes import WITHHELD, checksum
from stowplan_operator.sources.snapshot.redaction import redact
from support.commands import invoke
from support.drill_clusters import ZONE
from support.edits import proposed
from support.eks_dump import stored, workload
from support.priced_clusters import AKS, EKS, GKE, grouped

TYPE, ARCH = "node.kubernetes.io/instance-type", "kubernetes.io/arch"
GCE_DISK, AZURE_DISK = "pd.csi.storage.gke.io", "disk.csi.azure.com"
ARM_TAINT = {"key": ARCH, "value": "arm64", "effect": "NoSchedule"}
EITHER = {"nodeSelectorTerms": [{"matchExpressions": [{"key": ARCH, "operator": "In", "values": ["amd64", "arm64"]}]}]}
SELECTS_ARM = {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": EITHER}}}


def cluster_of(label, *types, nodes=2, most=4, **labels):
    """Return the group main, and for a second type the group other, in the same zone."""
    cluster = grouped([(name, nodes, 1, most) for name in ("main", "other")[: len(types)]], label, None)
    for number, node in enumerate(cluster.of("Node")):
        node["metadata"]["labels"] |= {TYPE: types[number // nodes], ZONE: "a", **labels}
    return cluster


def with_disks(cluster, homes, driver=GCE_DISK, **spec):
    """Add the StatefulSet db, with a pod and its zonal disk on each node of these numbers."""
    cluster.stateful_set("db", homes, cpu="50m", **spec)
    claim = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "disk",
        "resources": {"requests": {"storage": "1Gi"}},
    }
    owner = cluster.of("StatefulSet")[0]["spec"]
    owner["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
    for number, pod in enumerate(cluster.of("Pod")[-len(homes) :]):
        name, zone = f"data-db-{number}", cluster.of("Node")[homes[number]]["metadata"]["labels"][ZONE]
        pod["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
        terms = [{"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}]
        volume = {
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": "1Gi"},
            "storageClassName": "disk",
            "claimRef": {"namespace": "shop", "name": name},
            "csi": {"driver": driver, "volumeHandle": name},
            "nodeAffinity": {"required": {"nodeSelectorTerms": terms}},
        }
        bound = {"apiVersion": "v1", "status": {"phase": "Bound"}}
        cluster.add(stored("PersistentVolume", name, volume, namespace="") | bound)
        made = cluster.add(stored("PersistentVolumeClaim", name, claim | {"volumeName": name}) | bound)
        made["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    return cluster.budget("db", maxUnavailable=1)


def answer(folder, cluster, settings, *options):
    cluster.write(folder)
    sets = [f"--set=nodegroup/{setting}" for setting in settings.split()]
    inputs = ["--snapshot", folder / "cluster.json", "--no-prometheus", "--results", folder / "out"]
    return " ".join(invoke("plan", *inputs, "--seeds=1", "-j1", "-q", "--no-report", *sets, *options).output.split())


def is_harmless(text):
    return text.startswith(("No harm", "Caution"))


def scripts(folder, cluster, settings):
    proposal, _ = proposed(cluster.items, sets=[f"nodegroup/{setting}" for setting in settings.split()])
    proposal.write_patches(str(folder))
    return [(folder / part / "proposed/node-groups.sh").read_text() for part in ("patches", "undo")]


@pytest.mark.slow
@pytest.mark.parametrize(
    "settings", ["main:instanceTypes=c4a-standard-4", "main:max=0 arm:instanceTypes=t2a-standard-4 arm:max=4"]
)
def test_gke_taints_new_arm_nodes(tmp_path, settings):
    text = answer(tmp_path, cluster_of(GKE, "n2-standard-4").deployment("web", 2), settings)
    assert text.startswith("Harm")
    assert "kubernetes.io/arch=arm64:NoSchedule" in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("label", "old", "new", "taints", "spec"),
    [
        (GKE, "n2-standard-4", "t2a-standard-4", [], SELECTS_ARM),
        (GKE, "t2a-standard-4", "c4a-standard-4", [], {}),
        (GKE, "t2a-standard-4", "t2a-standard-8", [ARM_TAINT], {"nodeSelector": {ARCH: "arm64"}}),
        (AKS, "Standard_D4s_v5", "Standard_D4ps_v5", [], {}),
    ],
)
def test_arm_nodes_take_the_pods_that_the_provider_lets_on(tmp_path, label, old, new, taints, spec):
    cluster = cluster_of(label, old, **{ARCH: "arm64" if old.startswith("t2a") else "amd64"})
    for node in cluster.of("Node"):
        node["spec"]["taints"] = taints
    assert is_harmless(answer(tmp_path, cluster.deployment("web", 2, **spec), f"main:instanceTypes={new}"))


@pytest.mark.slow
def test_a_group_that_leaves_arm_loses_the_taint(tmp_path):
    cluster = cluster_of(GKE, "t2a-standard-4", "n2-standard-4", nodes=1).deployment("web", 1)
    cluster.of("Node")[0]["spec"]["taints"] = [ARM_TAINT]
    assert is_harmless(answer(tmp_path, cluster, "main:instanceTypes=n2-standard-4 other:max=0"))


@pytest.mark.slow
def test_the_taint_that_the_change_adds_is_the_cause(tmp_path):
    cluster = cluster_of(AKS, "Standard_D4s_v5", "Standard_D4s_v5", nodes=1).deployment("web", 1)
    cluster.of("Node")[0]["spec"]["taints"] = [{"key": "dedicated", "effect": "NoSchedule"}]
    assert "scalesetpriority" in answer(tmp_path, cluster, "other:capacityType=spot")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("types", "settings", "takes"),
    [
        (["n2-standard-4"], "main:instanceTypes=c4d-standard-4", "only Hyperdisk"),
        (["e2-standard-4"], "main:instanceTypes=c3d-standard-4", "no pd-standard disk"),
        (["n4-standard-4"], "main:max=0 new:instanceTypes=n2d-standard-4 new:max=4", "no Hyperdisk Balanced"),
        (["n2-standard-4", "n4-standard-4"], "main:max=0", "only Hyperdisk"),
    ],
)
def test_a_disk_that_may_meet_another_class_is_not_evaluated(tmp_path, types, settings, takes):
    text = answer(tmp_path, with_disks(cluster_of(GKE, *types), [0, 1]), settings)
    assert text.startswith("Not evaluated")
    assert takes in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("new", "storage_class", "is_evaluated"),
    [
        ("c3-standard-4", "standard-rwo", True),
        ("c3-standard-4", "standard", False),
        ("n4-standard-4", "premium-rwo", False),
    ],
)
def test_a_storage_class_of_gke_tells_the_type_of_a_disk(tmp_path, new, storage_class, is_evaluated):
    cluster = with_disks(cluster_of(GKE, "n2-standard-4"), [0, 1])
    for volume in (*cluster.of("PersistentVolume"), *cluster.of("PersistentVolumeClaim")):
        volume["spec"]["storageClassName"] = storage_class
    assert is_harmless(answer(tmp_path, cluster, f"main:instanceTypes={new}")) == is_evaluated


@pytest.mark.slow
@pytest.mark.parametrize(
    ("disk", "year", "is_evaluated"), [("pd-ssd", 2000, True), ("pd-standard", 2000, False), ("pd-ssd", 2100, False)]
)
def test_a_teams_storage_class_tells_the_type_of_the_disks_that_it_made(tmp_path, disk, year, is_evaluated):
    cluster = with_disks(cluster_of(GKE, "n2-standard-4"), [0, 1])
    metadata = {"name": "disk", "uid": "disk", "creationTimestamp": f"{year}-01-01T00:00:00Z"}
    settings = {"provisioner": GCE_DISK, "parameters": {"type": disk}}
    cluster.add({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": metadata, **settings})
    assert is_harmless(answer(tmp_path, cluster, "main:instanceTypes=c3-standard-4")) == is_evaluated


@pytest.mark.slow
def test_a_drained_disk_may_land_on_a_group_that_no_autoscaler_scales(tmp_path):
    cluster = with_disks(cluster_of(GKE, "n2-standard-4", "n4-standard-4"), [0, 1])
    cluster.items.remove(cluster.of("ConfigMap")[0])
    assert answer(tmp_path, cluster, "main:size=1").startswith("Not evaluated")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "disks"),
    [
        ("main:instanceTypes=n2d-standard-4", {}),
        ("main:instanceTypes=n4-standard-4", {"driver": "filestore.csi.storage.gke.io"}),
        ("new:instanceTypes=n4-standard-4 new:max=2", {"nodeSelector": {GKE: "main"}}),
        ("new:instanceTypes=n4-standard-4 new:max=2 new:taints=team=ml:NoSchedule", {}),
        ("new:instanceTypes=n4-standard-4 new:max=2 new:zones=b", {}),
    ],
)
def test_a_disk_that_stays_on_its_class_passes(tmp_path, settings, disks):
    cluster = with_disks(cluster_of(GKE, "n2-standard-4"), [0, 1], **disks)
    text = answer(tmp_path, cluster, settings)
    assert not text.startswith(("Harm", "Not evaluated"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "storage_class", "is_evaluated"),
    [
        ("Standard_D4s_v5", "Standard_D4_v5", "managed-csi-premium", False),
        ("Standard_D4s_v5", "Standard_D4_v5", "managed-csi", True),
        ("Standard_D4_v5", "Standard_D4a_v4", "own", True),
        ("Standard_D4_v5", "Standard_DS3_v2", "own", True),
    ],
)
def test_a_size_without_premium_storage_may_not_attach_a_disk(tmp_path, old, new, storage_class, is_evaluated):
    cluster = with_disks(cluster_of(AKS, old), [0, 1], AZURE_DISK)
    for volume in (*cluster.of("PersistentVolume"), *cluster.of("PersistentVolumeClaim")):
        volume["spec"]["storageClassName"] = storage_class
    text = answer(tmp_path, cluster, f"main:instanceTypes={new}")
    assert is_harmless(text) == is_evaluated
    assert text.startswith(f"Not evaluated: {new} takes no Premium SSD") != is_evaluated


@pytest.mark.parametrize(
    ("size", "disks"),
    [
        ("Standard_D2s_v5", 4),
        ("Standard_E64as_v6", 32),
        ("Standard_E16-4s_v5", 32),
        ("Standard_DS3_v2", 16),
        ("Standard_D11_v2", 8),
        ("Standard_D15_v2", 64),
        ("Standard_D2s_v6", 8),
        ("Standard_D16pds_v6", 48),
        ("Standard_D4as_v7", 12),
        ("Standard_NC24ads_A100_v4", 8),
        ("m5.large", None),
    ],
)
def test_an_azure_size_takes_the_disks_of_the_csi_drivers_table(size, disks):
    assert most_disks(size) == disks


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "fits"),
    [
        ("main:instanceTypes=Standard_E2s_v5", False),
        ("main:instanceTypes=Standard_D8s_v5", True),
        ("main:max=0 new:instanceTypes=Standard_E2s_v5 new:size=2", False),
        ("main:max=0 new:instanceTypes=Standard_E2s_v6 new:size=2", True),
    ],
)
def test_a_new_azure_size_has_its_own_limit_of_disks(tmp_path, settings, fits):
    cluster = with_disks(cluster_of(AKS, "Standard_D4s_v5", most=2), [0, 1] * 5, AZURE_DISK)
    text = answer(tmp_path, cluster, settings)
    assert text.startswith("Harm") != fits
    assert "API server" not in text
    assert ("exceed max volume count" in text) != fits


@pytest.mark.slow
@pytest.mark.parametrize(
    ("label", "driver", "old", "new", "fits"),
    [
        (EKS, "ebs.csi.aws.com", "m7i.2xlarge", "m6i.2xlarge", False),
        (EKS, "ebs.csi.aws.com", "m7i.2xlarge", "m7a.2xlarge", True),
        (GKE, GCE_DISK, "n4-standard-16", "n4-highmem-8", False),
        (GKE, GCE_DISK, "n4-standard-16", "c4-highmem-8", True),
    ],
)
def test_a_new_type_may_attach_fewer_disks_than_its_group_did(tmp_path, label, driver, old, new, fits):
    cluster = with_disks(cluster_of(label, old, nodes=1, most=1), [0] * 27, driver)
    name = cluster.of("Node")[0]["metadata"]["name"]
    drivers = [{"name": driver, "nodeID": name, "allocatable": {"count": 31}}]
    cluster.add(stored("CSINode", name, {"drivers": drivers}, namespace="") | {"apiVersion": "storage.k8s.io/v1"})
    text = answer(tmp_path, cluster, f"main:instanceTypes={new}")
    assert is_harmless(text) == fits
    assert ("exceed max volume count" in text) != fits


@pytest.mark.slow
@pytest.mark.parametrize(("zones", "most", "fits"), [("abc", 3, True), ("abc", 2, False), ("ccc", 1, True)])
def test_an_added_gke_pool_grows_in_each_zone_up_to_its_total(tmp_path, zones, most, fits):
    cluster = cluster_of(GKE, "n2-standard-4", nodes=3)
    cluster.items.remove(cluster.of("ConfigMap")[0])
    cluster.add(grouped([("gke-main-grp", 1, 1, 1)], GKE, None).of("ConfigMap")[0])
    for node, zone in zip(cluster.of("Node"), zones, strict=True):
        node["metadata"]["labels"][ZONE] = zone
    settings = f"main:max=0 new:instanceTypes=n2d-standard-4 new:max={most} new:zones=a+b+c"
    text = answer(tmp_path, with_disks(cluster, [0, 1, 2]), settings)
    assert is_harmless(text) == fits
    assert ("maximum size of 2 of node group new" in text) != fits
    rows = csv.DictReader((tmp_path / "out/runs/proposed/seed-0/nodes.csv").read_text().splitlines())
    assert sum(row["pool"] == "new" for row in rows) == most


@pytest.mark.parametrize(
    ("old", "disk", "new", "change", "undo"),
    [
        ("n2-standard-4", "pd-ssd", "c4-standard-4", " --disk-type hyperdisk-balanced", " --disk-type pd-ssd"),
        ("n2-standard-4", "pd-standard", "g2-standard-4", " --disk-type pd-balanced", " --disk-type pd-standard"),
        ("n2-standard-4", "pd-ssd", "c3-standard-4", "", ""),
        ("n4-standard-4", "hyperdisk-balanced", "c3-standard-4", "", ""),
        ("n4-standard-4", "", "e2-standard-4", " --disk-type pd-balanced", " --disk-type hyperdisk-balanced"),
    ],
)
def test_gke_gets_another_boot_disk_only_if_the_type_needs_one(tmp_path, old, disk, new, change, undo):
    cluster = cluster_of(GKE, old, **{"cloud.google.com/gke-boot-disk": disk})
    there, back = scripts(tmp_path, cluster, f"main:instanceTypes={new}")
    assert f"--machine-type {new}{change}\n" in there
    assert f"--machine-type {old}{undo}\n" in back


@pytest.mark.parametrize("settings", ["main:instanceTypes={}", "new:instanceTypes={} new:max=2"])
@pytest.mark.parametrize(
    ("system", "new", "image"),
    [
        ("Amazon Linux 2023", "c7gn.large", "AL2023_ARM_64_STANDARD"),
        ("Amazon Linux 2023", "g5g.xlarge", "AL2023_ARM_64_NVIDIA"),
        ("Amazon Linux 2023", "g6.xlarge", "AL2023_x86_64_NVIDIA"),
        ("Bottlerocket OS 1.40.0", "t4g.large", "BOTTLEROCKET_ARM_64"),
        ("Amazon Linux 2023", "m7i.large", ""),
    ],
)
def test_eks_gets_the_image_of_the_type(tmp_path, settings, system, new, image):
    cluster = cluster_of(EKS, "m5.xlarge")
    for node in cluster.of("Node"):
        node["status"]["nodeInfo"] = {"osImage": system}
    script = " ".join(scripts(tmp_path, cluster, settings.format(new))[0].replace("#", " ").split())
    assert script.partition("--ami-type ")[2].partition("`")[0] == image


@pytest.mark.parametrize(("added", "is_left"), [("new:instanceTypes=e2-standard-4 new:max=4", True), ("", False)])
def test_an_added_group_is_left_after_the_removal_of_all_others(tmp_path, added, is_left):
    script, _ = scripts(tmp_path, cluster_of(GKE, "n2-standard-4"), f"main:max=0 {added}")
    assert ("No node group would be left" in script) != is_left


def crowded():
    """Return 20 small pods, with the VPC CNI. A t3.medium holds 17."""
    cluster = cluster_of(EKS, "m5.xlarge", nodes=1, most=1)
    cluster.daemons("aws-node")
    container = cluster.of("DaemonSet")[0]["spec"]["template"]["spec"]["containers"][0]
    container["image"] = "example/amazon-k8s-cni:v1.19.0"
    container["env"] = [{"name": "ENABLE_PREFIX_DELEGATION", "value": "false"}, {"name": "MODE", "value": "a"}]
    web = workload("Deployment", "web", 20, cpu="10m")
    web["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["memory"] = "32Mi"
    cluster.running(web)
    return cluster.budget("web", maxUnavailable=5)


@pytest.mark.slow
def test_the_pod_limit_is_named_beside_the_maximum(tmp_path):
    text = answer(tmp_path, crowded(), "main:instanceTypes=t3.medium")
    assert text.startswith("Harm")
    assert "17 pods" in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("new", "others", "is_evaluated"),
    [("t3.medium", {}, True), ("t3.medium", {"MODE": "b"}, False), ("t2.medium", {}, False)],
)
def test_prefix_delegation_gives_addresses_to_more_pods_on_nitro(tmp_path, new, others, is_evaluated):
    env = {"ENABLE_PREFIX_DELEGATION": "true", **others}
    container = {"name": "app", "env": [{"name": name, "value": value} for name, value in env.items()]}
    patch = {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "aws-node", "namespace": "shop"}}
    (tmp_path / "cni.json").write_text(
        json.dumps(patch | {"spec": {"template": {"spec": {"containers": [container]}}}})
    )
    settings = f"main:instanceTypes={new} main:kubelet.maxPods=110"
    text = answer(tmp_path, crowded(), settings, "--patch", tmp_path / "cni.json")
    assert text.startswith("Not evaluated") != is_evaluated
    assert not text.startswith("Harm")


@pytest.mark.parametrize("image", ["example/amazon-k8s-cni:v1.19.0", "example/other:1"])
def test_prefix_delegation_counts_in_the_checksum_that_stored_snapshots_have(image):
    [agent] = crowded().of("DaemonSet")
    agent["spec"]["template"]["spec"]["containers"][0]["image"] = image
    assert redact(agent)[WITHHELD]["spec.template.spec.containers.env.value"] == checksum(["false", "a"])


@pytest.mark.slow
def test_a_change_that_leaves_a_providers_add_on_without_a_node_is_harm(tmp_path):
    cluster, add_on = cluster_of(GKE, "n2-standard-4"), workload("Deployment", "l7-default-backend", 1)
    add_on["metadata"]["labels"] = {"addonmanager.kubernetes.io/mode": "Reconcile"}
    first = len(cluster.items)
    cluster.running(add_on)
    for item in cluster.items[first:]:
        item["metadata"]["namespace"] = "kube-system"
    text = answer(tmp_path, cluster, "main:instanceTypes=t2a-standard-4")
    assert text.startswith("Harm: Deployment kube-system/l7-default-backend would be down")


@pytest.mark.slow
def test_prefix_delegation_alone_is_a_harmless_release(tmp_path):
    container = {"name": "app", "env": [{"name": "ENABLE_PREFIX_DELEGATION", "value": "true"}]}
    patch = {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "aws-node", "namespace": "shop"}}
    patch["spec"] = {"template": {"spec": {"containers": [container]}}}
    (tmp_path / "cni.json").write_text(json.dumps(patch))
    assert answer(tmp_path, crowded(), "", "--patch", tmp_path / "cni.json").startswith("No harm found")


@pytest.mark.parametrize(
    ("machine_type", "disks"),
    [
        ("n4d-standard-8", 15),
        ("n4d-highmem-96", 31),
        ("n4a-standard-16", 31),
        ("c4n-standard-4", 15),
        ("c4n-standard-192-metal", 31),
        ("c3-standard-192-metal", 15),
        ("e4-medium", 7),
        ("m4-megamem-28", 31),
        ("x4-megamem-960-metal", 39),
        ("c4-standard-96", None),
        ("n2-standard-4", None),
    ],
)
def test_a_google_type_takes_the_disks_of_the_csi_drivers_table(machine_type, disks):
    assert gcp.most_disks(machine_type) == disks


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "fits"), [(15, True), (13, False)])
def test_a_limit_that_is_the_drivers_own_figure_is_no_setting(tmp_path, limit, fits):
    cluster = with_disks(cluster_of(GKE, "n4-standard-8"), [0, 1] * 10)
    for name in (node["metadata"]["name"] for node in cluster.of("Node")):
        drivers = [{"name": GCE_DISK, "nodeID": name, "allocatable": {"count": limit}}]
        cluster.add(stored("CSINode", name, {"drivers": drivers}, namespace="") | {"apiVersion": "storage.k8s.io/v1"})
    text = answer(tmp_path, cluster, "main:instanceTypes=n4-standard-16 main:max=1")
    assert ("exceed max volume count" in text) != fits


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "settings", "fits"),
    [
        ("g4dn.xlarge", "main:instanceTypes=g5.xlarge", False),
        ("g4dn.xlarge", "main:instanceTypes=g4dn.2xlarge", True),
        (
            "g5.xlarge",
            "main:max=0 t4:instanceTypes=g4dn.xlarge t4:size=2 t4:labels=nvidia.com/gpu.product=Tesla-T4",
            True,
        ),
        ("Standard_NC4as_T4_v3", "main:instanceTypes=Standard_NC8as_T4_v3", True),
    ],
)
def test_the_label_of_a_card_does_not_outlive_its_series(tmp_path, old, settings, fits):
    card = {"nvidia.com/gpu.product": "Tesla-T4"}
    cluster = cluster_of(EKS if "." in old else AKS, old, **card)
    cluster.stateful_set("infer", [0, 1], cpu="50m", nodeSelector=card)
    text = answer(tmp_path, cluster, settings)
    assert is_harmless(text) == fits, text
