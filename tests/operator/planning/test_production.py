"""Controllers and nodes of production clusters, each in a small dump with the labels and owners of its source."""

import json
from copy import deepcopy
from pathlib import Path

import pytest
from click.testing import CliRunner

from stowplan_autoscaling.fitting import Settings
from stowplan_autoscaling.fitting.snapshot_cost import snapshot_cost
from stowplan_operator.cli import cli
from support.commands import invoke
from support.eks_dump import Dump, autoscaler, stored, template, workload
from support.priced_clusters import grouped
from support.prometheus import serving
from support.recorded_cluster import Life, RecordedCluster

pytestmark = pytest.mark.slow

SIDECAR = {"name": "proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "1"}}}
ISTIO = {"labels": {"istio-injection": "enabled"}}
LINKERD = {"annotations": {"linkerd.io/inject": "enabled"}}
ISTIO_POD = {"labels": {"sidecar.istio.io/inject": "true"}}
ISTIO_OFF = {"annotations": {"sidecar.istio.io/inject": "false"}}
ACME = {"labels": {"mesh.acme.io/injection": "enabled"}}
DAPR = {"annotations": {"dapr.io/enabled": "true"}}
AUTO_PROVISIONED = {"cloud.google.com/gke-nodepool": "nap-e2-standard-4-1a2b3c"}
VIRTUAL_KUBELET = {"type": "virtual-kubelet"}
FARGATE = {"eks.amazonaws.com/compute-type": "fargate"}


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def cluster(labels=(), nodes=2):
    """Return a dump with fixed nodes of four cores."""
    dump = Dump(nodes)
    for node in dump.items:
        del node["metadata"]["labels"]["karpenter.sh/nodepool"]
        node["metadata"]["labels"].update(labels)
    return dump


def custom(api_version, kind, name, **spec):
    return {**stored(kind, name, spec), "apiVersion": api_version}


def file_of(name, *objects):
    """Write objects as a user's manifests."""
    items = deepcopy(objects)
    for item in items:
        del item["metadata"]["uid"], item["metadata"]["creationTimestamp"]
    Path(name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return name


def plan(dump, *options):
    """Return the gates that fail, or "pass", and the answer on one line."""
    Path("cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": dump.items}))
    command = "plan --snapshot cluster.json --no-prometheus --seeds 1 -j1 --no-report --results out".split()
    gates = ["--fail-on", "harm,not-evaluated"] if {"-f", "--set"}.intersection(options) else []
    result = CliRunner().invoke(cli, [*command, *gates, *options], catch_exceptions=False)
    assert result.exit_code in {0, 3}, result.output
    failed = result.stderr.partition("gate failed: ")[2].partition(" (")[0]
    return failed or "pass", " ".join(result.stdout.split())


def marked(deployment, marks):
    for part, entries in marks.items():
        deployment["spec"]["template"]["metadata"].setdefault(part, {}).update(entries)
    return deployment


