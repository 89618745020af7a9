"""Nodes that a provider creates or bills, each in a small dump with the labels and owners of its source."""

import json
from copy import deepcopy

import pytest

from stowplan_autoscaling.questions.fitting import Settings
from stowplan_autoscaling.questions.fitting.snapshot_cost import snapshot_cost
from support.commands import invoke
from support.eks_dump import autoscaler, stored, template, workload
from support.production_dumps import cluster, custom, file_of, plan

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


AUTO_PROVISIONED = {"cloud.google.com/gke-nodepool": "nap-e2-standard-4-1a2b3c"}
VIRTUAL_KUBELET = {"type": "virtual-kubelet"}
FARGATE = {"eks.amazonaws.com/compute-type": "fargate"}


def with_serverless_pods(dump, labels, **spec):
    room = (
        {"cpu": "10000", "memory": "4Ti", "pods": "5000"}
        if labels != FARGATE
        else {"cpu": "2", "memory": "4Gi", "pods": "1"}
    )
    for number, pod in enumerate(dump.running(workload("Deployment", "burst", 2))):
        node = deepcopy(dump.items[0])
        node["metadata"] |= {"name": f"virtual-{number}", "uid": f"virtual-{number}", "labels": labels}
        node["status"] |= {"capacity": room, "allocatable": room}
        node["spec"]["taints"] = [{"key": "serverless", "effect": "NoSchedule"}]
        pod["spec"] |= {"nodeName": dump.add(node)["metadata"]["name"], **spec}
    return dump


@pytest.mark.parametrize(
    ("labels", "said"),
    [
        pytest.param(VIRTUAL_KUBELET, "leaves out the pods on virtual nodes", id="virtual kubelet"),
        pytest.param({"node-role.kubernetes.io/virtual-node": ""}, "leaves out the pods on virtual nodes", id="oke"),
        pytest.param(FARGATE, "Fargate", id="fargate"),
    ],
)
def test_serverless_nodes_count_in_no_share_and_get_no_advice(labels, said):
    dump = cluster()
    dump.running(workload("Deployment", "web", 4))
    with_serverless_pods(dump, labels)
    for _, text in (plan(dump), plan(dump, "--no-replay")):
        assert "request 25% of the cluster's CPU" in text, text
        assert said in text, text
        assert "Try" not in text, text


@pytest.mark.parametrize(
    ("tolerations", "verdict"), [([{"key": "serverless", "operator": "Exists"}], "not-evaluated"), ([], "pass")]
)
def test_pods_that_may_move_to_a_virtual_node_are_not_taken_to_be_free(tolerations, verdict):
    dump = with_serverless_pods(cluster(), VIRTUAL_KUBELET)
    dump.running(workload("Deployment", "web", 2))
    assert (
        plan(dump, "-f", file_of("new.json", workload("Deployment", "web", 3, tolerations=tolerations)))[0] == verdict
    )


def test_a_cluster_without_machines_gets_answers_without_advice_about_nodes():
    dump = with_serverless_pods(cluster(), FARGATE, schedulerName="fargate-scheduler")
    del dump.items[:2]
    _, text = plan(dump)
    assert "43 USD a month" in text, text
    assert "% of the cluster's CPU and" not in text, text
    assert "shop/burst 43 " in plan(dump, "--no-replay", "--by", "namespace")[1]
    assert snapshot_cost(dump.items, None, Settings()).startswith("43 USD a month")
    verdict, text = plan(dump, "-f", file_of("new.json", workload("Deployment", "new", 2)))
    assert verdict == "not-evaluated", text
    assert "Try" not in text, text


@pytest.mark.parametrize(
    ("labels", "said"),
    [
        pytest.param({"eks.amazonaws.com/compute-type": "auto"}, "the fee of EKS Auto Mode", id="auto mode"),
        pytest.param({"kubernetes.io/os": "windows"}, "the Windows licence", id="windows"),
    ],
)
def test_a_cost_names_the_surcharge_that_it_leaves_out_and_that_blocks_no_change(labels, said):
    dump = cluster(labels)
    dump.running(workload("Deployment", "web", 2))
    assert said in plan(dump)[1]
    verdict, text = plan(dump, "--set", "deploy/web:replicas=3")
    assert verdict == "pass", text
    assert said in text, text


