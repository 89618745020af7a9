"""A setting that acts only on new pods or nodes is judged on the cluster once those have been replaced."""

import json
from copy import deepcopy

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.cosim.engine.rehearsals.stripping import stripped
from stowplan_autoscaling.cosim.loading.admission.applying import CHANGED
from stowplan_autoscaling.cosim.loading.owners import at, put
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.diff.exercised import is_exercised
from stowplan_autoscaling.questions.judge.checks.rebuilt import may_crowd_out_jobs, rebuilt_findings
from stowplan_autoscaling.questions.judge.checks.rollout import Releases
from stowplan_autoscaling.questions.judge.checks.static import static_findings
from stowplan_autoscaling.questions.judge.verdicts.later_cost import cost_rulings
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from support.drill_clusters import ZONE, Cluster
from support.eks_dump import stored, template, workload
from support.priced_clusters import grouped, plan

WEB = "Deployment shop/web"


def pooled(nodes=3, replicas=9, **pool):
    """Return a NodePool whose nodes hold three pods each."""
    return Cluster(nodes, karpenter=["on-demand"], **pool).deployment("web", replicas, cpu="1200m")


def patch(kind, name, spec):
    target = {"kind": kind, "name": name} | ({"namespace": "shop"} if kind in {"Deployment", "StatefulSet"} else {})
    return {"target": target, "patch": {"spec": spec}}


def sides(folder, cluster, **change):
    candidates = [{"name": "current"}, {"name": "proposed", **change}]
    source = cluster.write(folder, recording={}, candidates=candidates)
    return plan_of(source).loaded.values()


def rebuilt(folder, cluster, peak=0, **change):
    before, after = sides(folder, cluster, **change)
    peaks = {WEB: Footprint(peak_replicas=peak)}
    return rebuilt_findings(Releases(before, peaks), Releases(after, peaks), changes_between(before, after))


def messages(findings):
    return [finding.message.partition(": ")[0] for finding in findings.hanging]


def limit(cpu):
    return [patch("NodePool", "default", {"limits": {"cpu": cpu}})]


def taint(cluster, effect):
    return [patch("Node", name, {"taints": [{"key": "a", "effect": effect}]}) for name in cluster.nodes[:2]]


