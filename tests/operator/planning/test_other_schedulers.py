"""Pods that a run cannot place are neither harm nor a pass, and block no change of other workloads."""

import json
from copy import deepcopy

import pytest

from stowplan_autoscaling.cosim.loading.schedulers.running import running_schedulers, with_snapshot_data
from stowplan_autoscaling.inputs.config_maps import SCHEDULER_CONFIGURATION
from stowplan_operator.resources.documents import configuration_of
from support.commands import invoke
from support.drill_clusters import Cluster
from support.eks_dump import workload
from support.placebo_trial import PLACEBO, manifests, write_inputs
from support.priced_clusters import plan

GPU, GPU_MEMORY = "nvidia.com/gpu", "nvidia.com/gpumem"
SLICE = {GPU: "1", GPU_MEMORY: "6000"}
GATE = "--fail-on=harm,not-evaluated"
MORE_WEB = "--set", "deploy/shop/web:replicas=3"
EXTENDER = {"urlPrefix": "http://cards.gpu.svc", "filterVerb": "filter", "managedResources": [{"name": GPU}]}


def model(name="model", limits=SLICE, **spec):
    made = workload("Deployment", name, 2, cpu="100m", **spec)
    made["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = dict(limits)
    return made


def with_model(limits=SLICE, of_pods="hami-scheduler", cluster=None, **spec):
    """Return a web service beside a model, whose pods name the scheduler `of_pods`."""
    cluster = (cluster or Cluster(3)).deployment("web", 2)
    cluster.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})
    for node in cluster.of("Node"):
        node["status"]["capacity"] = node["status"]["allocatable"] = node["status"]["capacity"] | {GPU: "10"}
    for pod in cluster.running(model(limits=limits, **spec)):
        pod["spec"]["schedulerName"] = of_pods
    return cluster


def volcano(cluster=None):
    return with_model({}, "volcano", cluster, schedulerName="volcano")


def apply(folder, cluster, objects, *options, code=0):
    write_inputs(folder, cluster, objects)
    return plan(folder, cluster, "-q", "-f", folder / "new.yaml", *options, code=code)


def with_gpu_extender(folder):
    (folder / "today.json").write_text(json.dumps(configuration_of([{}], [EXTENDER])))
    return "--scheduler-config", folder / "today.json"


@pytest.mark.parametrize("make", [with_model, volcano])
def test_a_change_of_a_web_service_passes_beside_them(tmp_path, make):
    assert plan(tmp_path, make(), "-q", *MORE_WEB, GATE).startswith("No harm found")


