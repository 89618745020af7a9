"""What the NodePools of `--migrate` keep, which selectors they cannot meet, and where pods start."""

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.owners import dig
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.prices.generic import inferred
from stowplan_autoscaling.inputs.prices.reservations import NodeSettings, capacity_of
from stowplan_autoscaling.questions.fitting.migration.candidate import migrated
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact
from support.eks_dump import stored, workload
from support.faults import labelled
from support.migrations import LABELS, OWN, migrate, node_group, protected, without_requests

TYPE = "node.kubernetes.io/instance-type"


def requirements(pool):
    return {each["key"]: each["values"] for each in pool["spec"]["template"]["spec"]["requirements"]}


@pytest.mark.parametrize("cloud", LABELS)
def test_the_users_labels_stay_and_the_platforms_go(tmp_path, cloud):
    pool, _, out = migrate(tmp_path, node_group(cloud).deployment("web", 2))
    assert (pool["spec"]["template"]["metadata"]["labels"], out.get("gaps", [])) == (OWN, [])


@pytest.mark.parametrize(
    ("cloud", "label", "is_kept"),
    [
        ("aws", "node-role.kubernetes.io/web", True),
        ("aws", "kubernetes.io/hostname", False),
        ("aws", "set-by-hand", False),
        ("azure", "kubernetes.azure.com/mode", True),
        ("azure", "kubernetes.azure.com/agentpool", False),
        ("azure", "agentpool", False),
    ],
)
def test_a_selected_label_is_kept_or_named(tmp_path, cloud, label, is_kept):
    cluster = labelled(node_group(cloud), {"set-by-hand": "yes"}, slice(1))
    cluster.deployment("web", 1, nodeSelector={label: cluster.items[0]["metadata"]["labels"][label]})
    pool, _, out = migrate(tmp_path, cluster)
    assert (label in pool["spec"]["template"]["metadata"]["labels"]) == is_kept
    reason = f"no NodePool can have the label {label}, which Deployment shop/web selects"
    assert [each["reason"] for each in out.get("gaps", ())] == ([] if is_kept else [reason])


def test_a_changed_selector_closes_the_gap(tmp_path):
    cluster = node_group("azure").deployment("web", 1, nodeSelector={"agentpool": "web"})
    changed = workload("Deployment", "web", 1, nodeSelector={"karpenter.sh/nodepool": "web"})
    assert not migrate(tmp_path, cluster, [changed])[2].get("gaps")


@pytest.mark.parametrize(
    ("mode", "nodes", "selected", "is_lost"),
    [
        ("system", 2, ["first"], False),
        ("system", 3, ["first"], False),
        ("system", 2, ["first", "web"], True),
        ("user", 4, ["first"], True),
    ],
)
def test_a_selector_is_not_lost_on_the_system_pool_that_stays(tmp_path, mode, nodes, selected, is_lost):
    labels = {"agentpool": "first", "kubernetes.azure.com/agentpool": "first", "kubernetes.azure.com/mode": mode}
    cluster = labelled(node_group("azure", nodes=4), labels, slice(4 - nodes, 4))
    terms = [{"matchExpressions": [{"key": "agentpool", "operator": "In", "values": selected}]}]
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}
    cluster.stateful_set("ingress", nodes=(2, 3), affinity=affinity)
    out = Output()
    migrated(cluster.items, load_simulation(cluster.write(tmp_path)), (), out)
    assert ("gaps" in out.recording) == is_lost


@pytest.mark.parametrize(("image", "device"), [("Amazon Linux 2023", "/dev/xvda"), ("Bottlerocket OS", "/dev/xvdb")])
def test_the_node_class_has_the_groups_disk(tmp_path, image, device):
    pool, node_class, _ = migrate(tmp_path, node_group("aws", image, "104845292Ki"))
    (disk,) = node_class["spec"]["blockDeviceMappings"]
    assert (disk["deviceName"], disk["ebs"]["volumeSize"]) == (device, "100Gi")
    assert pool["spec"]["template"]["spec"]["nodeClassRef"]["name"] == node_class["metadata"]["name"]
    assert requirements(pool)["karpenter.k8s.aws/instance-generation"] == ["2"]


@pytest.mark.parametrize(("name", "is_selected"), [("m6id.xlarge", False), ("i4i.xlarge", False), ("t3.xlarge", True)])
def test_a_type_with_local_disks_or_a_selector_stays(tmp_path, name, is_selected):
    cluster = labelled(node_group("aws"), {TYPE: name})
    cluster.deployment("web", 1, nodeSelector={TYPE: name} if is_selected else {})
    assert requirements(migrate(tmp_path, cluster)[0])[TYPE] == [name]


