"""Answers about clusters whose pods differ from their templates, or belong to other controllers."""

import json
from pathlib import Path

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from support.admitted_pods import ON_PAY, REQUIRED, TAINT, Teams, merged
from support.commands import invoke
from support.eks_dump import PROXY, stored, template, workload
from support.production_dumps import custom, file_of, plan
from support.prometheus import serving
from support.recorded_cluster import Life, RecordedCluster, container, hpa

pytestmark = pytest.mark.slow

SELECTED = {"spec": {"nodeSelector": {"team": "pay"}}}


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def drill(cluster, *options):
    """Return the statuses of the drills, and their JSON as text."""
    Path("cluster.json").write_text(cluster.text())
    source = "--snapshot cluster.json --no-prometheus --no-confirm -j1 --no-report --results out -o json".split()
    text = invoke("drill", *options, *source).stdout
    return {found["status"] for found in json.loads(text)["drills"]}, text


def uneven():
    """Return a cluster in which one of the three pods of shop/feed was sent to the pool `pay`."""
    cluster = Teams(2, 1, is_tainted=False).deployment("web", 2).deployment("feed", 3)
    cluster.place("web", cluster.general).place("feed", [*cluster.pay, *cluster.general[:1] * 2])
    return cluster.admit("feed", SELECTED, slice(1))


@pytest.mark.parametrize(
    ("edit", "verdict"),
    [
        ("deploy/feed:replicas=2", "not-evaluated"),
        ("deploy/feed:requests.memory=640Gi", "harm"),
        ("deploy/web:replicas=3", "pass"),
    ],
)
def test_pods_that_differ_withhold_only_the_answers_that_rest_on_them(edit, verdict):
    found, text = plan(uneven(), "--quick", "--set", edit)
    assert found == verdict, text
    assert "Saves" not in text


def test_a_new_image_of_a_workload_whose_pods_differ_passes():
    cluster = uneven()
    old = cluster.named("Deployment", "feed")
    new = json.loads(json.dumps(old).replace("feed:1", "feed:2"))
    assert plan(cluster, "--base", file_of("old.json", old), "-f", file_of("new.json", new))[0] == "pass"


@pytest.mark.parametrize(("node", "status"), [(0, "not evaluated"), (1, "passed")])
def test_only_a_drill_that_strikes_pods_that_differ_is_not_evaluated(node, status):
    cluster = uneven()
    assert drill(cluster, "--node", cluster.nodes[node])[0] == {status}


@pytest.mark.parametrize(("cpu", "verdict"), [("500m", "pass"), ("64", "not-evaluated")])
def test_the_rule_of_one_neighbour_blocks_only_a_workload_that_gets_no_node(cpu, verdict):
    cluster = Teams().deployment("ledger", 2).admit("ledger", ON_PAY)
    cluster.place("ledger", cluster.pay)
    found, text = plan(cluster, "--quick", "-f", file_of("new.json", workload("Deployment", "portal", 2, cpu=cpu)))
    assert found == verdict, text


def test_a_finding_says_that_admission_adds_the_annotation_that_blocks_an_upgrade():
    cluster = Teams().deployment("ledger", 2)
    cluster.admit("ledger", {"metadata": {"annotations": {"karpenter.sh/do-not-disrupt": "true"}}})
    statuses, text = drill(cluster, "upgrade")
    assert statuses == {"failed"}
    assert (
        "Admission adds the annotation karpenter.sh/do-not-disrupt=true to the pods of Deployment shop/ledger" in text
    )


def test_a_node_that_has_lost_a_label_which_its_pods_need_is_harm_in_an_upgrade():
    cluster = (
        Teams(is_tainted=False).deployment("ledger", 2).admit("ledger", {"spec": {"nodeSelector": {"disk": "ssd"}}})
    )
    assert drill(cluster, "upgrade")[0] == {"failed"}


@pytest.mark.parametrize("key", ["scheduler.alpha.kubernetes.io/node-selector", "openshift.io/node-selector"])
def test_an_edit_of_a_namespaces_node_selector_is_not_evaluated(key):
    cluster = Teams().deployment("ledger", 2).admit("ledger", ON_PAY)
    namespace = merged(cluster.add(stored("Namespace", "shop", {}, namespace="", apiVersion="v1")), {"spec": None})
    old, new = (merged(namespace, {"metadata": {"annotations": {key: f"team={team}"}}}) for team in ("pay", "ml"))
    assert plan(cluster, "--base", file_of("old.json", old), "-f", file_of("new.json", new))[0] == "not-evaluated"