SIDECARS = {
    # The namespace's marks; the marks of running workloads, and whether they have a sidecar; those of the new one.
    "istio": (ISTIO, [({}, True)], {}, "harm"),
    "linkerd": (LINKERD, [({}, True)], {}, "harm"),
    "dapr": ({}, [(DAPR, True), ({}, False)], DAPR, "harm"),
    "without dapr": ({}, [(DAPR, True)], {}, "pass"),
    "opted out by label": (ISTIO, [({}, True)], {"labels": {"sidecar.istio.io/inject": "false"}}, "pass"),
    "opted out by annotation": (LINKERD, [({}, True)], {"annotations": {"linkerd.io/inject": "disabled"}}, "pass"),
    "off with a capital": ({}, [(DAPR, True)], {"annotations": {"dapr.io/enabled": "False"}}, "pass"),
    "off as a number": ({}, [], {"annotations": {"vault.hashicorp.com/agent-inject": "0"}}, "pass"),
    "opted out of another": (ISTIO, [({}, True)], {"annotations": {"dapr.io/enabled": "false"}}, "harm"),
    "off in the namespace": ({"labels": {"istio-injection": "disabled"}}, [(ISTIO_POD, True)], ISTIO_POD, "pass"),
    "on in the pod": ({}, [(ISTIO_POD, True), ({}, False)], ISTIO_POD, "harm"),
    "old annotation": ({}, [(ISTIO_POD, True), ({}, False)], {"annotations": ISTIO_POD["labels"]}, "pass"),
    "label over annotation": (ISTIO, [({}, True)], ISTIO_POD | ISTIO_OFF, "harm"),
    "off by the old annotation": (ISTIO, [({}, True)], ISTIO_OFF, "pass"),
    "not a value of istio": (ISTIO, [({}, True)], {"labels": {"sidecar.istio.io/inject": "no"}}, "harm"),
    "pod overrides linkerd": ({"annotations": {"linkerd.io/inject": "disabled"}}, [(LINKERD, True)], LINKERD, "harm"),
    "linkerd as a label": ({"labels": LINKERD["annotations"]}, [({}, False)], {}, "pass"),
    "labelled after its pods": (ISTIO, [({}, False)], {}, "not-evaluated"),
    "unknown, after its pods": (ACME, [({}, False)], {}, "not-evaluated"),
    "unknown, in all pods": (ACME, [({}, True)], {}, "harm"),
    "unknown, adds nothing": ({}, [(ACME, False)], ACME, "pass"),
    "no example": (ISTIO, [], {}, "not-evaluated"),
    "another size": (ISTIO, [({}, True)], {"annotations": {"sidecar.istio.io/proxyCPU": "10m"}}, "not-evaluated"),
    "no sidecar": ({"labels": {"elbv2.k8s.aws/pod-readiness-gate-inject": "enabled"}}, [], {}, "pass"),
    "unnamed, in all pods": ({}, [({}, True), ({}, True)], {}, "harm"),
    "unnamed, in most pods": ({}, [({}, True), ({}, True), ({}, False)], {}, "not-evaluated"),
    "unnamed, in some pods": ({}, [({}, True), ({}, False)], {}, "pass"),
}


@pytest.mark.parametrize(("namespace", "running", "marks", "verdict"), SIDECARS.values(), ids=SIDECARS)
def test_a_new_workload_gets_the_sidecar_of_similar_ones(namespace, running, marks, verdict):
    """Its eight pods fit only without a sidecar."""
    dump = cluster()
    dump.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "shop", **namespace}})
    for number, (their_marks, has_sidecar) in enumerate(running):
        (pod,) = dump.running(marked(workload("Deployment", f"app{number}", 1), their_marks))
        if has_sidecar:
            pod["spec"]["containers"].append(SIDECAR)
    found, text = plan(dump, "-f", file_of("new.json", marked(workload("Deployment", "new", 8, cpu="100m"), marks)))
    assert found == verdict, text


@pytest.mark.parametrize(("requests", "verdict"), [({}, "harm"), ({"memory": "1Mi"}, "harm"), ({"cpu": "10m"}, "pass")])
@pytest.mark.parametrize("part", ["containers", "initContainers"])
def test_a_container_that_customizes_the_proxy_gets_the_rest_of_its_size(part, requests, verdict):
    dump = cluster()
    dump.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "shop", **ISTIO}})
    (pod,) = dump.running(workload("Deployment", "app", 1))
    native = {"restartPolicy": "Always"} if part == "initContainers" else {}
    pod["spec"].setdefault(part, []).append(SIDECAR | {"name": "istio-proxy"} | native)
    new = workload("Deployment", "new", 8, cpu="100m")
    own = {"name": "istio-proxy", "image": "auto", "resources": {"requests": requests}}
    new["spec"]["template"]["spec"]["containers"].append(own)
    found, text = plan(dump, "-f", file_of("new.json", new))
    assert found == verdict, text


@pytest.mark.parametrize(
    ("part", "name", "is_init_only", "verdict"),
    [
        ("containers", "vault-agent", False, "harm"),
        ("containers", "log-shipper", False, "not-evaluated"),
        ("initContainers", "vault-agent-init", False, "not-evaluated"),
        ("initContainers", "vault-agent-init", True, "pass"),
    ],
)
def test_a_sidecar_is_copied_only_from_a_pod_that_has_it(part, name, is_init_only, verdict):
    dump, marks = cluster(), {"vault.hashicorp.com/agent-inject": "true"}
    (pod,) = dump.running(marked(workload("Deployment", "app", 1), {"annotations": marks}))
    cpu = "1" if part == "containers" else "100m"
    pod["spec"].setdefault(part, []).append({"name": name, "image": "a:1", "resources": {"requests": {"cpu": cpu}}})
    marks = marks | {"vault.hashicorp.com/agent-pre-populate-only": str(is_init_only).lower()}
    new = marked(workload("Deployment", "new", 8, cpu="100m"), {"annotations": marks})
    found, text = plan(dump, "-f", file_of("new.json", new))
    assert found == verdict, text