@pytest.mark.parametrize(
    ("image", "charge"),
    [
        ("Red Hat Enterprise Linux CoreOS 416.94 (Plow)", "the OpenShift subscription"),
        ("Red Hat Enterprise Linux 9.4 (Plow)", "the Red Hat Enterprise Linux licence"),
    ],
)
def test_an_image_that_is_paid_for_is_named_by_what_is_billed(image, charge):
    dump = cluster()
    for node in dump.items:
        node["status"]["nodeInfo"] = {"osImage": image}
    dump.running(workload("Deployment", "web", 2))
    assert f"leaves out {charge}" in plan(dump)[1]


def test_autopilot_does_not_excuse_a_pod_that_no_node_could_take():
    dump = cluster()
    for node in dump.items:
        node["metadata"]["name"] = f"gk3-{node['metadata']['name']}"
    assert "harm" in plan(dump, "-f", file_of("new.json", workload("Deployment", "new", 1, cpu="4000")))[0]
    assert "harm" not in plan(dump, "-f", file_of("new.json", workload("Deployment", "new", 1, cpu="8")))[0]


def test_the_details_name_what_else_is_billed_or_not_modelled():
    labels = {
        "kubernetes.azure.com/agentpool": "gpu",
        "karpenter.azure.com/sku-name": "a",
        "nvidia.com/gpu.replicas": "4",
    }
    dump = cluster(labels)
    dump.running(workload("Deployment", "web", 2))
    dump.add(custom("v1", "Service", "web"))["metadata"]["finalizers"] = ["service.kubernetes.io/load-balancer-cleanup"]
    _, text = plan(dump, "--details")
    for said in ("the AKS control plane", "load balancers", "pods share GPUs", "hides its settings"):
        assert said in text


IN_IOWA = AUTO_PROVISIONED | {
    "topology.kubernetes.io/region": "us-central1",
    "topology.kubernetes.io/zone": "us-central1-a",
}
ZONE_KEY = 'spec.template.spec.nodeSelector["topology.kubernetes.io/zone"]'
INIT = {"name": "init", "image": "init:1", "resources": {"requests": {"memory": "1Gi"}}}
INIT_MEMORY = "spec.template.spec.initContainers[0].resources.requests.memory"
PROVISIONED = {
    "gke": (AUTO_PROVISIONED, {}, "cpu=6", "not-evaluated"),
    "cast": ({"provisioner.cast.ai/managed-by": "cast.ai"}, {}, "cpu=6", "not-evaluated"),
    "ocean": ({"spotinst.io/node-lifecycle": "spot"}, {}, "cpu=6", "not-evaluated"),
    "no NodePools": ({"karpenter.sh/nodepool": "default"}, {}, "cpu=6", "not-evaluated"),
    "more pods": (AUTO_PROVISIONED, {}, "replicas=30", "not-evaluated"),
    "room today": (AUTO_PROVISIONED, {}, "replicas=5", "pass"),
    "larger than any machine": (AUTO_PROVISIONED, {}, "memory=512Ti", "harm"),
    "so is its init container": (AUTO_PROVISIONED, {"initContainers": [INIT]}, f"{INIT_MEMORY}=512Ti", "harm"),
    "a large init container": (AUTO_PROVISIONED, {"initContainers": [INIT]}, f"{INIT_MEMORY}=64Gi", "not-evaluated"),
    "new zone": (IN_IOWA, {}, f"{ZONE_KEY}=us-central1-f", "not-evaluated"),
    "other region": (IN_IOWA, {}, f"{ZONE_KEY}=europe-west1-b", "harm"),
    "misspelt zone": (IN_IOWA, {}, f"{ZONE_KEY}=us-centrall-a", "harm"),
    "tied to its pool": (AUTO_PROVISIONED, {"nodeSelector": AUTO_PROVISIONED}, "cpu=6", "harm"),
    "ordinary pool": ({"cloud.google.com/gke-nodepool": "napoli"}, {}, "cpu=6", "harm"),
}