@pytest.mark.parametrize(
    ("labels", "verdict"), [({"owner": "ana", "chart": "shop-2"}, "pass"), ({"tenant": None}, "not-evaluated")]
)
def test_only_some_labels_of_a_namespace_may_end_a_toleration(labels, verdict):
    cluster = Teams().deployment("ledger", 2).admit("ledger", ON_PAY)
    namespace = cluster.add(stored("Namespace", "shop", {}, namespace="", apiVersion="v1"))
    namespace["metadata"]["labels"] = {"tenant": "pay", "chart": "shop-1"}
    old = [namespace, cluster.named("Deployment", "ledger")]
    new = [merged(old[0], {"metadata": {"labels": labels}}), merged(old[1], {"spec": {"replicas": 3}})]
    found, text = plan(cluster, "--quick", "--base", file_of("old.json", *old), "-f", file_of("new.json", *new))
    assert found == verdict, text


def with_helpers(cpu="10m", nodes=slice(None)):
    cluster = Teams(3, 0).deployment("web", 3)
    owner = custom("ceph.rook.io/v1", "CephCluster", "ceph")
    for node in cluster.nodes[nodes]:
        host = {"kubernetes.io/hostname": node}
        helper = workload("Deployment", f"crash-{node}", 1, owner, cpu=cpu, nodeSelector=host)
        cluster.running(helper)[0]["spec"]["nodeName"] = node
    return cluster


def test_the_helper_of_a_node_goes_with_it():
    assert drill(with_helpers(), "node")[0] == {"passed"}
    found, text = plan(with_helpers(), "--set", "nodepool/default:instanceTypes=m5.2xlarge")
    assert found == "pass", text


@pytest.mark.parametrize(
    ("cpu", "nodes", "verdict"), [("1", slice(None), "harm"), ("10m", slice(None), "pass"), ("1", slice(1), "pass")]
)
def test_a_new_node_needs_room_for_the_helper_that_each_node_of_its_pool_has(cpu, nodes, verdict):
    edits = "--set", "nodepool/default:instanceTypes=m5.large", "--set", "deploy/web:requests.cpu=1200m"
    found, text = plan(with_helpers(cpu, nodes), *edits, "--set", "deploy/web:limits.cpu=2")
    assert found == verdict, text
    assert ("that an operator runs on each node" in text) == (verdict == "harm")


def test_the_advice_of_a_larger_instance_type_makes_room_beside_the_helper():
    larger = "--set", "deploy/web:requests.cpu=1200m", "--set", "deploy/web:limits.cpu=2"
    _, text = plan(with_helpers("1"), *larger, "--set", "nodepool/default:instanceTypes=m5.large")
    assert "allow a larger instance type" in text.lower()
    found, text = plan(with_helpers("1"), *larger, "--set", "nodepool/default:instanceTypes=m5.2xlarge")
    assert found == "pass", text


@pytest.mark.parametrize("cpu", ["3900m", "10"])
def test_a_helper_that_lacks_room_on_a_node_which_stays_is_harm(cpu):
    cluster = with_helpers()
    found, text = plan(cluster, "--set", f"deploy/shop/crash-{cluster.nodes[0]}:cpu={cpu}")
    assert found == "harm", text
    assert f"Deployment shop/crash-{cluster.nodes[0]} would" in text


def test_a_daemon_set_that_preempts_the_helpers_is_harm():
    agent = workload("DaemonSet", "agent", 0, cpu="3995m", priorityClassName="system-node-critical")
    del agent["spec"]["replicas"]
    found, text = plan(with_helpers(), "-f", file_of("new.json", agent))
    assert found == "harm", text
    assert "Deployment shop/crash-" in text


@pytest.mark.parametrize(("replicas", "verdict"), [(3, "pass"), (4, "harm")])
def test_an_added_anti_affinity_to_one_revision_leaves_room_for_the_next(replicas, verdict):
    cluster = Teams(3, 0, limits={"cpu": "12"}).deployment("web", 3)
    term = {"labelSelector": {"matchLabels": {"pod-template-hash": "7d9c"}}, "topologyKey": "kubernetes.io/hostname"}
    cluster.admit("web", {"spec": {"affinity": {"podAntiAffinity": {REQUIRED: [term]}}}})
    found, text = plan(cluster, "--set", "deploy/web:requests.memory=2Gi", "--set", f"deploy/web:replicas={replicas}")
    assert found == verdict, text