def limit_range(**bounds):
    spec = {"limits": [{"type": "Container", **bounds}]}
    return {"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "one", "namespace": "shop"}, "spec": spec}


@pytest.mark.parametrize(
    ("cpu", "peak", "harm"),
    [
        (8, 0, [f"{WEB} lacks 3 of 9 pods once pods and nodes are replaced"]),
        (12, 12, [f"{WEB} lacks 3 of 12 pods at the peak, once pods and nodes are replaced"]),
        (20, 12, []),
    ],
)
def test_a_pool_limit_has_to_hold_the_peak(tmp_path, cpu, peak, harm):
    found = rebuilt(tmp_path, pooled(), peak, patches=limit(cpu))
    assert messages(found) == harm
    assert all(finding.cause == "pool-limit" for finding in found.hanging)


@pytest.mark.parametrize(("cpu", "is_harm"), [(17, False), (12, True), (8, True)])
def test_a_baseline_beyond_its_cap_excuses_no_further_pod(tmp_path, cpu, is_harm):
    cluster = pooled(5, 15, limits={"cpu": 16})
    found = rebuilt(tmp_path, cluster, patches=limit(cpu))
    assert any(finding.check == "rebuilt" for finding in found.hanging) == is_harm


def full_pool(nodes, **pool):
    """Return a pool that is 97% full, and that the largest pods first would pack onto more nodes."""
    cluster = Cluster(nodes, karpenter=["on-demand"], **pool)
    for name, cpu in (("big", "1700m"), ("mid", "1200m"), ("small", "900m")):
        cluster.deployment(name, nodes, cpu=cpu).of("Deployment")[-1]["spec"]["strategy"] = {"type": "Recreate"}
    return cluster


@pytest.mark.parametrize(("cpu", "nodes", "missing"), [(20, 5, 3), (24, 6, 0), (100, 6, 0)])
def test_a_full_pool_loses_only_the_nodes_beyond_its_limit(tmp_path, cpu, nodes, missing):
    found = rebuilt(tmp_path, full_pool(6, limits={"cpu": 25}), patches=limit(cpu))
    assert (found.rebuilt.before.nodes, found.rebuilt.before.missing_pods) == (6, 0)
    assert (found.rebuilt.after.nodes, found.rebuilt.after.missing_pods, len(found.hanging)) == (
        nodes,
        missing,
        missing,
    )


def another_pool(cluster, name, kind, **spec):
    pool = put(cluster.of("NodePool")[0], ("metadata", "name"), name)
    wanted = [{"key": "node.kubernetes.io/instance-type", "operator": "In", "values": [kind]}]
    wanted.append({"key": "karpenter.sh/capacity-type", "operator": "In", "values": ["on-demand"]})
    pool = put(pool, ("spec", "template", "spec", "requirements"), wanted)
    return cluster.add(pool | {"spec": pool["spec"] | spec})


DEARER = (0.252 - 0.192) * 730
"""An r5.xlarge costs this much more a month than an m5.xlarge."""


@pytest.mark.parametrize(("own", "other"), [({}, {}), ({"cpu": 24}, {"cpu": 24}), ({"cpu": 24}, {})])
def test_the_cost_of_another_weight_starts_from_the_nodes_of_today(tmp_path, own, other):
    cluster = full_pool(6, limits=own)
    another_pool(cluster, "ample", "r5.xlarge", limits=other)
    cluster.of("NodePool")[0]["spec"]["weight"] = 5
    found = rebuilt(tmp_path, cluster, patches=[patch("NodePool", "ample", {"weight": 10})]).rebuilt
    assert (found.before.nodes, found.after.nodes, found.is_approximate) == (6, 6, False)
    assert found.rise == pytest.approx(6 * DEARER, rel=0.1)


def test_a_preferred_pool_is_priced_only_up_to_its_limit(tmp_path):
    cluster = full_pool(6)
    another_pool(cluster, "ample", "r5.xlarge", limits={"cpu": 20})
    cluster.of("NodePool")[0]["spec"]["weight"] = 5
    found = rebuilt(tmp_path, cluster, patches=[patch("NodePool", "ample", {"weight": 10})]).rebuilt
    assert 4 * DEARER < found.rise < 5.5 * DEARER
    (ruling,) = cost_rulings([replace(found, has_other_cost=True)])
    assert ruling.text.startswith("costs about ")


def test_a_loose_pool_that_a_weight_leaves_alone_adds_nothing_to_its_cost(tmp_path):
    cluster = full_pool(6, limits={"cpu": 24})
    another_pool(cluster, "ample", "r5.xlarge")
    taints = [{"key": "idle", "effect": "NoSchedule"}]
    another_pool(cluster, "idle", "m5.xlarge", limits={})["spec"]["template"]["spec"]["taints"] = taints
    cluster.of("NodePool")[0]["spec"]["weight"] = 5
    for name in ("idle-a", "idle-b", "idle-c"):
        node = deepcopy(cluster.of("Node")[0])
        node["metadata"] |= {"name": name, "uid": name}
        node["metadata"]["labels"] |= {"kubernetes.io/hostname": name, "karpenter.sh/nodepool": "idle"}
        cluster.add(node | {"spec": {"taints": taints}})
        cluster.nodes.append(name)
    pinned = {"nodeSelector": {"karpenter.sh/nodepool": "idle"}, "tolerations": [{"operator": "Exists"}]}
    cluster.stateful_set("db", (6, 7, 8), **pinned)
    found = rebuilt(tmp_path, cluster, patches=[patch("NodePool", "ample", {"weight": 10})]).rebuilt
    assert (found.before.nodes, found.after.nodes) == (9, 9)
    assert found.rise == pytest.approx(6 * DEARER, rel=0.1)


def test_the_emptiest_node_is_the_one_beyond_the_limit(tmp_path):
    cluster = full_pool(3)
    empty = put(cluster.of("Node")[0], ("metadata", "name"), "a-spare")
    cluster.add(put(empty, ("metadata", "labels", "kubernetes.io/hostname"), "a-spare"))
    cluster.of("Node")[-1]["metadata"]["uid"] = "a-spare"
    found = rebuilt(tmp_path, cluster, patches=limit(12))
    assert (found.hanging, found.rebuilt.after.missing_pods) == ([], 0)


@pytest.mark.parametrize(
    ("flags", "missing"),
    [
        ({"max-nodes-total": "2"}, 3),
        ({"cores-total": "0:8"}, 3),
        ({"memory-total": "0:20"}, 6),
        ({"max-nodes-total": "4"}, 0),
    ],
)
def test_the_limits_of_the_cluster_autoscaler_cap_the_successors(tmp_path, flags, missing):
    cluster = grouped([("main", 3, 1, 5)]).deployment("web", 9, cpu="1200m")
    found = rebuilt(tmp_path, cluster, spec={"groupEdits": {"flags": flags}})
    assert found.rebuilt.after.missing_pods == missing


@pytest.mark.parametrize(("delay", "harmed"), [("2h", True), ("30s", False)])
def test_an_autoscaler_has_to_go_on_launching_nodes(tmp_path, delay, harmed):
    cluster = grouped([("main", 3, 1, 5)]).deployment("web", 9, cpu="1200m")
    found = rebuilt(tmp_path, cluster, spec={"groupEdits": {"flags": {"new-pod-scale-up-delay": delay}}})
    assert [finding.workload for finding in found.hanging] == [WEB] * harmed


@pytest.mark.parametrize(("delay", "is_harm"), [("2h", True), ("30s", False)])
def test_a_full_group_at_its_maximum_excuses_no_autoscaler_that_launches_nothing(tmp_path, delay, is_harm):
    cluster = grouped([("main", 6, 1, 6)])
    for name, cpu in (("big", "1700m"), ("mid", "1200m"), ("small", "800m")):
        cluster.deployment(name, 6, cpu=cpu).of("Deployment")[-1]["spec"]["strategy"] = {"type": "Recreate"}
    found = rebuilt(tmp_path, cluster, spec={"groupEdits": {"flags": {"new-pod-scale-up-delay": delay}}})
    assert bool(found.hanging) == is_harm


@pytest.mark.parametrize(("delay", "harmed"), [("2h", True), ("30s", False)])
def test_a_workload_that_waits_at_a_cap_today_excuses_no_other(tmp_path, delay, harmed):
    cluster = grouped([("main", 3, 1, 5), ("batch", 1, 1, 1)]).deployment("web", 9, cpu="1200m")
    crunch = cluster.add(workload("Deployment", "crunch", 2, cpu="3"))
    crunch["spec"]["template"]["spec"]["nodeSelector"] = {ZONE: "b"}
    found = rebuilt(tmp_path, cluster, spec={"groupEdits": {"flags": {"new-pod-scale-up-delay": delay}}})
    assert [finding.workload for finding in found.hanging] == [WEB] * harmed


@pytest.mark.parametrize("most", [3, 5])
@pytest.mark.parametrize(("timeout", "harmed"), [("10s", True), ("20m", False)])
def test_no_maximum_excuses_nodes_that_never_register(tmp_path, most, timeout, harmed):
    cluster = grouped([("main", 3, 1, most), ("batch", 1, 1, 1)]).deployment("web", 9, cpu="1200m")
    cluster.of("Deployment")[-1]["spec"]["strategy"] = {"type": "Recreate"}
    found = rebuilt(tmp_path, cluster, spec={"groupEdits": {"flags": {"max-node-provision-time": timeout}}})
    assert [finding.workload for finding in found.hanging] == [WEB] * harmed
    assert all(finding.cause != "pool-limit" for finding in found.hanging)


@pytest.mark.parametrize(
    ("timeout", "boot", "harmed", "gaps"),
    [
        ("1m", {}, False, ["boot-time-not-known"]),
        ("5m", {}, False, []),
        ("1m", {"median": "90s"}, True, []),
        ("2m", {"median": "40s"}, False, []),
    ],
)
def test_a_short_provision_time_is_held_against_the_boot_time(tmp_path, timeout, boot, harmed, gaps):
    cluster = grouped([("main", 2, 1, 5)]).deployment("web", 6, cpu="1200m")
    proposed = {"name": "proposed", "spec": {"groupEdits": {"flags": {"max-node-provision-time": timeout}}}}
    source = cluster.write(tmp_path, recording={}, provider={"boot": boot}, candidates=[{"name": "current"}, proposed])
    before, after = plan_of(source).loaded.values()
    found = rebuilt_findings(Releases(before, {}), Releases(after, {}), changes_between(before, after))
    assert (bool(found.hanging), [gap.code for gap in found.gaps]) == (harmed, gaps)


def test_a_group_of_fixed_size_needs_no_autoscaler(tmp_path):
    cluster = grouped([("main", 6, 6, 6)])
    for name, cpu in (("big", "1700m"), ("mid", "1200m"), ("small", "800m")):
        cluster.deployment(name, 6, cpu=cpu).of("Deployment")[-1]["spec"]["strategy"] = {"type": "Recreate"}
    assert not rebuilt(tmp_path, cluster, spec={"groupEdits": {"flags": {"max-node-provision-time": "10s"}}}).hanging


def test_a_successor_comes_from_the_new_template(tmp_path):
    edit = patch("NodePool", "default", {"template": {"spec": {"taints": [{"key": "a", "effect": "NoSchedule"}]}}})
    found = rebuilt(tmp_path, pooled(), patches=[edit])
    assert messages(found) == [f"{WEB} lacks 9 of 9 pods once pods and nodes are replaced"]


@pytest.mark.parametrize(("cpu", "harm"), [(4, "lacks 6 of 9 pods (9 of 18 without the change)"), (13, "")])
def test_asking_for_fewer_pods_excuses_no_loss_of_running_ones(tmp_path, cpu, harm):
    cluster = pooled(limits={"cpu": 12})
    cluster.of("Deployment")[0]["spec"]["replicas"] = 18
    found = rebuilt(tmp_path, cluster, patches=[*limit(cpu), patch("Deployment", "web", {"replicas": 9})])
    assert messages(found) == ([f"{WEB} {harm} once pods and nodes are replaced"] if harm else [])


@pytest.mark.parametrize(
    ("cpu", "is_scaled", "harms", "warnings"), [(6, False, 0, 1), (6, True, 1, 0), (9, False, 0, 0)]
)
def test_a_workload_at_zero_needs_room_only_if_something_starts_it(tmp_path, cpu, is_scaled, harms, warnings):
    cluster = Cluster().deployment("web", 4, cpu="1").deployment("worker", 0, cpu="3")
    if is_scaled:
        trigger = {
            "type": "cron",
            "metadata": {"start": "0 0 1 6 *", "end": "0 1 1 6 *", "desiredReplicas": "1", "timezone": "UTC"},
        }
        spec = {"scaleTargetRef": {"name": "worker"}, "triggers": [trigger]}
        cluster.add(stored("Pod", "worker", spec) | {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject"})
    metadata = {"name": "cpu", "namespace": "shop"}
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": {"cpu": cpu}}}
    found = rebuilt(tmp_path, cluster, objects=[quota])
    assert [finding.workload for finding in found.hanging] == ["Deployment shop/worker"] * harms
    assert [finding.workload for finding in found.slowed] == ["Deployment shop/worker"] * warnings


@pytest.mark.parametrize(("lifetime", "is_told"), [("48h", True), ("1440h", False), ("Never", False)])
def test_a_shorter_expiry_says_how_often_its_downtime_returns(tmp_path, lifetime, is_told):
    edit = patch("NodePool", "default", {"template": {"spec": {"expireAfter": lifetime}}})
    found = rebuilt(tmp_path, pooled(replicas=6).deployment("db", 1), patches=[edit])
    told = "replaces every node of NodePool default 15 times a month (today every 30 days)"
    told += ", and takes Deployment shop/db down each time"
    assert [finding.message for finding in found.slowed] == [told] * is_told


@pytest.mark.parametrize(("cpu", "is_rebuilt"), [(12, True), (16, True), (100, False)])
def test_more_replicas_near_a_limit_may_crowd_out_a_cron_job(tmp_path, cpu, is_rebuilt):
    cluster = pooled(replicas=3, limits={"cpu": cpu})
    job = {"spec": {"template": template("report", "1", restartPolicy="Never")}}
    cluster.add(stored("CronJob", "report", {"schedule": "0 0 1 6 *", "jobTemplate": job}))
    before, after = sides(tmp_path, cluster, patches=[patch("Deployment", "web", {"replicas": 9})])
    assert may_crowd_out_jobs(Releases(before, {}), Releases(after, {}), changes_between(before, after)) == is_rebuilt


@pytest.mark.parametrize(("effect", "missing"), [("NoSchedule", 4), ("PreferNoSchedule", 0)])
def test_pods_return_to_a_full_node_unless_a_filter_objects(tmp_path, effect, missing):
    cluster = Cluster().deployment("web", 3, cpu="2500m").deployment("api", 3, cpu="1200m")
    found = rebuilt(tmp_path, cluster, patches=taint(cluster, effect))
    assert (found.rebuilt.before.missing_pods, found.rebuilt.after.missing_pods) == (0, missing)
    assert len(found.hanging) == missing // 2


@pytest.mark.parametrize(("zones", "missing"), [("ab", 1), ("abc", 0)])
def test_a_pod_returns_only_if_its_profile_allows_that(tmp_path, zones, missing):
    term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": list(zones)}]}
    added = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    profile = {"pluginConfig": [{"name": "NodeAffinity", "args": {"addedAffinity": added}}]}
    head = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    spec = {"schedulerProfiles": {"configuration": head | {"profiles": [profile]}}}
    found = rebuilt(tmp_path, Cluster().deployment("web", 3, cpu="2500m"), spec=spec)
    assert found.rebuilt.after.missing_pods == missing


def test_a_node_with_a_local_volume_stays(tmp_path):
    cluster = pooled(replicas=3)
    term = {"key": "kubernetes.io/hostname", "operator": "In", "values": [cluster.nodes[0]]}
    affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [term]}]}}
    volume = {"capacity": {"storage": "1Gi"}, "local": {"path": "/data"}, "nodeAffinity": affinity}
    cluster.add(stored("Pod", "data", volume, namespace="") | {"kind": "PersistentVolume"})
    before, after = sides(tmp_path, cluster, patches=limit(4))
    start = stripped(after, {"default"}, before)
    assert [node.name for node in start.simulation.of("Node")] == cluster.nodes[:1]
    assert start.replaced_nodes == set(cluster.nodes[1:])


