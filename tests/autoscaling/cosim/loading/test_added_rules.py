"""New pods get the rules that a workload's current pods have, and that its template lacks."""

from copy import deepcopy

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs.errors import InputError
from support.admitted_pods import ON_PAY, TAINT, Teams, apart, merged, spread
from support.eks_dump import stored, template, workload

LEDGER = "Deployment shop/ledger"
SELECTED = {"spec": {"nodeSelector": {"team": "pay"}}}
GPU = {"key": "nvidia.com/gpu", "operator": "Exists", "effect": "NoSchedule"}


@pytest.fixture
def load(tmp_path):
    def loaded(cluster, *objects):
        written = [merged(found, {"metadata": {"uid": None, "creationTimestamp": None}}) for found in objects]
        candidates = [{"name": "current"}, {"name": "proposed", "objects": written}]
        return load_simulation(cluster.write(tmp_path, candidates=candidates), candidate="proposed" if objects else "")

    return loaded


def added(loaded):
    return {name: [rule.name for rule in rules] for name, rules in loaded.added_rules.items()}


def gaps(loaded):
    codes = {"pods-differ", "field-overwritten", "rule-uncertain"}
    return [(gap.code, *gap.workloads) for gap in loaded.gaps if gap.code in codes]


def spec_of(loaded, name):
    return next(found for found in loaded.objects if found.described == name).pod_spec


def cluster_wide(kind, name, api_version, **fields):
    return merged(stored(kind, name, {}, namespace="", apiVersion=api_version, **fields), {"spec": None})


def test_a_deployment_and_its_replica_set_get_the_rules_of_their_pods(load):
    loaded = load(Teams().deployment("ledger", 2).admit("ledger", ON_PAY))
    for name in (LEDGER, "ReplicaSet shop/ledger-7d9c"):
        assert spec_of(loaded, name)["nodeSelector"] == {"team": "pay"}
        assert spec_of(loaded, name)["tolerations"] == [TAINT]
    assert gaps(loaded) == []


def test_what_kubernetes_adds_is_no_rule(load):
    cluster = Teams().deployment("ledger", 2, runtimeClassName="gvisor")
    cluster.daemons("agent")
    cluster.write_down("ledger", spread("ledger", matchLabelKeys=["pod-template-hash"]))
    scheduling = {"nodeSelector": {"sandbox": "true"}, "tolerations": [{"key": "sandbox", "operator": "Exists"}]}
    cluster.add(cluster_wide("RuntimeClass", "gvisor", "node.k8s.io/v1", handler="runsc", scheduling=scheduling))
    cluster.add(cluster_wide("PriorityClass", "usual", "scheduling.k8s.io/v1", value=5, globalDefault=True))
    unready = {"key": "node.kubernetes.io/not-ready", "operator": "Exists", "effect": "NoExecute"}
    spec = {**scheduling, "tolerations": [*scheduling["tolerations"], unready], "priorityClassName": "usual"}
    cluster.admit("ledger", {"spec": spec, "metadata": {"labels": {"topology.kubernetes.io/zone": "a"}}})
    for pod in cluster.pods("ledger"):
        revision = {"key": "pod-template-hash", "operator": "In", "values": ["7d9c"]}
        pod["spec"]["topologySpreadConstraints"][0]["labelSelector"]["matchExpressions"] = [revision]
    for pod in cluster.pods("agent"):
        term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [pod["spec"]["nodeName"]]}]}
        required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
        pod["spec"]["affinity"] = {"nodeAffinity": required}
    loaded = load(cluster)
    assert (added(loaded), gaps(loaded)) == ({}, [])


def test_the_selector_of_a_runtime_class_must_be_text(load):
    scheduling = {"nodeSelector": {"sandbox": True}}
    sandbox = cluster_wide("RuntimeClass", "gvisor", "node.k8s.io/v1", handler="runsc", scheduling=scheduling)
    with pytest.raises(InputError, match=r"scheduling\.nodeSelector\.sandbox: must be text"):
        load(Teams().deployment("ledger", 2), sandbox)


def test_a_webhook_may_replace_an_anti_affinity_but_not_remove_a_selector(load):
    cluster = Teams().deployment("ledger", 2).write_down("ledger", merged(apart("ledger"), SELECTED))
    cluster.admit("ledger", merged(spread("ledger"), {"spec": {}}))
    for pod in cluster.pods("ledger"):
        del pod["spec"]["affinity"], pod["spec"]["nodeSelector"]
    spec = spec_of(load(cluster), LEDGER)
    assert spec["affinity"] == {"podAntiAffinity": {}}
    assert spec["topologySpreadConstraints"] == spread("ledger")["spec"]["topologySpreadConstraints"]
    assert spec["nodeSelector"] == {"team": "pay"}