def test_tune_leaves_a_workload_alone_whose_pods_differ(tmp_path):
    recorded = RecordedCluster(3600)
    recorded.node("node-0", labels={"team": "pay"})
    for name in ("feed", "web"):
        recorded.workload(name, [Life(), Life()], 0.1)
    pod = next(found for found in recorded.objects if found["kind"] == "Pod")
    pod |= merged(pod, SELECTED)
    objects, history = recorded.write(tmp_path)
    options = [*recorded.window, "--quick", "-j1", "--no-report", "--results", "out"]
    with serving(history, tmp_path / "prometheus") as url:
        text = invoke("tune", "--snapshot", objects, "--prometheus-url", url, *options).stdout
    patches = "".join(path.read_text() for path in Path("out/patches").rglob("*.yaml"))
    assert "name: web" in patches
    assert "name: feed" not in patches
    assert "Deployment shop/feed: its pods differ in where they may run" in text


def test_the_pods_that_a_deployment_selects_stay_its_replicas():
    cluster = Teams()
    manager = cluster.add(workload("Deployment", "flink", 1))
    cluster.pod("flink-0", manager["spec"]["template"], manager)
    cluster.pod("tasks-0", template("tasks"), manager)
    frozen = load_simulation(cluster.write(Path.cwd())).frozen
    assert [(found.workload, found.pods) for found in frozen.workloads] == [("Worker shop/flink", 1)]


def test_a_replay_gives_new_pods_what_only_pods_younger_than_its_window_show(tmp_path):
    recorded = RecordedCluster(3600)
    recorded.node("node-0", labels={"team": "pay"})
    recorded.workload("web", [Life(), Life()], 0.3)
    recorded.workload("ledger", [Life(1800, 1810), Life(1800, 1810)], 0.3)
    recorded.add(hpa("ledger", minReplicas=1))
    once = {"template": {"metadata": {}, "spec": {"containers": [container()], "restartPolicy": "Never"}}}
    cron_job = recorded.add(stored("CronJob", "report", {"schedule": "50 * * * *", "jobTemplate": {"spec": once}}))
    job = recorded.add(stored("Job", "report-29460050", once), 3000, cron_job)
    recorded.pod("report-29460050-a", job, once["template"], Life(3000, 3001), recorded.times * 0.1, 2**26, {"app": 1})
    for pod in recorded.objects:
        if pod["kind"] == "Pod" and not pod["metadata"]["name"].startswith("web"):
            pod["spec"] |= {**SELECTED["spec"], "containers": [*pod["spec"]["containers"], PROXY]}
    objects, history = recorded.write(tmp_path)
    options = [*recorded.window, "--seeds", 1, "-j1", "--no-report", "--results", "out"]
    with serving(history, tmp_path / "prometheus") as url:
        invoke("plan", "--snapshot", objects, "--prometheus-url", url, *options)
    loaded = load_simulation("out/simulation.yaml")
    assert [pod.name for pod in loaded.of("Pod")] == ["web-abc-0", "web-abc-1"]
    specs = {found.name: found.pod_spec for found in loaded.of("Deployment", "CronJob")}
    for name in ("ledger", "report"):
        assert specs[name]["nodeSelector"] == {"team": "pay"}
        assert [found["name"] for found in specs[name]["containers"]] == ["app", "istio-proxy"]
    assert "nodeSelector" not in specs["web"]


@pytest.mark.parametrize(("has_controller", "verdict"), [(True, "not-evaluated"), (False, "harm")])
def test_more_load_is_harm_only_if_no_controller_may_scale_the_deployment(tmp_path, has_controller, verdict):
    recorded = RecordedCluster(1800)
    recorded.node("node-0")
    recorded.workload(
        "web", [Life(), Life()], 0.6, containers=[merged(container(), {"resources": {"limits": {"cpu": "500m"}}})]
    )
    if has_controller:
        (deployment,) = (found for found in recorded.objects if found["kind"] == "Deployment")
        owner = {"apiVersion": "serving.knative.dev/v1", "kind": "Revision", "name": "web", "uid": "u"}
        deployment["metadata"]["ownerReferences"] = [{**owner, "controller": True}]
    objects, history = recorded.write(tmp_path)
    options = [*recorded.window, "--seeds", 1, "-j1", "--no-report", "--fail-on", "harm,not-evaluated"]
    with serving(history, tmp_path / "prometheus") as url:
        result = invoke("plan", "--snapshot", objects, "--prometheus-url", url, *options, "--set", "load=4x", code=3)
    assert f"gate failed: {verdict} " in result.stderr