@pytest.mark.parametrize(("is_suspended", "harmed"), [(False, ["CronJob shop/report"]), (True, [])])
def test_a_cron_job_needs_a_place_for_its_next_pod(tmp_path, is_suspended, harmed):
    cluster = Cluster().deployment("web", 1)
    pod = put(template("report"), ("spec", "nodeSelector"), {ZONE: "a"})
    pod["spec"]["restartPolicy"] = "Never"
    spec = {"schedule": "0 0 1 6 *", "suspend": is_suspended, "jobTemplate": {"spec": {"template": pod}}}
    cluster.add(stored("Pod", "report", spec) | {"apiVersion": "batch/v1", "kind": "CronJob"})
    found = rebuilt(tmp_path, cluster, patches=taint(cluster, "NoSchedule"))
    assert [finding.workload for finding in found.hanging] == harmed


def test_the_pod_of_an_unknown_operator_is_admitted_again(tmp_path):
    owner = stored("Pod", "db", {}) | {"apiVersion": "example.com/v1", "kind": "Database"}
    found = rebuilt(tmp_path, Cluster().bare_pod("db-1", owner), objects=[limit_range(max={"cpu": "1m"})])
    assert [(finding.workload, finding.cause) for finding in found.hanging] == [("Database shop/db", "not-admitted")]