@pytest.mark.parametrize(("pods", "is_selected", "is_added"), [(2, True, True), (1, True, False), (2, False, False)])
def test_a_label_needs_two_pods_and_a_selector(load, pods, is_selected, is_added):
    cluster = Teams().deployment("ledger", pods).admit("ledger", {"metadata": {"labels": {"tier": "gold"}}})
    if is_selected:
        cluster.budget("gold", minAvailable=1, selector={"matchLabels": {"tier": "gold"}})
    assert added(load(cluster)) == ({LEDGER: ["label tier"]} if is_added else {})


def test_a_new_budget_selects_an_injected_label_too(load):
    cluster = Teams().deployment("ledger", 2).admit("ledger", {"metadata": {"labels": {"tier": "gold"}}})
    budget = stored("PodDisruptionBudget", "gold", {"minAvailable": 1, "selector": {"matchLabels": {"tier": "gold"}}})
    assert added(load(cluster, budget)) == {LEDGER: ["label tier"]}


def test_pods_of_an_older_revision_are_not_compared(load):
    cluster = Teams().stateful_set("ledger", [0, 1]).admit("ledger", SELECTED)
    cluster.deployment("web", 2).admit("web", SELECTED)
    cluster.named("StatefulSet", "ledger")["status"] = {"updateRevision": "ledger-new"}
    assert added(load(cluster)) == {"Deployment shop/web": ["nodeSelector team"]}


@pytest.mark.parametrize(("updated", "rules"), [(2, {LEDGER: ["nodeSelector team"]}), (0, {})])
def test_without_replica_sets_only_a_finished_rollout_shows_the_template(load, updated, rules):
    cluster = Teams().deployment("ledger", 2).admit("ledger", SELECTED)
    cluster.items.remove(cluster.of("ReplicaSet")[0])
    cluster.named("Deployment", "ledger")["status"] = {"replicas": 2, "updatedReplicas": updated}
    assert added(load(cluster)) == rules


def test_the_ended_pods_of_a_cron_job_count(load):
    cluster, once = Teams(), {"template": template("report", restartPolicy="Never")}
    cron_job = cluster.add(stored("CronJob", "report", {"schedule": "0 * * * *", "jobTemplate": {"spec": once}}))
    complete = {"conditions": [{"type": "Complete", "status": "True"}]}
    job = cluster.add(stored("Job", "report-1", once, cron_job, status=complete))
    cluster.pod("report-1-a", once["template"], job)["status"] = {"phase": "Succeeded"}
    assert added(load(cluster.admit("report", SELECTED))) == {"CronJob shop/report": ["nodeSelector team"]}


def with_gpu(name, namespace="shop"):
    made = workload("Deployment", name, 1)
    made["metadata"]["namespace"] = namespace
    made["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {"nvidia.com/gpu": "1"}
    return made


def test_the_toleration_of_a_resource_follows_it_into_every_namespace(load):
    cluster = Teams()
    cluster.running(with_gpu("rank"))
    cluster.admit("rank", {"spec": {"tolerations": [GPU]}})
    loaded = load(cluster, with_gpu("embed", "models"), workload("Deployment", "web", 1))
    assert sorted(added(loaded)) == ["Deployment models/embed", "Deployment shop/rank"]
    assert spec_of(loaded, "Deployment models/embed")["tolerations"] == [GPU]


@pytest.mark.parametrize(
    ("namespace", "team", "is_added"), [("shop", "pay", True), ("data", "pay", False), ("shop", "ml", False)]
)
def test_the_toleration_of_a_selector_stays_with_its_namespace_and_value(load, namespace, team, is_added):
    cluster = Teams().deployment("ledger", 2).write_down("ledger", SELECTED).admit("ledger", ON_PAY)
    new = workload("Deployment", "portal", 1, nodeSelector={"team": team})
    new["metadata"]["namespace"] = namespace
    assert (f"Deployment {namespace}/portal" in added(load(cluster, new))) == is_added


@pytest.mark.parametrize(
    ("second", "is_added", "is_certain"),
    [("admit", True, True), ("write_down", True, False), ("", False, True), ("move", True, False)],
)
def test_a_new_workload_gets_what_all_of_its_neighbours_have(load, second, is_added, is_certain):
    cluster = Teams().deployment("ledger", 2).admit("ledger", merged(SELECTED, apart("ledger"))).deployment("web", 2)
    cluster.daemons("agent")
    if second:
        getattr(cluster, second)("web", "data" if second == "move" else SELECTED)
    loaded = load(cluster, workload("Deployment", "portal", 1))
    assert added(loaded).get("Deployment shop/portal") == (["nodeSelector team"] if is_added else None)
    assert gaps(loaded) == ([] if is_certain else [("rule-uncertain", "Deployment shop/portal")])


@pytest.mark.parametrize(("team", "found"), [("ml", [("field-overwritten",)]), ("pay", [])])
def test_only_a_third_value_is_a_gap(load, team, found):
    cluster = Teams().deployment("ledger", 2).admit("ledger", SELECTED)
    edited = merged(
        cluster.named("Deployment", "ledger"), {"spec": {"template": {"spec": {"nodeSelector": {"team": team}}}}}
    )
    loaded = load(cluster, edited)
    assert gaps(loaded) == found
    assert spec_of(loaded, LEDGER)["nodeSelector"] == {"team": team}


def requiring(*terms):
    required = {
        "nodeSelectorTerms": [
            {"matchExpressions": [{"key": key, "operator": "Exists"} for key in keys]} for keys in terms
        ]
    }
    return {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}}