def test_the_usage_of_a_deployments_workers_is_not_its_own(tmp_path):
    recorded = RecordedCluster(1800)
    recorded.node("node-0")
    recorded.workload("flink", [Life()], 0.1)
    (deployment,) = (found for found in recorded.objects if found["kind"] == "Deployment")
    # The worker has ended, so only the history shows it.
    recorded.pod("tasks-0", deployment, None, Life(deleted=1500), (recorded.times + 3600) * 2, 2**27, {"app": 1})
    objects, history = recorded.write(tmp_path)
    options = [*recorded.window, "--seeds", 1, "-j1", "--no-report", "--details"]
    with serving(history, tmp_path / "prometheus") as url:
        text = invoke("plan", "--snapshot", objects, "--prometheus-url", url, *options).stdout
    (row,) = (line.split() for line in text.splitlines() if line.startswith("Deployment shop/flink"))
    assert (row[3], row[4]) == ("0.50", "0.40")


@pytest.mark.parametrize(("edits_policy", "verdict"), [(True, "not-evaluated"), (False, "harm")])
def test_a_new_taint_is_no_certain_harm_beside_an_edit_of_the_policy_that_adds_the_toleration(edits_policy, verdict):
    cluster = Teams().deployment("ledger", 2).write_down("ledger", SELECTED).admit("ledger", ON_PAY)
    cluster.place("ledger", cluster.pay)
    pool, policy = cluster.named("NodePool", "pay"), custom("kyverno.io/v1", "ClusterPolicy", "teams", taint="pay")
    new_pool = merged(pool, {"spec": {"template": {"spec": {"taints": [{**TAINT, "value": "payments"}]}}}})
    new_policy = merged(policy, {"spec": {"taint": "payments"}}) if edits_policy else policy
    change = "--base", file_of("old.json", pool, policy), "-f", file_of("new.json", new_pool, new_policy)
    found, text = plan(cluster, "--quick", *change)
    assert (found.split(",")[0], text.startswith("Harm")) == (verdict, verdict == "harm"), text


@pytest.mark.parametrize(
    ("value", "replicas", "beside", "verdict"),
    [
        (1000, 4, "", "pass"),
        (1000, 40, "", "not-evaluated"),
        (-20, 4, "", "not-evaluated"),
        (1000, 4, "deleted", "not-evaluated"),
        (1000, 4, "quota", "not-evaluated"),
    ],
)
def test_a_priority_class_of_some_pods_matters_only_if_it_can_keep_one_from_running(value, replicas, beside, verdict):
    cluster = Teams(3, 0).deployment("web", 3).admit("web", {"spec": {"priorityClassName": "apps"}}, slice(1))
    priority = stored("PriorityClass", "apps", {}, namespace="", apiVersion="scheduling.k8s.io/v1", value=value)
    priority = cluster.add(merged(priority, {"spec": None}))
    if beside == "quota":
        scope = {"matchExpressions": [{"scopeName": "PriorityClass", "operator": "In", "values": ["apps"]}]}
        cluster.add(stored("ResourceQuota", "apps", {"hard": {"pods": "1"}, "scopeSelector": scope}, apiVersion="v1"))
    web = cluster.named("Deployment", "web")
    base = file_of("old.json", web, *[priority] * (beside == "deleted"))
    new = file_of("new.json", merged(web, {"spec": {"replicas": replicas}}))
    found, text = plan(cluster, "--quick", "--base", base, "-f", new)
    assert found == verdict, text


def test_pods_whose_controller_is_a_service_come_back():
    cluster = Teams(3, 0)
    service = cluster.add(stored("Service", "team", {"selector": {"app": "vcluster"}}, apiVersion="v1"))
    for number, node in enumerate(cluster.nodes):
        cluster.pod(f"web-{number}-x-team", template("web"), service, node)
    assert "failed" not in drill(cluster, "upgrade")[0]


@pytest.mark.parametrize(
    ("name", "replicas", "verdict"), [("infer", 3, "not-evaluated"), ("web", 3, "pass"), ("infer", 0, "pass")]
)
def test_kueue_gates_the_replicas_of_a_deployment_with_its_label(name, replicas, verdict):
    cluster = Teams(3, 0).deployment("web", 2).deployment("infer", 2)
    cluster.write_down("infer", {"metadata": {"labels": {"kueue.x-k8s.io/queue-name": "team"}}})
    found, text = plan(cluster, "--quick", "--set", f"deploy/{name}:replicas={replicas}")
    assert found == verdict, text
