"""What ends, blocks or delays the drains of an upgrade: time limits, OpenShift, pools and preStop hooks."""

import pytest

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.admission.applying import applied
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.schema.showing import shown_value
from stowplan_autoscaling.cosim.results.report import NodeShare
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.questions.drill.upgrade_time import with_unread_hooks
from stowplan_operator.planning.proposal.mistakes import refuse_mistakes
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact
from support.drill_clusters import Cluster
from support.eks_dump import stored, template
from support.faults import labelled, play

EKS = {"eks.amazonaws.com/nodegroup": "web"}
OPENSHIFT = {"node.openshift.io/os_id": "rhcos"}
UPGRADE = {"upgrade": {}}


def causes(drill):
    return [(found.code, found.cause) for found in drill.findings]


def as_snapshot(cluster):
    cluster.items = list(map(redact, cluster.items))
    return cluster


def with_hook(cluster, hook):
    for value in cluster.of("Pod") + cluster.of("ReplicaSet") + cluster.of("Deployment"):
        value["spec"].get("template", value)["spec"]["containers"][0]["lifecycle"] = {"preStop": hook}
    return as_snapshot(cluster)


def sleeping(cluster, seconds, grace):
    cluster.deployment("web", 3, terminationGracePeriodSeconds=grace).budget("web", maxUnavailable=1)
    return with_hook(cluster, {"sleep": {"seconds": seconds}})


def karpenter(grace):
    cluster = Cluster(karpenter=["on-demand"])
    cluster.of("NodePool")[0]["spec"]["template"]["spec"]["terminationGracePeriod"] = grace
    return cluster


def test_karpenter_deletes_protected_pods_by_force(tmp_path):
    cluster = karpenter("2m").deployment("web", 3, annotations={"karpenter.sh/do-not-disrupt": "true"})
    drill = play(tmp_path, cluster, UPGRADE)
    assert (drill.status, causes(drill)) == ("degraded", [("upgrade-forced", "do-not-disrupt")])
    assert "the terminationGracePeriod of NodePool default" in drill.findings[0].message


def with_claims(cluster, spec):
    for node in cluster.nodes:
        claim = stored("NodeClaim", f"of-{node}", spec, namespace="")
        cluster.add(claim | {"apiVersion": "karpenter.sh/v1", "status": {"nodeName": node}})
    return as_snapshot(cluster)


@pytest.mark.parametrize(
    ("of_pool", "claim", "status"),
    [
        ("2m", {"expireAfter": "720h"}, "failed"),
        (None, {"terminationGracePeriod": "2m0s"}, "degraded"),
        ("2m", {}, "degraded"),
    ],
)
def test_the_grace_period_is_that_of_the_node_claim(tmp_path, of_pool, claim, status):
    cluster = karpenter(of_pool).deployment("web", 3, annotations={"karpenter.sh/do-not-disrupt": "true"})
    assert play(tmp_path, with_claims(cluster, claim), UPGRADE).status == status


@pytest.mark.parametrize(("today", "changed", "status"), [(None, "2m", "failed"), ("2m", None, "degraded")])
def test_a_node_without_a_claim_keeps_the_grace_period_of_today(tmp_path, today, changed, status):
    cluster = karpenter(today).deployment("web", 3, annotations={"karpenter.sh/do-not-disrupt": "true"})
    pool = karpenter(changed).of("NodePool")[0] | {"metadata": {"name": "default"}}
    assert play(tmp_path, cluster, UPGRADE, workloads={"objects": [pool]}).status == status


@pytest.mark.parametrize(("sleep", "is_forced"), [(5, False), (300, True)])
def test_a_shortened_grace_period_is_force_only_if_a_pod_needs_more(tmp_path, sleep, is_forced):
    drill = play(tmp_path, sleeping(karpenter("2m"), sleep, 400), UPGRADE)
    assert (("upgrade-forced", "slow-stop") in causes(drill)) == is_forced


@pytest.mark.parametrize(
    ("kind", "name", "machine", "status"),
    [
        ("MachineDeployment", "md-0", {"deletion": {"nodeDrainTimeoutSeconds": 120}}, "degraded"),
        ("MachineSet", "md-0-abcde", {"nodeDrainTimeout": "2m0s"}, "degraded"),
        ("MachineDeployment", "md-0", {"nodeDrainTimeout": "0s"}, "failed"),
        ("MachineDeployment", "md", {"nodeDrainTimeout": "2m"}, "failed"),
    ],
)
def test_cluster_api_gives_up_a_drain_after_its_timeout(tmp_path, kind, name, machine, status):
    cluster = Cluster(1).deployment("web", 1).budget("web", maxUnavailable=0)
    cluster.items[0]["metadata"]["annotations"] = {"cluster.x-k8s.io/owner-name": "md-0-abcde"}
    cluster.add(stored(kind, name, {"template": {"spec": machine}}) | {"apiVersion": "cluster.x-k8s.io/v1beta2"})
    drill = play(tmp_path, as_snapshot(cluster), UPGRADE)
    assert drill.status == status
    assert ("Cluster API's drain timeout" in drill.findings[0].message) == (status == "degraded")