@pytest.mark.slow
def test_evictions_that_both_sides_have_block_nothing(tmp_path):
    disruption = {"consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "0s"}
    cluster = volcano(Cluster(4, ["on-demand"], disruption=disruption))
    plan(tmp_path, cluster, "-q", "--set", "deploy/shop/web:memory=1100Mi", GATE)
    sides = json.loads((tmp_path / "out/comparison.json").read_text())["candidates"]
    assert all(side["evictions"].get("Deployment shop/model") for side in sides)


@pytest.mark.parametrize(("name", "code"), [("web", 0), ("model", 3)])
def test_an_extender_gets_only_the_pods_with_its_resources(tmp_path, name, code):
    options = *with_gpu_extender(tmp_path), "--set", f"deploy/shop/{name}:replicas=3", GATE
    text = plan(tmp_path, with_model({GPU: "1"}, "default-scheduler"), "-q", *options, code=code)
    assert text.startswith("Not evaluated" if code else "No harm found")


@pytest.mark.parametrize("replicas", [3, 40])
def test_more_of_their_pods_are_not_evaluated_even_if_the_run_has_no_room(tmp_path, replicas):
    text = plan(tmp_path, with_model(), "-q", "--set", f"deploy/shop/model:replicas={replicas}", "--fail-on=harm")
    assert text.startswith("Not evaluated")


@pytest.mark.parametrize(
    ("cluster", "added"),
    [
        (with_model, model("other")),
        (with_model, model("other", {GPU: "1"})),
        (volcano, model("other", {}, schedulerName="volcano")),
    ],
)
def test_a_new_workload_of_theirs_is_not_evaluated(tmp_path, cluster, added):
    assert apply(tmp_path, cluster(), [added], "--fail-on=harm").startswith("Not evaluated")


@pytest.mark.parametrize("name", ["model", "other"])
def test_a_misspelt_resource_is_still_harm(tmp_path, name):
    misspelt = model(name, {GPU: "1", "nvidia.com/gpumemory": "6000"})
    text = apply(tmp_path, with_model(), [misspelt], "--fail-on=harm", code=3)
    assert text.startswith("Harm")
    assert "6000 nvidia.com/gpumemory" in text.partition("Why")[2]


def test_a_limit_of_zero_is_no_request_for_an_extenders_resource(tmp_path):
    cluster = with_model({"amd.com/gpu": "0"}, "default-scheduler")
    assert plan(tmp_path, cluster, "-q", "--set", "deploy/shop/model:replicas=3", GATE).startswith("No harm found")


@pytest.mark.parametrize(
    ("limits", "cpu", "verdict"),
    [({GPU: "1"}, "64", "Harm"), ({GPU: "1"}, "150m", "No harm found"), (SLICE, "64", "Not evaluated")],
)
def test_a_change_of_an_extenders_daemon_set_is_not_ignored(tmp_path, limits, cpu, verdict):
    cluster, agent = with_model({}, "default-scheduler"), model("agent", limits) | {"kind": "DaemonSet"}
    del agent["spec"]["replicas"]
    owner = cluster.add(deepcopy(agent))
    for number, node in enumerate(cluster.nodes):
        cluster.pod(f"agent-{number}", owner["spec"]["template"], owner, node)
    agent["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = cpu
    assert apply(tmp_path, cluster, [agent], *with_gpu_extender(tmp_path)).startswith(verdict)


def test_a_new_daemon_set_with_an_extenders_resource_is_not_evaluated(tmp_path):
    agent = model("agent") | {"kind": "DaemonSet"}
    del agent["spec"]["replicas"]
    assert apply(tmp_path, with_model(), [agent], "--fail-on=harm").startswith("Not evaluated")


def test_a_configuration_that_removes_the_extenders_is_not_evaluated(tmp_path):
    cluster = with_model({GPU: "1"}, "default-scheduler")
    text = apply(tmp_path, cluster, manifests("default", PLACEBO), *with_gpu_extender(tmp_path), GATE, code=3)
    assert text.startswith("Not evaluated: the change may alter the extenders of default-scheduler")


def test_no_autoscaler_packs_pods_whose_resource_only_an_extender_counts(tmp_path):
    disruption = {"consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "0s"}
    plan(tmp_path, with_model(cluster=Cluster(4, ["on-demand"], disruption=disruption)), "-q")
    (today,) = json.loads((tmp_path / "out/comparison.json").read_text())["candidates"]
    assert "Deployment shop/web" in today["evictions"]
    assert "Deployment shop/model" not in today["evictions"]


def test_more_load_is_no_harm_to_a_workload_whose_autoscaler_the_run_leaves_out(tmp_path):
    cluster = with_model(SLICE | {"cpu": "100m"})
    cluster.hpa("model", 2, "60m", 10)
    assert plan(tmp_path, cluster, "-q", "--set", "load=3x", "--fail-on=harm").startswith("Not evaluated")


def test_a_profile_whose_plugin_is_missing_does_not_hide_the_others():
    own = {"schedulerName": "own", "plugins": {"multiPoint": {"enabled": [{"name": "OnlyInTheImage"}]}}}
    configuration = configuration_of([own, {"schedulerName": "pack"}])
    running = running_schedulers(with_snapshot_data([], {SCHEDULER_CONFIGURATION: configuration}), {})
    assert list(running.worker_profiles) == ["pack"]
    assert "OnlyInTheImage" in running.warnings[0]


def test_harm_to_other_workloads_still_counts(tmp_path):
    edits = (
        "--set",
        "deploy/shop/model:replicas=3",
        "--set",
        "deploy/shop/web:cpu=64",
        "--set",
        "deploy/shop/web:cpuLimit=64",
    )
    assert "Harm: pods of Deployment shop/web" in plan(tmp_path, with_model(), "-q", *edits, "--fail-on=harm", code=3)


@pytest.mark.parametrize(("limits", "verdict"), [(SLICE, "Not evaluated"), ({}, "Caution")])
def test_a_route_takes_pods_away_from_the_scheduler_of_a_webhook(tmp_path, limits, verdict):
    text = apply(tmp_path, with_model(limits), manifests("routed", PLACEBO), "--fail-on=harm")
    assert text.startswith(verdict)
    assert 'stowplan.io/route: "false"' in text


def test_a_route_takes_no_daemon_set_away_from_it(tmp_path):
    cluster = with_model({}, "default-scheduler")
    cluster.daemons("agent")
    for pod in cluster.of("Pod")[-len(cluster.nodes) :]:
        pod["spec"]["schedulerName"] = "custom"
    assert apply(tmp_path, cluster, manifests("routed", PLACEBO), GATE).startswith("No harm found")


@pytest.mark.parametrize(
    ("cluster", "form", "step"),
    [
        (volcano(), "routed", ""),
        (volcano(), "named", "--scheduler-for"),
        (with_model(of_pods="default-scheduler"), "routed", "stowplan.io/route"),
    ],
)
def test_a_profile_is_not_evaluated_only_if_it_would_get_their_pods(tmp_path, cluster, form, step):
    text = apply(tmp_path, cluster, manifests(form, PLACEBO), GATE, code=3 if step else 0)
    assert step in text.partition("Next:")[2]


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_the_advised_label_lets_the_route_pass(tmp_path, kind):
    cluster, opted_out = with_model(), model() | {"kind": kind}
    if kind == "StatefulSet":
        cluster.items = [item for item in cluster.items if not item["metadata"]["name"].startswith("model")]
        owner = cluster.add(deepcopy(opted_out))
        for name in ("model-0", "model-1"):
            cluster.pod(name, owner["spec"]["template"], owner)["spec"]["schedulerName"] = "hami-scheduler"
    opted_out["spec"]["template"]["metadata"]["labels"]["stowplan.io/route"] = "false"
    assert "webhook" not in apply(tmp_path, cluster, [*manifests("routed", PLACEBO), opted_out], GATE)


@pytest.mark.parametrize("is_deleted", [False, True])
def test_a_namespace_moves_from_one_profile_to_another(tmp_path, is_deleted):
    cluster = with_model({GPU: "1"}, "old")
    cluster.of("Namespace")[0]["metadata"]["labels"] = {"stowplan.io/profile": "old"}
    if not is_deleted:
        old = deepcopy(manifests("named", PLACEBO)[0])
        old["metadata"]["name"] = old["spec"]["schedulerName"] = "old"
        cluster.add(old)
    text = apply(tmp_path, cluster, manifests("routed", PLACEBO), GATE)
    assert "webhook" not in text


def test_the_pods_of_a_profile_whose_plugin_is_not_installed_stay_frozen(tmp_path):
    cluster = with_model({}, "own")
    cluster.of("Namespace")[0]["metadata"]["labels"] = {"stowplan.io/profile": "own"}
    spec = {"schedulerName": "own", "plugins": {"multiPoint": {"enabled": [{"name": "OnlyInTheImage"}]}}}
    cluster.add(manifests("named", PLACEBO)[0] | {"metadata": {"name": "own"}, "spec": spec})
    assert plan(tmp_path, cluster, "-q", "--set", "deploy/shop/model:replicas=3").startswith("Not evaluated")


def test_a_drill_is_not_evaluated_only_if_it_takes_their_node(tmp_path):
    cluster = with_model(cluster=Cluster(5))
    write_inputs(tmp_path, cluster, [])
    inputs = "--snapshot", tmp_path / "cluster.json", "--no-prometheus", "--results", tmp_path / "out"
    nodes = "--node", cluster.nodes[1], "--node", cluster.nodes[3]
    drills = json.loads(invoke("drill", "node", *inputs, *nodes, "-j1", "--no-report", "-o", "json").stdout)["drills"]
    statuses = {drill["target"]: drill["status"] for drill in drills if drill["kind"] == "node"}
    assert statuses == {cluster.nodes[1]: "passed", cluster.nodes[3]: "not evaluated"}


def gangs(name, seconds):
    sort = {"enabled": [{"name": "Coscheduling"}], "disabled": [{"name": "*"}]}
    spec = {
        "schedulerName": name,
        "scheduleGangs": True,
        "plugins": {"multiPoint": {"enabled": [{"name": "Coscheduling"}]}, "queueSort": sort},
        "pluginConfig": [{"name": "Coscheduling", "args": {"permitWaitingTimeSeconds": seconds}}],
    }
    return manifests("named", PLACEBO)[0] | {"metadata": {"name": name}, "spec": spec}


@pytest.mark.parametrize(("name", "is_evaluated"), [("gangs", True), ("other", False)])
def test_a_simulation_has_one_queue(tmp_path, name, is_evaluated):
    cluster = with_model({}, "gangs", schedulerName="gangs")
    cluster.add(gangs("gangs", 60))
    text = apply(tmp_path, cluster, [gangs(name, 30)], GATE, code=0 if is_evaluated else 3)
    assert ("sort their queues differently" in text) != is_evaluated
    assert "default-scheduler" not in text


@pytest.mark.parametrize(("extenders", "warns"), [([], True), ([EXTENDER], False)])
def test_lint_warns_of_an_ignored_resource_unless_an_extender_manages_it(tmp_path, extenders, warns):
    ignoring = {"pluginConfig": [{"name": "NodeResourcesFit", "args": {"ignoredResourceGroups": ["nvidia.com"]}}]}
    (tmp_path / "config.json").write_text(json.dumps(configuration_of([ignoring], extenders)))
    assert ("ignores nvidia.com/*" in invoke("profile", "lint", tmp_path / "config.json").output) == warns


@pytest.mark.parametrize(("limits", "verdict"), [({GPU: "1"}, "Harm"), ({}, "Caution")])
def test_a_newly_ignored_resource_is_a_dropped_filter(tmp_path, limits, verdict):
    cluster = with_model(limits, "default-scheduler")
    roomy = {"cpu": "96", "memory": "384Gi", "pods": "58"}
    cluster.of("Node")[2]["status"] |= {"capacity": roomy, "allocatable": roomy}
    ignoring = {"pluginConfig": [{"name": "NodeResourcesFit", "args": {"ignoredResources": [GPU]}}]}
    text = apply(tmp_path, cluster, [configuration_of([ignoring])])
    assert text.startswith(verdict)
    assert f"NodeResourcesFit for {GPU}" in text
    inputs = "--snapshot", tmp_path / "cluster.json", "--no-prometheus", "--results", tmp_path / "drill", "-j1"
    drill = invoke("drill", "node", "--node", cluster.nodes[2], *inputs, "--no-report", "-f", tmp_path / "new.yaml")
    assert drill.stdout.startswith(verdict)