@pytest.mark.parametrize(
    ("container", "edit", "has_gap"),
    [
        (None, "replicas=4", True),
        ("vault-agent", "cpu=600m", True),
        (None, "replicas=2", False),
        ("istio-proxy", "replicas=4", False),
    ],
)
def test_new_pods_of_a_workload_that_is_older_than_its_injection_are_not_known(container, edit, has_gap):
    dump = cluster()
    dump.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "shop", **ISTIO}})
    for pod in dump.running(workload("Deployment", "web", 3)):
        pod["spec"]["containers"] += [{"name": container, "image": "proxy:1"}] if container else []
    _, text = plan(dump, "--set", f"deploy/web:{edit}")
    assert ("Istio injects a sidecar into new pods" in text) == has_gap, text


@pytest.mark.parametrize(
    ("sidecars", "namespace", "cpu", "verdict"),
    [
        ([], "shop", 3, "not-evaluated"),
        ([], "shop", 8, "pass"),
        ([], "other", 3, "pass"),
        ([{"name": "istio-proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "10m"}}}], "shop", 3, "pass"),
    ],
)
def test_a_lower_quota_has_to_hold_the_sidecars_that_pods_have_yet_to_get(sidecars, namespace, cpu, verdict):
    dump = cluster()
    dump.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "shop", **ISTIO}})
    for pod in dump.running(workload("Deployment", "web", 3)):
        pod["spec"]["containers"] += sidecars
    old, new = (stored("ResourceQuota", "cpu", {"hard": {"cpu": most}}, namespace=namespace) for most in (6, cpu))
    dump.add(old)
    found, text = plan(dump, "-f", file_of("new.json", new))
    assert found == verdict, text


@pytest.mark.parametrize(("edit", "verdict"), [("max=3", "not-evaluated"), ("max=6", "pass")])
def test_a_lower_maximum_has_to_hold_the_sidecars_that_pods_have_yet_to_get(edit, verdict):
    dump = grouped([("main", 2, 1, 5)]).stateful_set("db")
    dump.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "shop", **ISTIO}})
    found, text = plan(dump, "--set", f"nodegroup/main:{edit}")
    assert found == verdict, text
    assert ("Istio injects a sidecar" in text) == (verdict != "pass"), text


@pytest.mark.parametrize(
    ("key", "verdict"), [("consul.hashicorp.com/connect-inject", "not-evaluated"), ("linkerd.io/inject", "pass")]
)
def test_only_some_meshes_leave_out_pods_on_the_network_of_the_host(key, verdict):
    new = marked(workload("Deployment", "new", 1, hostNetwork=True), {"annotations": {key: "true"}})
    found, text = plan(cluster(), "-f", file_of("new.json", new))
    assert found == verdict, text


@pytest.mark.parametrize(
    ("key", "verdict"), [("gke-gcsfuse/volumes", "not-evaluated"), ("prometheus.io/scrape", "pass")]
)
def test_turning_an_injector_on_is_more_than_a_release(key, verdict):
    dump, old = cluster(), workload("Deployment", "web", 2)
    dump.running(old)
    new = marked(deepcopy(old), {"annotations": {key: "true"}})
    found, text = plan(dump, "--base", file_of("old.json", old), "-f", file_of("new.json", new))
    assert found == verdict, text


def test_a_larger_cloneset_does_not_pass():
    dump = cluster()
    old, new = (
        custom("apps.kruise.io/v1alpha1", "CloneSet", "web", replicas=4, template=template("web", cpu)) for cpu in "13"
    )
    for number in range(4):
        dump.pod(f"web-{number}", old["spec"]["template"], old)
    assert plan(dump, "-f", file_of("new.json", new))[0] == "not-evaluated"


def test_a_larger_cloudnativepg_cluster_does_not_pass():
    dump = cluster()
    old, new = (stored("Cluster", "db", {"instances": 2, "resources": {"requests": {"cpu": cpu}}}) for cpu in "16")
    for number in (1, 2):
        dump.pod(f"db-{number}", template("db", "1"), old)
    assert plan(dump, "--base", file_of("old.json", old), "-f", file_of("new.json", new))[0] == "not-evaluated"


def owned_by(api_version, kind, *, controller):
    reference = {"apiVersion": api_version, "kind": kind, "name": "main", "uid": "u", "controller": controller}
    return {"ownerReferences": [reference]}