@pytest.mark.parametrize(("namespace", "status"), [("prod", "failed"), ("staging", "degraded"), (None, "failed")])
def test_the_drain_timeout_of_another_cluster_does_not_count(tmp_path, namespace, status):
    cluster = Cluster(1).deployment("web", 1).budget("web", maxUnavailable=0)
    annotations = cluster.items[0]["metadata"]["annotations"] = {"cluster.x-k8s.io/owner-name": "md-0-abcde"}
    if namespace:
        annotations["cluster.x-k8s.io/cluster-namespace"] = namespace
    for own, machine in (("prod", {}), ("staging", {"nodeDrainTimeout": "2m"})):
        group = stored("MachineDeployment", "md-0", {"template": {"spec": machine}}, namespace=own)
        cluster.add(group | {"apiVersion": "cluster.x-k8s.io/v1beta1"})
    assert play(tmp_path, as_snapshot(cluster), UPGRADE).status == status


@pytest.mark.parametrize(("given", "status"), [({}, "failed"), ({"maxSurge": "1"}, "passed")])
def test_openshift_has_a_surge_node_only_if_asked(tmp_path, given, status):
    cluster = labelled(Cluster(2), OPENSHIFT).deployment("web", 4, "1500m").budget("web", maxUnavailable=1)
    assert play(tmp_path, as_snapshot(cluster), {"upgrade": given}).status == status


def guarded(namespace="openshift-etcd"):
    cluster = labelled(Cluster(), OPENSHIFT).budget("guard", minAvailable=2)
    for node in cluster.nodes:
        cluster.pod(f"etcd-guard-{node}", template("guard"), None, node)
    for value in cluster.items[len(cluster.nodes) :]:
        value["metadata"]["namespace"] = namespace
    return as_snapshot(cluster)


@pytest.mark.parametrize(
    ("namespace", "given", "status"),
    [("openshift-etcd", {}, "passed"), ("openshift-etcd", {"maxSurge": "1"}, "passed"), ("shop", {}, "failed")],
)
def test_the_guard_pods_of_openshift_block_nothing(tmp_path, namespace, given, status):
    assert play(tmp_path, guarded(namespace), {"upgrade": given}).status == status


def test_guard_pods_are_known_in_an_anonymized_snapshot(tmp_path):
    cluster = guarded()
    cluster.items = list(map(Anonymizer().object, cluster.items))
    assert play(tmp_path, cluster, UPGRADE).status == "passed"