def test_a_new_workload_needs_a_node_that_its_own_and_the_added_affinity_allow(load):
    cluster = Teams().deployment("ledger", 2).deployment("web", 2)
    cluster.admit("ledger", {"spec": requiring(["team"])}).admit("web", {"spec": requiring(["team"])})
    loaded = load(cluster, workload("Deployment", "portal", 1, **requiring(["ssd"], ["nvme"])))
    both = requiring(["ssd", "team"], ["nvme", "team"])
    assert spec_of(loaded, "Deployment shop/portal")["affinity"] == both["affinity"]
    assert gaps(loaded) == [("rule-uncertain", "Deployment shop/portal")]
    edited = merged(cluster.named("Deployment", "ledger"), {"spec": {"template": {"spec": requiring(["ssd"])}}})
    assert gaps(load(cluster, edited)) == [("field-overwritten",)]


@pytest.mark.parametrize(
    ("admitted", "written", "is_gap"),
    [
        ("ScheduleAnyway", "ScheduleAnyway", False),
        ("ScheduleAnyway", "DoNotSchedule", True),
        ("DoNotSchedule", "ScheduleAnyway", True),
    ],
)
def test_a_soft_spread_in_place_of_another_is_no_gap(load, admitted, written, is_gap):
    cluster = Teams().deployment("ledger", 2).admit("ledger", spread("ledger", admitted))
    edited = merged(cluster.named("Deployment", "ledger"), {"spec": {"template": spread("ledger", written, maxSkew=2)}})
    assert gaps(load(cluster, edited)) == [("field-overwritten",)] * is_gap


@pytest.mark.parametrize(
    ("kind", "name", "api_version", "is_uncertain"),
    [
        ("ClusterPolicy", "teams", "kyverno.io/v1", True),
        ("Namespace", "shop", "v1", True),
        ("Namespace", "data", "v1", False),
        ("ClusterIssuer", "acme", "cert-manager.io/v1", False),
    ],
)
def test_an_edit_of_a_policy_or_of_the_namespace_makes_a_rule_uncertain(load, kind, name, api_version, is_uncertain):
    cluster = Teams().deployment("ledger", 2).admit("ledger", SELECTED)
    edited = merged(cluster_wide(kind, name, api_version), {"metadata": {"labels": {"tenant": "pay"}}})
    assert gaps(load(cluster, edited)) == [("rule-uncertain", LEDGER)] * is_uncertain


@pytest.mark.parametrize(
    ("patch", "differs"),
    [
        (SELECTED, True),
        (spread("ledger"), True),
        ({"spec": {"tolerations": [TAINT]}}, True),
        ({"spec": {"tolerations": [{"key": "elsewhere", "operator": "Exists"}]}}, False),
        (spread("ledger", "ScheduleAnyway"), False),
        ({"metadata": {"annotations": {"karpenter.sh/do-not-disrupt": "true"}}}, False),
    ],
)
def test_pods_differ_only_in_what_can_keep_them_off_a_node(load, patch, differs):
    loaded = load(Teams().deployment("ledger", 3).admit("ledger", patch, slice(1)))
    assert gaps(loaded) == [("pods-differ", LEDGER)] * differs
    assert spec_of(loaded, LEDGER).get("tolerations") == patch.get("spec", {}).get("tolerations")
    assert "nodeSelector" not in spec_of(loaded, LEDGER)