@pytest.mark.parametrize(("labels", "spec", "edit", "verdict"), PROVISIONED.values(), ids=PROVISIONED)
def test_a_pod_without_a_node_is_a_gap_where_the_provider_creates_nodes(labels, spec, edit, verdict):
    dump = cluster(labels)
    dump.running(workload("Deployment", "web", 4, **spec))
    found, text = plan(dump, "--set", f"deploy/web:{edit}")
    assert found == verdict, text


@pytest.mark.parametrize("schedule", ["0 0 29 2 *", "*/5 * * * *"])
def test_a_cron_job_that_fits_no_pool_is_such_a_gap_whether_it_is_due_or_not(schedule):
    job = {"spec": {"template": template("report", "6", restartPolicy="Never")}}
    new = stored("CronJob", "report", {"schedule": schedule, "jobTemplate": job})
    verdict, text = plan(cluster(AUTO_PROVISIONED), "-f", file_of("new.json", new))
    assert verdict == "not-evaluated", text
    assert "auto-provisioning" in text, text


@pytest.mark.parametrize(
    ("labels", "said"), [(AUTO_PROVISIONED, "2 of 2 drills is not known"), ({}, "fails 2 of 2 drills")]
)
def test_a_drill_that_runs_out_of_room_has_that_gap_too(labels, said):
    dump = cluster(labels)
    dump.running(workload("Deployment", "web", 2, cpu="3"))
    assert ("Losing the largest node" in plan(dump)[1]) == (not labels)
    assert said in invoke(*"drill node --snapshot cluster.json --no-prometheus --no-report -j1".split()).stdout


@pytest.mark.parametrize(("labels", "verdict"), [(AUTO_PROVISIONED, "not-evaluated"), ({}, "harm")])
def test_nodes_are_no_limit_of_growth_where_the_provider_creates_them(labels, verdict):
    dump = cluster(labels)
    dump.running(workload("Deployment", "web", 4, cpu="1500m"))
    dump.add(autoscaler("web", 4, "900m"))
    found, text = plan(dump, "--set", "deploy/web:load=3x")
    assert found == verdict, text
    assert ("the best node" in text) == (not labels), text


def test_that_gap_excuses_no_other_harm():
    dump = cluster(AUTO_PROVISIONED)
    dump.running(workload("Deployment", "web", 4))
    dump.add(stored("ResourceQuota", "cores", {"hard": {"requests.cpu": "10"}}))
    assert "harm" in plan(dump, "--set", "deploy/web:cpu=6")[0]


@pytest.mark.parametrize(
    ("labels", "provider_id", "group"),
    [
        ({"agentpool": "win"}, "azure:///providers/virtualMachineScaleSets/akswin/virtualMachines/", "akswin"),
        ({}, "azure:///providers/virtualMachineScaleSets/Workers/virtualMachines/", "workers"),
        ({}, "gce://project/us-east1-b/workers-x7k", "zones/us-east1-b/instanceGroups/workers"),
    ],
)
def test_a_group_grows_if_only_the_provider_ids_of_its_nodes_name_it(labels, provider_id, group):
    dump = cluster(labels)
    for number, node in enumerate(dump.items):
        node["spec"]["providerID"] = f"{provider_id}{number}"
    status = json.dumps({"nodeGroups": [{"name": group, "health": {"minSize": 1, "maxSize": 5}}]})
    dump.add({**custom("v1", "ConfigMap", "cluster-autoscaler-status"), "data": {"status": status}})
    dump.running(workload("Deployment", "web", 2, cpu="3"))
    assert plan(dump, "--set", "deploy/web:replicas=3")[0] == "pass"