def test_only_a_workload_whose_pods_admission_changes_is_restarted(tmp_path):
    cluster = Cluster().deployment("web", 1).stateful_set("db")
    before, after = sides(tmp_path, cluster, objects=[limit_range(default={"cpu": "2"})])
    workloads = after.of("Deployment", "StatefulSet")
    restarted = [found.name for found in workloads if CHANGED in at(found.template, "metadata", "annotations")]
    assert restarted == ["db"]
    assert changes_between(before, after).tightened == {"cpu": {"StatefulSet shop/db"}}


@pytest.mark.parametrize(
    ("kind", "name", "spec", "is_rebuilt"),
    [
        ("Deployment", "web", {"replicas": 2}, False),
        ("Deployment", "web", {"template": {"spec": {"nodeSelector": {ZONE: "a"}}}}, True),
        ("Deployment", "web", {"template": {"metadata": {"labels": {"tier": "front"}}}}, True),
        ("NodePool", "default", {"disruption": {"consolidateAfter": "1m"}}, False),
        ("NodePool", "default", {"weight": 5}, True),
    ],
)
def test_the_cluster_is_rebuilt_unless_the_replay_exercises_the_change(tmp_path, kind, name, spec, is_rebuilt):
    changes = changes_between(*sides(tmp_path, pooled(), patches=[patch(kind, name, spec)]))
    assert all(map(is_exercised, changes.records)) != is_rebuilt