OWNERS = {
    "knative": (
        owned_by("serving.knative.dev/v1", "Revision", controller=True)
        | {"labels": {"serving.knative.dev/service": "a"}},
        "through Knative Service a",
    ),
    "olm": (owned_by("operators.coreos.com/v1alpha1", "ClusterServiceVersion", controller=False), "the Subscription"),
    "strimzi": (owned_by("kafka.strimzi.io/v1beta2", "Kafka", controller=False), "Kafka main"),
    "add-on": ({"labels": {"addonmanager.kubernetes.io/mode": "Reconcile"}}, "add-on manager"),
    "editable": ({"labels": {"addonmanager.kubernetes.io/mode": "EnsureExists"}}, ""),
}


@pytest.mark.parametrize(("metadata", "owner"), OWNERS.values(), ids=OWNERS)
def test_a_patch_that_would_be_undone_names_the_owner_in_place_of_a_command(metadata, owner):
    dump, web = cluster(), workload("Deployment", "web", 2)
    web["metadata"] |= metadata
    dump.running(web)
    verdict, text = plan(dump, "--set", "deploy/web:memory=2Gi")
    patch = Path("out/patches/proposed/deployment_shop_web.yaml").read_text()
    assert verdict == "pass", text
    assert owner in text, text
    assert owner in patch, text
    assert ("kubectl" in patch) == (not owner), text
    assert "ownerReferences" not in patch


CANARY = custom("flagger.app/v1beta1", "Canary", "web")


def flagger(replicas=0, name="web-primary", owner=CANARY):
    dump, primary = cluster(), workload("Deployment", name, 4, owner)
    primary["spec"]["template"]["spec"] = template("web")["spec"]
    dump.running(workload("Deployment", "web", replicas))
    dump.running(primary)
    return dump


@pytest.mark.parametrize(
    ("replicas", "name", "edit"),
    [
        (0, "web-primary", "deploy/web:cpu=3"),
        (0, "web-primary", "hpa/web:max=2"),
        (1, "web-primary", "deploy/web:cpu=1"),
        (0, "live", "deploy/web:cpu=100m"),
    ],
)
def test_a_change_of_a_template_that_runs_as_a_copy_points_to_the_copy(replicas, name, edit):
    dump = flagger(replicas, name, custom("acme.io/v1", "Release", "web"))
    dump.add(autoscaler("web", replicas))
    verdict, text = plan(dump, "--set", edit)
    assert verdict == "not-evaluated", text
    assert f"Deployment shop/{name}" in text, text
    assert "usage" not in text, text


@pytest.mark.parametrize(
    ("dump", "edit", "verdict"),
    [(flagger(), "deploy/web-primary:cpu=3", "harm"), (flagger(1, "api-primary"), "deploy/web:cpu=1", "pass")],
)
def test_the_copy_and_a_workload_that_only_shares_its_image_get_a_verdict(dump, edit, verdict):
    assert plan(dump, "--set", edit)[0] == verdict


@pytest.mark.parametrize(("container", "verdict"), [("app", "harm"), ("other", "pass")])
def test_a_copy_is_found_after_a_canary_with_another_image_has_failed(container, verdict):
    dump = flagger()
    target = next(item for item in dump.items if item["kind"] == "Deployment")
    target["spec"]["template"]["spec"]["containers"][0] |= {"name": container, "image": "example.org/next:2"}
    assert plan(dump, "--set", "deploy/web:cpu=3")[0] == verdict


def with_autoscalers(dump, primary_min=4):
    original, copy = autoscaler("web", 0), autoscaler("web-primary", 4, "200m")
    original["spec"] |= {"minReplicas": 4, "maxReplicas": 40}
    copy["spec"] |= {"minReplicas": primary_min, "maxReplicas": 40}
    copy["metadata"] |= owned_by("flagger.app/v1beta1", "Canary", controller=True)
    dump.add(original)
    dump.add(copy)
    return dump


@pytest.mark.parametrize(
    ("dump", "edit", "verdict", "words"),
    [
        (flagger(), "deploy/web:cpu=3", "harm", "shop/web-primary"),
        (flagger(), "deploy/web:memory=2Gi", "pass", "Flagger copies to Deployment shop/web-primary"),
        (flagger(), "deploy/web-primary:memory=2Gi", "pass", "You change Deployment web, which Flagger"),
        (with_autoscalers(flagger()), "hpa/web:min=30", "harm", "shop/web-primary"),
        (with_autoscalers(flagger()), "hpa/web:min=6", "pass", "Flagger copies"),
        (with_autoscalers(flagger(), 3), "hpa/web:min=30", "not-evaluated", "same change for HPA shop/web-primary"),
    ],
)
def test_a_change_reaches_the_copies_that_flagger_runs(dump, edit, verdict, words):
    found, text = plan(dump, "--set", edit)
    assert found == verdict, text
    assert words in text.replace("HorizontalPodAutoscaler", "HPA")