@pytest.mark.parametrize(("is_drain", "is_missing"), [(False, False), (True, False), (False, True)])
def test_a_guard_whose_budget_allows_no_eviction_blocks(tmp_path, is_drain, is_missing):
    cluster = guarded()
    first = cluster.of("Pod")[0]
    first["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    if is_missing:
        cluster.items.remove(first)
    drill = play(tmp_path, cluster, {"drain": {"names": [cluster.nodes[1]]}} if is_drain else UPGRADE)
    assert (drill.status, drill.findings[0].objects) == ("failed", ("PodDisruptionBudget openshift-etcd/guard",))
    assert causes(drill) == [("upgrade-blocked", "pdb-unhealthy")]


@pytest.mark.parametrize(("budget", "is_blocked"), [("10%", True), ("2", False)])
def test_a_not_ready_node_that_uses_up_the_budget_is_named(tmp_path, budget, is_blocked):
    cluster = Cluster(karpenter=["on-demand"], disruption={"budgets": [{"nodes": budget}], "consolidateAfter": "Never"})
    cluster.deployment("web", 2).budget("web", maxUnavailable=1).items[0]["status"]["conditions"] = [
        {"type": "Ready", "status": "Unknown"}
    ]
    found = [(found.cause, found.objects) for found in play(tmp_path, cluster, UPGRADE).findings]
    assert found == [("node-not-ready", (f"Node {cluster.nodes[0]}",))] * is_blocked


def test_the_limit_that_leaves_no_room_for_a_replacement_is_named(tmp_path):
    cluster = Cluster(karpenter=["on-demand"], limits={"cpu": 8}).deployment("web", 6, "1500m")
    (found,) = play(tmp_path, cluster, UPGRADE).findings
    assert (found.objects, found.evidence["bound"]) == (("NodePool default",), "limit of cpu 8 of NodePool default")


@pytest.mark.parametrize(("sleep", "grace", "delay"), [(5, 30, 5), (100, 200, 100), (1200, 40, 40)])
def test_a_sleep_delays_each_drain_within_the_grace_period(tmp_path, sleep, grace, delay):
    plain, slow = (play(tmp_path, sleeping(Cluster(), seconds, grace), UPGRADE) for seconds in (0, sleep))
    assert (plain.status, slow.status) == ("passed", "passed")
    assert slow.duration_seconds - plain.duration_seconds == pytest.approx(3 * delay, abs=4)


def test_eks_gives_up_on_a_long_sleep(tmp_path):
    drill = play(tmp_path, sleeping(labelled(Cluster(), EKS), 960, 1000), UPGRADE)
    assert (drill.status, drill.workloads) == ("failed", ("Deployment shop/web",))
    assert causes(drill) == [("upgrade-timed-out", "slow-stop")]


@pytest.mark.parametrize(
    ("hook", "is_unread"),
    [
        ({"exec": {"command": ["sleep", "600"]}}, True),
        ({"httpGet": {"port": 80}}, True),
        ({"sleep": {"seconds": 5}}, False),
    ],
)
def test_other_hooks_are_not_read(tmp_path, hook, is_unread):
    loaded = load_simulation(with_hook(Cluster().deployment("web", 1), hook).write(tmp_path))
    node = NodeShare(node="a", zone="", is_spot=False, cpu=1, pods={"Deployment shop/web": 1})
    assert bool(with_unread_hooks(loaded, [node])) == is_unread


def web_with_sleep(hook, seconds, **spec):
    pod = template("web", **spec)
    pod["spec"]["containers"][0]["lifecycle"] = {hook: {"sleep": {"seconds": seconds}}}
    web = stored("Deployment", "web", {"selector": {"matchLabels": {"app": "web"}}, "template": pod})
    return web | {"metadata": {"name": "web"}}


@pytest.mark.parametrize(("hook", "seconds"), [("preStop", 31), ("preStop", "5s"), ("preStop", -1), ("postStart", 31)])
def test_a_proposed_sleep_is_within_the_grace_period_but_a_stored_simulation_opens(tmp_path, hook, seconds):
    web = web_with_sleep(hook, seconds)
    with pytest.raises(InputError, match=rf"{hook}\.sleep\.seconds.*terminationGracePeriodSeconds \(30\)"):
        refuse_mistakes(ObjectEdit("web.yaml", None, web))
    assert load_simulation(Cluster().write(tmp_path, workloads={"objects": [web]})).of("Deployment")


def test_a_sleep_may_take_the_whole_grace_period_which_a_patch_does_not_show():
    whole, patch = web_with_sleep("preStop", 60, terminationGracePeriodSeconds=60), web_with_sleep("preStop", 60)
    del patch["spec"]["selector"]
    assert [refuse_mistakes(ObjectEdit("web.yaml", None, new)) for new in (whole, patch)] == [None, None]


def test_a_patch_of_a_rollout_or_with_a_selector_does_not_show_the_grace_period_either():
    whole = web_with_sleep("preStop", 60) | {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout"}
    with pytest.raises(InputError, match="terminationGracePeriodSeconds"):
        refuse_mistakes(ObjectEdit("web.yaml", None, whole))
    of_rollout = whole | {"spec": {"template": whole["spec"]["template"]}}
    with_selector = web_with_sleep("preStop", 60)
    del with_selector["spec"]["template"]["spec"]["containers"][0]["image"]
    assert [refuse_mistakes(ObjectEdit("web.yaml", None, new)) for new in (of_rollout, with_selector)] == [None, None]


def test_the_seconds_of_a_sleep_are_shown():
    old, new = ({"lifecycle": {"preStop": {"sleep": {"seconds": seconds}}}} for seconds in (5, 60))
    (leaf,) = changed_leaves(old, new)
    assert shown_value(leaf.new, leaf, None) == "60"


def test_a_run_has_the_sleep_of_a_change(tmp_path):
    live, change = (load_simulation(sleeping(Cluster(), sleep, 900).write(tmp_path)) for sleep in (5, 600))
    (after,) = applied(live.of("Deployment"), change.of("Deployment"))
    assert after.pod_spec["containers"][0]["lifecycle"] == {"preStop": {"sleep": {"seconds": 600}}}