@pytest.mark.parametrize("strategy", [{"type": "OnDelete"}, {"rollingUpdate": {"partition": 3}}])
@pytest.mark.parametrize(("cpu", "harmed"), [("2", ["StatefulSet shop/db"]), ("600m", [])])
def test_a_template_that_replaces_no_pod_is_judged_on_the_next_pods(tmp_path, strategy, cpu, harmed):
    cluster = Cluster().deployment("web", 3, cpu="2500m").stateful_set("db", (0, 1, 2))
    cluster.of("StatefulSet")[0]["spec"]["updateStrategy"] = strategy
    containers = [{"name": "app", "resources": {"requests": {"cpu": cpu}}}]
    edit = patch("StatefulSet", "db", {"template": {"spec": {"containers": containers}}})
    before, after = sides(tmp_path, cluster, patches=[edit])
    changes = changes_between(before, after)
    assert not all(map(is_exercised, changes.records))
    found = rebuilt_findings(Releases(before, {}), Releases(after, {}), changes)
    assert [finding.workload for finding in found.hanging] == harmed


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "code"), [("3", 3), ("550m", 0)])
def test_the_cost_of_a_vpa_that_sizes_only_new_pods_is_gated(tmp_path, cpu, code):
    cluster = Cluster(1, karpenter=["on-demand"])
    cluster.running(workload("Deployment", "web", 3))
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    spec = {"targetRef": target, "updatePolicy": {"updateMode": "Initial"}}
    status = {"recommendation": {"containerRecommendations": [{"containerName": "app", "target": {"cpu": "500m"}}]}}
    head = {"apiVersion": "autoscaling.k8s.io/v1", "kind": "VerticalPodAutoscaler"}
    cluster.add(stored("Pod", "web", spec, status=status) | head)
    policy = {"containerPolicies": [{"containerName": "app", "minAllowed": {"cpu": cpu}}]}
    new = head | {"metadata": {"name": "web", "namespace": "shop"}, "spec": spec | {"resourcePolicy": policy}}
    (tmp_path / "new.json").write_text(json.dumps(new))
    text = plan(tmp_path, cluster, "-f", tmp_path / "new.json", "--max-cost-increase=30%", code=code)
    assert ("(200%) more once pods and nodes are replaced" in text) == bool(code), text


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "code"), [(9, 3), (6, 0)])
def test_more_replicas_have_to_leave_room_for_a_cron_job_that_is_not_due(tmp_path, replicas, code):
    cluster = Cluster().deployment("web", 3, cpu="1200m")
    job = {"spec": {"template": template("report", "1", restartPolicy="Never")}}
    cluster.add(stored("CronJob", "report", {"schedule": "0 0 1 6 *", "jobTemplate": job}))
    text = plan(tmp_path, cluster, f"--set=deploy/web:replicas={replicas}", "--fail-on=harm", code=code)
    assert ("CronJob shop/report lacks 1 of 1 pod" in text) == bool(code), text