def test_a_copied_rule_about_the_workloads_own_pods_is_about_those_of_the_copy():
    """Four pods cannot keep apart on two nodes."""
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    old, new = workload("Deployment", "web", 4), workload("Deployment", "web", 4, affinity=apart)
    found, text = plan(flagger(), "--base", file_of("old.json", old), "-f", file_of("new.json", new))
    assert found == "harm", text


def paused(strategy, stable, preview):
    dump, rollout = cluster(), workload("Rollout", "web", stable)
    dump.running(rollout)
    rollout["spec"] |= {"strategy": strategy, "replicas": 4}
    rollout["status"] = {"phase": "Paused", "stableRS": "7d9c", "currentPodHash": "b7c9"}
    pod = template("web")
    pod["metadata"]["labels"]["rollouts-pod-template-hash"] = "b7c9"
    spec = {"replicas": preview, "selector": {"matchLabels": pod["metadata"]["labels"]}, "template": pod}
    replica_set = dump.add(stored("ReplicaSet", "web-b7c9", spec, rollout))
    for number in range(preview):
        dump.pod(f"web-b7c9-{number}", pod, replica_set)
    return dump


@pytest.mark.parametrize(
    ("strategy", "stable", "preview"),
    [({"blueGreen": {}}, 4, 4), ({"canary": {"trafficRouting": {"nginx": {}}}}, 4, 2), ({"canary": {}}, 2, 2)],
)
def test_a_paused_rollout_keeps_its_pods(strategy, stable, preview):
    assert f"request {(stable + preview) / 16:.0%} of the cluster's CPU" in plan(paused(strategy, stable, preview))[1]


@pytest.mark.parametrize(
    ("edit", "verdict"),
    [
        ("rollout/web:cpu=600m", "not-evaluated"),
        ("deploy/api:cpu=3", "not-evaluated"),
        ("deploy/api:replicas=3", "pass"),
    ],
)
def test_a_pause_blocks_only_what_it_holds_back(edit, verdict):
    dump, api = paused({"blueGreen": {}}, 4, 4), workload("Deployment", "api", 2)
    api["spec"]["paused"] = True
    dump.running(api)
    found, text = plan(dump, "--set", edit)
    assert found == verdict, text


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
    assert "% of the cluster's CPU" not in text, text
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


@pytest.mark.parametrize("target", ["sts/shop/db", "deploy/web"])
def test_a_workload_of_which_a_dump_has_only_pods_is_not_said_to_be_absent(target):
    dump = cluster()
    dump.running(workload("Deployment", "web", 1))
    dump.pod("db-0", template("db"), workload("StatefulSet", "db", 1))
    dump.items = [item for item in dump.items if item["kind"] in {"Node", "Pod"}]
    with pytest.raises(AssertionError, match=r"has only the pods of .*`stowplan snapshot`"):
        plan(dump, "--set", f"{target}:replicas=2")


def test_the_recorded_replicas_of_a_paused_rollout_do_not_count_its_preview_twice(tmp_path):
    recorded = RecordedCluster(900)
    dump = paused({"blueGreen": {}}, 4, 4)
    for node in dump.nodes:
        recorded.node(node, cpu=4)
    for name in ("web-7d9c", "web-b7c9"):
        recorded.series("kube_replicaset_spec_replicas", 4, namespace="shop", replicaset=name)
        recorded.series(
            "kube_replicaset_owner", 1, namespace="shop", replicaset=name, owner_kind="Rollout", owner_name="web"
        )
        for number in range(4):
            owner, used = stored("ReplicaSet", name, {}), (recorded.times + 3600) / 10
            recorded.pod(f"{name}-{number}", owner, template("web"), Life(), used, 2**27, {"app": 1})
    recorded.objects = dump.items
    objects, history = recorded.write(tmp_path)
    options = [*recorded.window, "--seeds", 1, "-j1", "--details"]
    with serving(history, tmp_path / "prometheus") as url:
        result = invoke("plan", "--snapshot", objects, "--prometheus-url", url, *options)
    text = " ".join(result.stdout.split())
    assert "request 50% of the cluster's CPU and 25% of its memory, and use 10%" in text
    assert "matches the recording" in text