def test_a_workload_that_a_pod_owns_shows_nothing_about_that_pod(load):
    cluster = Teams().stateful_set("leader", [0])
    workers = cluster.add(workload("StatefulSet", "workers", 1, cluster.pods("leader")[0]))
    pod = cluster.pod("workers-0", workers["spec"]["template"], workers)
    pod["metadata"]["creationTimestamp"] = "2026-01-04T11:00:00Z"
    pod["spec"] |= {"nodeSelector": {"team": "pay"}, "containers": [*pod["spec"]["containers"], {"name": "proxy"}]}
    loaded = load(cluster)
    assert added(loaded) == {"StatefulSet shop/workers": ["nodeSelector team"]}
    assert len(spec_of(loaded, "StatefulSet shop/leader")["containers"]) == 1


def vertical(**spec):
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "ledger"}
    recommended = [{"containerName": "app", "target": {"cpu": "1", "memory": "2Gi"}}]
    status = {"recommendation": {"containerRecommendations": recommended}}
    spec = {"targetRef": target, "updatePolicy": {"updateMode": "Initial"}, **spec}
    return stored("VerticalPodAutoscaler", "ledger", spec, status=status, apiVersion="autoscaling.k8s.io/v1")


@pytest.mark.parametrize(
    ("spec", "restarts"),
    [
        ({"updatePolicy": {"updateMode": "Off"}}, True),
        ({"resourcePolicy": {"containerPolicies": [{"containerName": "*", "controlledResources": ["cpu"]}]}}, True),
        ({"resourcePolicy": {"containerPolicies": [{"containerName": "*", "maxAllowed": {"cpu": "2"}}]}}, False),
    ],
)
def test_a_workload_restarts_if_its_vpa_stops_setting_a_request(load, spec, restarts):
    cluster = Teams().deployment("ledger", 1)
    cluster.add(vertical())
    loaded = load(cluster, deepcopy(vertical(**spec)))
    (deployment,) = loaded.of("Deployment")
    assert ("stowplan.io/vpa-updated" in deployment.template["metadata"]["annotations"]) == restarts


@pytest.mark.parametrize("count", ["3", [3]])
def test_a_status_whose_counts_are_no_numbers_shows_no_finished_rollout(load, count):
    cluster = Teams().deployment("ledger", 2).admit("ledger", SELECTED)
    cluster.daemons("agent")
    cluster.admit("agent", {"spec": {"priorityClassName": "high"}})
    cluster.items.remove(cluster.named("ReplicaSet", "ledger-7d9c"))
    cluster.named("Deployment", "ledger")["status"] = {"replicas": count, "updatedReplicas": 2}
    cluster.named("DaemonSet", "agent")["status"] = {"currentNumberScheduled": count, "updatedNumberScheduled": 2}
    assert added(load(cluster)) == {}


@pytest.mark.parametrize(
    ("name", "labelled", "has_owner", "is_per_node"),
    [("crash-HOST", False, True, True), ("crash-4f2a", True, True, True), ("osd-0", False, True, False),
     ("crash-HOST", False, False, False)],
)  # fmt: skip
def test_an_operators_deployment_for_one_host_belongs_to_that_node(load, name, labelled, has_owner, is_per_node):
    cluster = Teams()
    host = {"kubernetes.io/hostname": cluster.nodes[0]}
    name, owner = name.replace("HOST", cluster.nodes[0]), stored("Cluster", "ceph", {})
    helper = workload("Deployment", name, 1, owner if has_owner else None, nodeSelector=host)
    helper["spec"]["template"]["metadata"]["labels"] |= host if labelled else {}
    cluster.running(helper)
    assert load(cluster).needs[f"Deployment shop/{name}"].is_per_node == is_per_node


def test_a_namespace_that_is_applied_again_leaves_a_rule_certain(load):
    cluster = Teams().deployment("ledger", 2).admit("ledger", SELECTED)
    namespace = cluster_wide("Namespace", "shop", "v1")
    cluster.add(namespace | {"spec": {"finalizers": ["kubernetes"]}})
    assert gaps(load(cluster, namespace)) == []


def test_no_policy_makes_the_toleration_of_a_resource_uncertain(load):
    cluster = Teams()
    cluster.running(with_gpu("rank"))
    cluster.admit("rank", {"spec": {"tolerations": [GPU]}})
    assert gaps(load(cluster, cluster_wide("ClusterPolicy", "teams", "kyverno.io/v1"))) == []