def node_class(name):
    return stored("EC2NodeClass", name, {}, namespace="") | {"apiVersion": "karpenter.k8s.aws/v1"}


@pytest.mark.parametrize(
    ("dumped", "added", "name", "is_harm", "is_gap"),
    [
        (["default"], [], "other", True, True),
        (["default", "other"], [], "other", False, False),
        (["default"], ["other"], "other", False, False),
        (["other"], [], "default", False, False),
        ([], [], "other", False, True),
        ([], [], "default", False, False),
    ],
)
def test_a_pool_needs_its_new_node_class(tmp_path, dumped, added, name, is_harm, is_gap):
    cluster = pooled()
    for known in dumped:
        cluster.add(node_class(known))
    edit = patch("NodePool", "default", {"weight": 5, "template": {"spec": {"nodeClassRef": {"name": name}}}})
    before, after = sides(tmp_path, cluster, patches=[edit], objects=list(map(node_class, added)))
    harms = [finding.message for finding in static_findings(before, after)]
    assert harms == (["NodePool default can launch no node: EC2NodeClass other does not exist"] if is_harm else [])
    assert any("nodeClassRef" in gap.reason for gap in after.gaps) == is_gap


@pytest.mark.slow
def test_a_cost_that_only_new_nodes_show_is_gated(tmp_path):
    cluster = pooled()
    another_pool(cluster, "compact", "m5.large")
    options = "--set=nodepool/compact:spec.weight=10", "--fail-on=worse"
    text = plan(tmp_path, cluster, *options, "--max-cost-increase=30%", code=3)
    assert "No harm found. Costs 219 USD a month (50%) more once pods and nodes are replaced" in text
    assert "and the limit is 30%" in text
    assert json.loads((tmp_path / "out/comparison.json").read_text())["verdict"]["ranking"][-1]["status"] == "worse"


@pytest.mark.slow
def test_a_harmless_limit_shows_what_it_governs(tmp_path):
    options = "--set=nodepool/default:spec.limits.cpu=40", "--fail-on=harm,worse", "--max-cost-increase=0"
    text = plan(tmp_path, pooled(), *options)
    assert "No harm found. The cost stays the same." in text
    assert "nce pods and nodes are replaced" not in text


@pytest.mark.slow
def test_removing_the_replicas_under_an_hpa_is_not_evaluated(tmp_path):
    cluster = Cluster().deployment("web", 3).hpa("web", 3, "300m", 10)
    live = cluster.of("Deployment")[0]
    spec = {name: value for name, value in live["spec"].items() if name != "replicas"}
    head = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop"}}
    (tmp_path / "old.json").write_text(json.dumps(head | {"spec": spec | {"replicas": 2}}))
    (tmp_path / "new.json").write_text(json.dumps(head | {"spec": spec}))
    text = plan(tmp_path, cluster, "--base", tmp_path / "old.json", "-f", tmp_path / "new.json")
    assert f"Not evaluated: the apply may cut {WEB} from 3 replicas to 1, until its autoscaler acts." in text
    assert "never took effect" not in text