def test_data_on_a_removed_node_is_named(tmp_path):
    cluster = node_group("aws")
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": cluster.nodes[2:]}]}
    spec = {
        "capacity": {"storage": "1Gi"},
        "local": {"path": "/data"},
        "claimRef": {"namespace": "shop", "name": "db"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
    }
    cluster.add(stored("PersistentVolume", "db", spec, namespace="") | {"apiVersion": "v1"})
    assert any("PersistentVolumeClaim shop/db" in each for each in migrate(tmp_path, cluster)[2]["warnings"])


@pytest.mark.parametrize(
    ("cloud", "name", "pods", "path", "written"),
    [
        ("aws", "m5.xlarge", "110", "kubelet.maxPods", 110),
        ("aws", "m5.xlarge", "58", "kubelet.maxPods", None),
        ("aws", "m5.4xlarge", "110", "kubelet.maxPods", None),
        ("azure", "Standard_D4s_v5", "30", "maxPods", 30),
        ("gcp", "n2-standard-4", "64", "kubeletConfiguration.maxPods", 64),
    ],
)
def test_the_node_class_has_a_pod_limit_that_is_a_setting(tmp_path, cloud, name, pods, path, written):
    cluster = labelled(node_group(cloud), {TYPE: name})
    for node in cluster.items:
        node["status"]["capacity"]["pods"] = node["status"]["allocatable"]["pods"] = pods
    assert dig(migrate(tmp_path, cluster)[1]["spec"], *path.split(".")) == written


def test_the_written_files_name_the_defaults_to_check(tmp_path):
    cluster, out = node_group("aws"), Output()
    migrated(cluster.items, load_simulation(cluster.write(tmp_path)), (), out)
    written = b"".join(out.files.values()).decode()
    assert all(default in written for default in ("hop limit", "expireAfter", "startupTaints"))


def test_windows_is_refused_on_azure(tmp_path):
    with pytest.raises(InputError, match="node group web runs Windows"):
        migrate(tmp_path, labelled(node_group("azure"), {"kubernetes.io/os": "windows"}))


@pytest.mark.parametrize(("name", "addresses"), [("t3.medium", 5), ("m5.large", 9), ("c6a.2xlarge", 14)])
def test_a_new_windows_node_has_the_addresses_of_one_interface(name, addresses):
    capacity = capacity_of(inferred(name), NodeSettings(family="Windows2022"))
    assert capacity["vpc.amazonaws.com/PrivateIPv4Address"] == addresses * 10**9


def start_of(folder, cluster, proposed=()):
    """Return what becomes of the node that does not run Karpenter, and the number of Pending pods."""
    after, _ = migrated(cluster.items, load_simulation(cluster.write(folder)), proposed, Output())
    pending = sum(value["kind"] == "Pod" and "nodeName" not in value["spec"] for value in after)
    for node in after:
        if node["kind"] == "Node" and "karpenter.sh/nodepool" in node["metadata"]["labels"]:
            return "drifted" if dig(node, "metadata", "annotations", "stowplan.io/outdated") else "member", pending
    return "gone", pending


def web(**fields):
    return node_group("aws").deployment("web", 3, **fields)


STARTS = {
    "plain": (web, ("member", 0)),
    "no room beside Karpenter": (lambda: web(cpu="3500m"), ("member", 2)),
    "burstable": (lambda: labelled(web(), {TYPE: "t3.xlarge"}), ("drifted", 0)),
    "spot": (lambda: labelled(web(), {"eks.amazonaws.com/capacityType": "SPOT"}), ("drifted", 0)),
    "no request": (lambda: without_requests(web()).budget("web", minAvailable=2), ("drifted", 0)),
    "no request, no eviction": (lambda: without_requests(web()).budget("web", minAvailable="80%"), ("gone", 1)),
    "no request, do-not-disrupt": (lambda: without_requests(protected(web(), "web")), ("drifted", 0)),
    "do-not-disrupt": (lambda: protected(web(), "web"), ("drifted", 0)),
    "no eviction": (lambda: web().budget("web", maxUnavailable=0), ("drifted", 0)),
}


@pytest.mark.parametrize(("cluster", "start"), STARTS.values(), ids=STARTS)
def test_the_move_begins_with_todays_placement(tmp_path, cluster, start):
    assert start_of(tmp_path, cluster()) == start


@pytest.mark.parametrize(("cores", "start"), [(4, ("member", 0)), (3, ("gone", 1))])
def test_the_users_pool_takes_only_nodes_that_it_could_launch(tmp_path, cores, start):
    pool, node_class, _ = migrate(tmp_path, web())
    pool["spec"]["limits"] = {"cpu": cores}
    assert start_of(tmp_path, web(), [pool, node_class]) == start


def test_do_not_disrupt_counts_when_the_change_adds_it(tmp_path):
    assert start_of(tmp_path, web(), protected(web(), "web").of("Deployment")) == ("drifted", 0)


@pytest.mark.parametrize("kind", ["Deployment", "Rollout"])
@pytest.mark.parametrize(("cpu", "pending"), [("500m", 0), ("600m", 1)])
def test_no_rollout_of_the_change_begins_on_cordoned_nodes(tmp_path, kind, cpu, pending):
    cluster, changed = node_group("aws"), node_group("aws")
    cluster.running(workload(kind, "web", 3))
    changed.add(workload(kind, "web", 3, cpu=cpu))
    assert start_of(tmp_path, cluster, protected(changed, "web").of(kind)) == ("drifted", pending)


def test_a_manifest_without_the_mark_of_a_restart_begins_no_rollout(tmp_path):
    cluster = protected(web(), "web")
    (live,) = cluster.of("Deployment")
    live["spec"]["template"]["metadata"]["annotations"]["kubectl.kubernetes.io/restartedAt"] = "2026-01-04T10:00:00Z"
    assert start_of(tmp_path, cluster, protected(web(), "web").of("Deployment")) == ("drifted", 0)


@pytest.mark.parametrize(("team", "is_drained"), [({}, True), ({"team": "web"}, False)])
def test_each_old_node_that_a_protected_pod_could_keep_is_drained(tmp_path, team, is_drained):
    cluster = protected(node_group("aws", nodes=4).deployment("web", 2, nodeSelector=team), "web")
    labelled(cluster, {"eks.amazonaws.com/nodegroup": "other", "team": "other"}, slice(3, 4))
    after, _ = migrated(cluster.items, load_simulation(cluster.write(tmp_path)), (), Output())
    (node,) = (value for value in after if dig(value, "metadata", "labels", "karpenter.sh/nodepool") == "other")
    assert node["spec"].get("unschedulable", False) == is_drained


@pytest.mark.parametrize(("selector", "pending"), [(None, 1), ({"team": "web"}, 0), ({"team": "none"}, 1)])
def test_a_refused_pod_does_not_cost_the_others_their_node(tmp_path, selector, pending):
    cluster = labelled(node_group("azure"), {TYPE: "Standard_D4s_v5"})
    cluster.deployment("web", 3).deployment("api", 3, nodeSelector={"agentpool": "web"})
    changed = [workload("Deployment", "api", 3, nodeSelector=selector)] if selector else []
    assert start_of(tmp_path, cluster, changed) == ("member", pending)


BOOT_DISK = "cloud.google.com/gke-boot-disk"
CONFIDENTIAL = "cloud.google.com/gke-confidential-nodes-instance-type"


@pytest.mark.parametrize(
    ("cloud", "label", "value", "field", "written"),
    [
        ("azure", "kubernetes.azure.com/fips_enabled", "true", "fipsMode", "FIPS"),
        ("azure", "kubernetes.azure.com/fips_enabled", "false", "fipsMode", None),
        ("azure", "kubernetes.azure.com/os-sku", "AzureLinux", "imageFamily", "AzureLinux"),
        ("azure", "kubernetes.azure.com/artifactstreaming-enabled", "true", "artifactStreaming", {"enabled": True}),
        ("gcp", CONFIDENTIAL, "SEV", "confidentialInstanceType", "SEV"),
        ("gcp", "cloud.google.com/gke-gpu-driver-version", "latest", "gpuDriverVersion", "latest"),
    ],
)
def test_the_node_class_keeps_what_the_labels_of_a_snapshot_say(tmp_path, cloud, label, value, field, written):
    cluster = labelled(node_group(cloud), {label: value})
    cluster.items = list(map(redact, cluster.items))
    assert migrate(tmp_path, cluster)[1]["spec"].get(field) == written


@pytest.mark.parametrize(
    ("labels", "category", "families"),
    [
        ({TYPE: "n1-standard-4", BOOT_DISK: "pd-ssd"}, "pd-ssd", "e2 n1 n2 n2d t2a t2d"),
        ({TYPE: "e2-standard-4", BOOT_DISK: ""}, "pd-balanced", "e2 n2 n2d t2a t2d"),
        ({TYPE: "n4-standard-4", BOOT_DISK: ""}, "hyperdisk-balanced", "c4 c4a n4"),
        ({TYPE: "c3-standard-4", BOOT_DISK: "hyperdisk-balanced"}, "hyperdisk-balanced", "c3 c4 c4a n4"),
        ({TYPE: "n2d-standard-4", CONFIDENTIAL: "SEV"}, "pd-balanced", "n2d"),
    ],
)
def test_a_gke_pool_allows_the_series_that_take_its_boot_disk(tmp_path, labels, category, families):
    pool, node_class, _ = migrate(tmp_path, labelled(node_group("gcp", disk="0"), labels))
    assert node_class["spec"]["disks"] == [{"boot": True, "category": category, "sizeGiB": 100}]
    assert requirements(pool)["karpenter.k8s.gcp/instance-family"] == families.split()
    assert requirements(pool)["karpenter.k8s.gcp/instance-shape"] == ["medium", "micro", "small"]


def gke_group(instance_type, device=""):
    cluster = labelled(node_group("gcp"), {TYPE: instance_type})
    for node in cluster.items if device else ():
        node["status"]["capacity"][device] = "1"
    return cluster


@pytest.mark.parametrize(
    ("name", "device", "lacking"),
    [
        ("n1-standard-4", "nvidia.com/gpu", "attached GPUs"),
        ("ct5lp-hightpu-1t", "google.com/tpu", "TPUs"),
        ("g2-custom-4-19456", "nvidia.com/gpu", "a custom machine type"),
    ],
)
def test_a_group_that_the_provider_cannot_launch_is_refused(tmp_path, name, device, lacking):
    with pytest.raises(InputError, match=f"node group web has {lacking}"):
        migrate(tmp_path, gke_group(name, device))


@pytest.mark.parametrize(
    ("name", "device", "types"),
    [("g2-standard-4", "nvidia.com/gpu", ["g2-standard-4"]), ("n2-custom-4-8192", "", None)],
)
def test_built_in_gpus_and_a_custom_type_that_nothing_needs_move(tmp_path, name, device, types):
    assert requirements(migrate(tmp_path, gke_group(name, device))[0]).get(TYPE) == types


def test_your_pool_may_replace_attached_gpus_but_not_ask_for_them(tmp_path):
    pool, _, _ = migrate(tmp_path, gke_group("g2-standard-4", "nvidia.com/gpu"))
    attached = gke_group("n1-standard-4", "nvidia.com/gpu").deployment("model", 3)
    assert not migrate(tmp_path, attached, [pool])[2].get("gaps")
    requirements(pool)[TYPE].append("n1-standard-4")
    with pytest.raises(InputError, match="attached GPUs"):
        migrate(tmp_path, attached, [pool])


GVISOR = {"sandbox.gke.io/runtime": "gvisor"}


@pytest.mark.parametrize(
    ("cloud", "labels"),
    [
        ("gcp", GVISOR),
        ("azure", {"kubernetes.azure.com/kata-vm-isolation": "true"}),
        ("azure", {"kubernetes.azure.com/kata-mshv-vm-isolation": "true"}),
    ],
)
def test_a_group_with_sandboxes_is_refused(tmp_path, cloud, labels):
    cluster = labelled(node_group(cloud), labels)
    with pytest.raises(InputError, match=r"node group web has .*[sS]andbox"):
        migrate(tmp_path, cluster)
    assert labels.items() <= Anonymizer().object(redact(cluster.items[0]))["metadata"]["labels"].items()


def test_your_pool_may_replace_sandbox_nodes_but_not_have_their_label(tmp_path):
    pool, _, _ = migrate(tmp_path, node_group("gcp"))
    sandboxed = labelled(node_group("gcp"), GVISOR).deployment("web", 3)
    assert not migrate(tmp_path, sandboxed, [pool])[2].get("gaps")
    pool["spec"]["template"]["metadata"]["labels"] |= GVISOR
    with pytest.raises(InputError, match="GKE Sandbox"):
        migrate(tmp_path, sandboxed, [pool])


@pytest.mark.parametrize(("cloud", "name"), [("gcp", "n4-standard-4"), ("aws", "c4.xlarge")])
def test_a_family_that_two_clouds_have_gives_only_the_types_of_one(tmp_path, cloud, name):
    cluster = labelled(node_group(cloud), {TYPE: name, BOOT_DISK: ""} if cloud == "gcp" else {TYPE: name})
    pool, node_class, _ = migrate(tmp_path, cluster)
    family = {"key": f"karpenter.k8s.{cloud}/instance-family", "operator": "In", "values": ["c4"]}
    pool["spec"]["template"]["spec"]["requirements"] = [family]
    cluster.items += [pool, node_class]
    (loaded,) = (own for own in load_simulation(cluster.write(tmp_path)).pools if own.name == pool["metadata"]["name"])
    assert {inferred(machine.name).cloud for machine in loaded.types} == {cloud}
