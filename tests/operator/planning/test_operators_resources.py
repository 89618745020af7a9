"""An edit of an operator's own resource is carried over to the pods that have its old values."""

import json

import pytest

from stowplan_autoscaling.cosim.loading.dumps.stand_ins import groups_in, with_stand_in
from stowplan_autoscaling.cosim.loading.owners import pod_spec_in, put, selects
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.diff.manifests import Diff
from stowplan_operator.handlers.simulations.runner.summary import summary_of
from stowplan_operator.planning import plan, prepared
from stowplan_operator.planning.question import Answer
from support.commands import invoke
from support.operators import HOST, OperatedCluster, container, edited, resource, size
from support.prometheus import serving
from support.pull_requests import CONFIG, HPA, workload
from support.recorded_cluster import Life

SMALL, LARGE = size("2Gi"), size("3Gi")
ORDERS = resource("Cluster", "orders", instances=3, resources=SMALL, minSyncReplicas=1)
MEMBERS = ["orders-2", "orders-5", "orders-6"]
POOL = resource("KafkaNodePool", "broker", "kafka.strimzi.io", replicas=3, resources=SMALL)
APART = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
    {"topologyKey": HOST, "labelSelector": {"matchLabels": {"cluster": "orders"}}}
]}}  # fmt: skip


def postgres(**spec):
    return OperatedCluster().group(MEMBERS, ORDERS, SMALL, {"cluster": "orders"}, **spec)


def kafka(*pools):
    cluster = OperatedCluster()
    for pool in pools:
        pod_set = resource("StrimziPodSet", f"events-{pool}", "core.strimzi.io")
        cluster.group([f"events-{pool}-{number}" for number in range(3)], pod_set, SMALL)
    return cluster


def inferred(cluster, old, new, *others):
    """Return the replicas and the memory request of each changed workload, or the remedy for an unknown edit."""
    entries = Diff({"": [old, *others]}, {"": [new, *others]}, cluster.objects).entries
    if unknown := [entry.change.remedy for entry in entries if entry.change.bearing == "unknown"]:
        return unknown[0]
    return {
        entry.change.name: (
            entry.pair.new["spec"]["replicas"],
            pod_spec_in(entry.pair.new)["containers"][0]["resources"]["requests"]["memory"],
        )
        for entry in entries
        if entry.origin
    }


@pytest.mark.parametrize(
    ("edit", "expected"),
    [
        ({"resources": LARGE}, {"orders": (3, "3Gi")}),
        ({"instances": 5}, {"orders": (5, "2Gi")}),
        ({"resources": size("2Gi") | {"limits": {}}}, {"orders": (3, "2Gi")}),
    ],
)
def test_a_group_gets_a_larger_block_or_count(edit, expected):
    assert inferred(postgres(), ORDERS, edited(ORDERS, **edit)) == expected


@pytest.mark.parametrize(
    ("edit", "reason"),
    [
        ({"instances": 2}, "quorum"),
        ({"resources": size("1Gi")}, "quorum"),
        ({"resources": size("3Gi", cpu="500m")}, "quorum"),
        ({"resources__limits__cpu": "2"}, "quorum"),
        ({"instances": 4, "resources": LARGE}, "both adds and resizes"),
        ({"instances": 4, "autoscaling": {"enabled": True}}, "autoscaler"),
        ({"resources__requests__memory": "${MEMORY}"}, "cannot be matched"),
        ({"resources__requests__memory": "3Gi"}, "above its limit"),
        ({"instances": "many"}, "by hand"),
        ({"minSyncReplicas": 2}, "by hand"),
    ],
)
def test_other_edits_of_a_group_are_left_to_a_reviewer(edit, reason):
    remedy = inferred(postgres(), ORDERS, edited(ORDERS, **edit))
    assert remedy.startswith("review that edit by hand")
    assert reason in remedy


def carried_over(cluster, old, new):
    return [entry.change.name for entry in Diff({"": [old]}, {"": [new]}, cluster.objects).entries if entry.origin]


@pytest.mark.parametrize(
    ("edit", "expected"),
    [
        ({"resources": LARGE, "affinity": {"nodeSelector": {"pool": "large"}}}, []),
        ({"resources": LARGE, "tolerations": [{"key": "large", "operator": "Exists"}]}, []),
        ({"instances": 4, "podAntiAffinityType": "preferred"}, []),
        ({"resources": LARGE, "instances": 1}, []),
        ({"resources": LARGE, "instances": 4}, ["orders"]),
        ({"resources": LARGE, "minSyncReplicas": 0, "podMonitorSelector": {"team": "a"}}, ["orders"]),
    ],
)
def test_half_an_edit_is_not_run_if_the_other_half_may_make_room_for_it(edit, expected):
    assert carried_over(postgres(), ORDERS, edited(ORDERS, **edit)) == expected


def test_fewer_shards_may_make_room_for_larger_ones():
    old, cluster = resource("Prometheus", "main", replicas=3, shards=2, resources=SMALL), OperatedCluster()
    for shard in "01":
        cluster.stateful_set(f"main-{shard}", 3, old, SMALL, {"shard": shard})
    assert carried_over(cluster, old, edited(old, shards=1, resources=LARGE)) == []
    assert carried_over(cluster, old, edited(old, replicas=2, resources=LARGE)) == ["main-0", "main-1"]


@pytest.mark.parametrize(
    "key", ["version", "retention", "retentionPolicy", "retentionPeriod", "max_replication_slots", "config__time_slots"]
)
def test_a_version_a_retention_and_the_slots_of_a_program_need_no_run(key):
    old = edited(ORDERS, **{"config": {}, key: "10"})
    assert inferred(postgres(), old, edited(old, **{key: "30"})) == {}


def test_a_count_at_the_top_yields_only_to_an_equal_one():
    def scaled(allocators):
        old = resource("Collector", "otel", replicas=3, allocator={"replicas": allocators})
        cluster = OperatedCluster().stateful_set("otel-a", 3, old, SMALL).stateful_set("otel-b", allocators, old, SMALL)
        return inferred(cluster, old, edited(old, replicas=4))

    assert scaled(allocators=1) == {"otel-a": (4, "2Gi")}
    assert "cannot be matched" in scaled(allocators=3)


def test_no_members_at_all_are_left_to_a_reviewer():
    old = resource("Elasticsearch", "logs", count=3, resources=SMALL)
    cluster = OperatedCluster().stateful_set("logs-data", 3, old, SMALL)
    assert inferred(cluster, old, edited(old, count=2)) == {"logs-data": (2, "2Gi")}
    assert "quorum" in inferred(cluster, old, edited(old, count=0))


def test_the_path_of_a_count_may_name_a_container():
    old, cluster = (
        resource("RedisFailover", "cache", redis={"replicas": 3}, sentinel={"replicas": 3}),
        OperatedCluster(),
    )
    for name, program in (("rfr-cache", "redis"), ("rfs-cache", "sentinel")):
        cluster.stateful_set(name, 3, old, SMALL, pod={"containers": [container(program, SMALL)]})
    assert inferred(cluster, old, edited(old, redis__replicas=4)) == {"rfr-cache": (4, "2Gi")}


def test_a_block_of_limits_alone_also_sets_the_requests():
    old = edited(ORDERS, resources={"limits": {"memory": "2Gi"}})
    cluster = OperatedCluster().group(MEMBERS, old, {"limits": {"memory": "2Gi"}, "requests": {"memory": "2Gi"}})
    assert inferred(cluster, old, edited(old, resources__limits__memory="3Gi")) == {"orders": (3, "3Gi")}


@pytest.mark.parametrize(
    ("spec", "edit"),
    [
        ({"brokers": 3, "replicas": 3}, {"replicas": 5}),
        ({"brokers": 3, "replicas": 1}, {"replicas": 3}),
        ({"instances": 3, "replicas": 3}, {"replicas": 5}),
        ({"instances": 3, "shards": 1}, {"shards": 2}),
        ({"instances": 3, "size": 3}, {"size": 5}),
        ({"instances": 3, "replicationFactor": 3}, {"replicationFactor": 5}),
        ({"instances": 3, "config": {"default.replicas": 3}}, {"config__default.replicas": 5}),
        ({"instances": 3, "topics": {"replicas": 3}}, {"topics__replicas": 5}),
        ({"instances": 4}, {"instances": 5}),
    ],
)
def test_a_number_that_only_equals_the_pods_is_not_taken_for_them(spec, edit):
    old = resource("Cluster", "orders", resources=SMALL, **spec)
    assert "by hand" in inferred(postgres(), old, edited(old, **edit))


@pytest.mark.parametrize("key", ["replicas", "numberOfInstances", "members", "size", "clusterSize", "servers"])
def test_a_count_has_many_names(key):
    old = resource("Cluster", "orders", topology={key: 3, "resources": SMALL})
    assert inferred(postgres(), old, edited(old, **{f"topology__{key}": 4})) == {"orders": (4, "2Gi")}


def test_pods_that_differ_are_no_group():
    cluster = OperatedCluster().group(MEMBERS[:2], ORDERS, SMALL).group(MEMBERS[2:], ORDERS, LARGE)
    assert "by hand" in inferred(cluster, ORDERS, edited(ORDERS, resources=size("4Gi")))


def test_pods_that_end_are_a_group_only_under_a_count():
    cluster, task = postgres(restartPolicy="Never"), resource("Cluster", "orders", resources=SMALL)
    assert inferred(cluster, ORDERS, edited(ORDERS, resources=LARGE)) == {"orders": (3, "3Gi")}
    assert "by hand" in inferred(cluster, task, edited(task, resources=LARGE))


def test_pinned_or_autoscaled_pods_get_no_count():
    more = edited(ORDERS, instances=4)
    assert "hosts" in inferred(postgres(nodeSelector={HOST: "node-0"}), ORDERS, more)
    cluster = postgres()
    target = {"kind": "Cluster", "name": "orders"}
    cluster.objects.append(put(put(HPA, ("spec", "scaleTargetRef"), target), ("metadata", "namespace"), "shop"))
    assert "autoscaler" in inferred(cluster, ORDERS, more)


@pytest.mark.parametrize(("operator", "is_pinned"), [("In", True), ("NotIn", False)])
def test_pods_that_only_avoid_a_host_are_not_pinned(operator, is_pinned):
    terms = [{"matchExpressions": [{"key": HOST, "operator": operator, "values": ["node-9"]}]}]
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}
    found = inferred(postgres(affinity=affinity), ORDERS, edited(ORDERS, instances=4))
    assert "hosts" in found if is_pinned else found == {"orders": (4, "2Gi")}


@pytest.mark.parametrize(("key", "moves"), [("sessionAffinity", False), ("podAntiAffinityType", True)])
def test_the_affinity_of_sessions_moves_no_pod(key, moves):
    new = edited(ORDERS, resources=LARGE, **{key: "other"})
    entries = Diff({"": [ORDERS]}, {"": [new]}, postgres().objects).entries
    assert any(entry.origin for entry in entries) != moves


def test_a_resource_is_found_without_the_objects_between_it_and_its_pods():
    larger, other = edited(POOL, resources=LARGE), put(POOL, ("metadata", "name"), "broker-large")
    assert inferred(kafka("broker", "controller"), POOL, larger) == {"events-broker": (3, "3Gi")}
    assert inferred(kafka("broker", "broker-large"), POOL, larger, other) == {"events-broker": (3, "3Gi")}
    assert "by hand" in inferred(kafka("broker", "broker-large"), POOL, larger)
    foreign = POOL | {"apiVersion": "example.org/v1"}
    assert "by hand" in inferred(kafka("broker"), foreign, edited(foreign, resources=LARGE))


def test_a_topic_is_not_the_brokers_of_its_name():
    topic = resource("KafkaTopic", "broker", "kafka.strimzi.io", partitions=12, replicas=3)
    assert "by hand" in inferred(kafka("broker"), topic, edited(topic, replicas=4), POOL)


def test_an_unmanaged_stateful_set_belongs_to_its_namesake():
    cluster = OperatedCluster().stateful_set("orders", 3, None, SMALL)
    assert inferred(cluster, ORDERS, edited(ORDERS, instances=2, resources=LARGE)) == {"orders": (2, "3Gi")}


@pytest.mark.parametrize("key", ["name", "groupName", "component"])
def test_names_decide_between_equal_blocks(key):
    def search(*names):
        return resource("Search", "logs", sets=[{key: name, "count": 3, "resources": SMALL} for name in names])

    old = search("data", "data-hot")
    cluster = OperatedCluster().stateful_set("logs-data", 3, old, SMALL).stateful_set("logs-data-hot", 3, old, SMALL)
    assert inferred(cluster, old, edited(old, sets__0__resources=LARGE)) == {"logs-data": (3, "3Gi")}
    assert inferred(cluster, old, edited(old, sets__1__count=4)) == {"logs-data-hot": (4, "2Gi")}
    tied = search("a", "b")
    assert "cannot be matched" in inferred(cluster, tied, edited(tied, sets__0__resources=LARGE))


def test_numbers_tell_names_apart():
    old = resource("Tenant", "store", pools=[{"name": f"pool-{n}", "servers": 3, "resources": SMALL} for n in "01"])
    cluster = OperatedCluster().stateful_set("store-pool-0", 3, old, SMALL).stateful_set("store-pool-1", 3, old, SMALL)
    assert inferred(cluster, old, edited(old, pools__1__resources=LARGE)) == {"store-pool-1": (3, "3Gi")}


def test_a_block_may_be_completed_by_defaults():
    old = edited(ORDERS, resources={"requests": {"memory": "1Gi"}})
    cluster = OperatedCluster().stateful_set("db", 3, old, put(SMALL, ("requests", "memory"), "1Gi"))
    assert inferred(cluster, old, edited(old, resources__requests__memory="2Gi")) == {"db": (3, "2Gi")}


def test_shards_multiply_the_replicas():
    old, cluster = resource("Prometheus", "main", replicas=3, shards=2, resources=SMALL), OperatedCluster()
    for shard in "01":
        cluster.stateful_set(f"main-{shard}", 3, old, SMALL, {"shard": shard})
    assert inferred(cluster, old, edited(old, shards=4)) == {"main-0-added": (6, "2Gi")}
    assert inferred(cluster, old, edited(old, replicas=4)) == {"main-0": (4, "2Gi"), "main-1": (4, "2Gi")}
    assert "two counts" in inferred(cluster, old, edited(old, replicas=2, shards=3))


def test_what_the_pods_own_grows_with_them():
    old = resource("LeaderWorkerSet", "model", replicas=2)
    cluster = OperatedCluster().stateful_set("model", 2, old, SMALL)
    for name in ("model-0", "model-1"):
        leader = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}}
        cluster.stateful_set(name, 3, leader, LARGE, ordinals={"start": 1})
    assert inferred(cluster, old, edited(old, replicas=3)) == {"model": (3, "2Gi"), "model-0-added": (3, "3Gi")}
    assert "owns further pods" in inferred(cluster, old, edited(old, replicas=1))


def test_pods_that_own_pods_get_no_count():
    cluster, leader = postgres(), {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": MEMBERS[0]}}
    cluster.member("helper", leader, {"containers": [container("helper", SMALL)]})
    assert "owns further pods" in inferred(cluster, ORDERS, edited(ORDERS, instances=4))


def test_task_slots_are_no_release():
    old = resource("FlinkDeployment", "clicks", flinkConfiguration={"taskmanager.numberOfTaskSlots": "4", "a": "b"})
    slots = {"flinkConfiguration__taskmanager.numberOfTaskSlots": "1"}
    cluster = OperatedCluster().stateful_set("clicks", 1, old, SMALL)
    assert "by hand" in inferred(cluster, old, edited(old, **slots))
    assert inferred(cluster, old, edited(old, flinkConfiguration__a="c")) == {}


@pytest.mark.parametrize(
    ("name", "image", "reference", "bearing"),
    [
        ("spare-autoscaler", "app", {}, "unknown"),
        ("autoscaler-dashboard", "app", {}, "none"),
        ("spare", "cluster-proportional-autoscaler:v1", {"args": ["--configmap=spare"]}, "unknown"),
        ("spare", "cluster-proportional-autoscaler:v1", {"command": ["/run", "--configmap", "spare"]}, "unknown"),
        ("spare", "kube-downscaler", {"envFrom": [{"configMapRef": {"name": "spare"}}]}, "unknown"),
        ("spare", "cluster-proportional-autoscaler:v1", {"args": ["--configmap=other", "--namespace=spare"]}, "none"),
        ("spare", "app", {"args": ["--configmap=spare"]}, "none"),
    ],
)
def test_the_settings_of_an_autoscaler_are_not_evaluated(name, image, reference, bearing):
    reader, old = workload(image=image), put(CONFIG, ("metadata", "name"), name)
    pod_spec_in(reader)["containers"][0] |= reference
    (entry,) = Diff({"": [reader, old]}, {"": [reader, old | {"data": {"a": "c"}}]}).entries
    assert entry.change.bearing == bearing


def with_roles(cluster, life=Life()):  # noqa: B008
    for number, name in enumerate(MEMBERS):
        labels = {"cluster": "orders", "role": "primary" if number == 1 else "replica"}
        spec = {"containers": [container("db", SMALL), container("proxy", size("1Gi", cpu="100m"))]}
        cluster.member(name, ORDERS, spec, labels, life._replace(node=cluster.nodes[number]), has_disk=True)
    for role in ("primary", "replica"):
        cluster.budget(role, {"cluster": "orders", "role": role})
    return cluster


def test_a_stand_in_takes_over_the_claims_and_keeps_the_budgets_of_the_roles():
    cluster = with_roles(OperatedCluster())
    (group,) = groups_in(cluster.objects)
    objects = {(value["kind"], value["metadata"]["name"]): value for value in with_stand_in(cluster.objects, group)}
    assert objects["Pod", "orders-3"]["spec"]["volumes"][0]["persistentVolumeClaim"] == {"claimName": "data-orders-3"}
    assert objects["PersistentVolumeClaim", "data-orders-3"]["spec"]["volumeName"] == "pv-orders-5"
    assert objects["PersistentVolume", "pv-orders-5"]["spec"]["claimRef"]["name"] == "data-orders-3"

    def budgets_of(restarted):
        labels = group.stand_in["spec"]["template"]["metadata"]["labels"]
        labels = labels | {"statefulset.kubernetes.io/pod-name": restarted}
        selectors = {role: objects["PodDisruptionBudget", role]["spec"]["selector"] for role in ("primary", "replica")}
        return [role for role, selector in selectors.items() if selects(selector, labels)]

    assert [budgets_of(f"orders-{number}") for number in (2, 3, 5)] == [["replica"], ["primary"], ["replica"]]


def test_only_a_change_of_the_group_gives_it_a_stand_in(tmp_path):
    def stateful_sets(old, new):
        with prepared(*postgres().question(tmp_path, old, new)) as written:
            return [len(loaded.of("StatefulSet")) for loaded in plan_of(written.source).loaded.values()]

    assert stateful_sets(ORDERS, edited(ORDERS, resources=LARGE)) == [1, 1]
    web = put(workload(replicas=1), ("metadata", "namespace"), "shop")
    assert stateful_sets(web, edited(web, replicas=2)) == [0, 0]


def ask(cluster, folder, old, new, *options, command="plan", code=0):
    inputs, results, proposal = cluster.question(folder, old, new)
    options = options if "--prometheus-url" in options else ("--no-prometheus", *options)
    arguments = "--snapshot", inputs.snapshot, "--results", results, "--seeds", "1", "-j1", *proposal.arguments
    return invoke(command, *arguments, *options, code=code)


def words(result):
    return " ".join(result.stdout.split())


@pytest.mark.slow
@pytest.mark.parametrize("form", [(), ("-o", "markdown"), ("--details",)])
def test_the_answer_speaks_of_the_resource(tmp_path, form):
    text = words(ask(kafka("broker"), tmp_path, POOL, edited(POOL, resources=LARGE), *form))
    assert "KafkaNodePool shop/broker requests 3 GiB more" in text
    assert "resources.requests.memory 2Gi" in text
    assert "taken to mean the pods events-broker-0, events-broker-1, events-broker-2" in text
    assert "restarts pods is not judged" in text
    assert "shop/events-broker" not in text
    assert "StatefulSet" not in text


@pytest.mark.slow
def test_a_member_without_a_node_is_harm(tmp_path):
    result = ask(postgres(affinity=APART), tmp_path, ORDERS, edited(ORDERS, instances=4), "--fail-on", "harm", code=3)
    assert words(result).startswith("Harm: Cluster shop/orders would lack a pod")
    assert "1 more pod like orders-2" in words(result)


@pytest.mark.slow
def test_a_drill_does_not_take_a_stand_in_for_the_operator(tmp_path):
    result = ask(postgres(), tmp_path, ORDERS, edited(ORDERS, resources=LARGE), "node", command="drill")
    assert words(result).startswith("Not evaluated")
    assert "a drill cannot tell what the operator would do" in words(result)
    assert "StatefulSet" not in words(result)


@pytest.mark.slow
def test_young_pods_with_a_sidecar_are_counted_once(tmp_path):
    cluster = with_roles(OperatedCluster(), Life(1800, 1810))
    for number in range(3):
        former = Life(deleted=1790, node=cluster.nodes[number])
        cluster.member(f"orders-{number + 7}", ORDERS, {"containers": [container("db", SMALL)]}, life=former)
    _, history = cluster.write(tmp_path)
    with serving(history, tmp_path / "prometheus") as url:
        options = "--prometheus-url", url, *cluster.window, "-o", "json", "--fail-on", "harm,not-evaluated"
        # A node has no room for a second pod of this size.
        result = ask(cluster, tmp_path, ORDERS, edited(ORDERS, resources=size("12Gi", cpu="3")), *options)
    (row,) = json.loads(result.stdout)["candidates"][1]["workloads"]
    assert [round(row[side]["memory"] / 2**30) for side in ("before", "after")] == [9, 39]


@pytest.mark.slow
@pytest.mark.parametrize(("most", "code", "headline"), [(4, 0, "140 USD a month (33%) more"), (3, 3, "Harm:")])
def test_the_cluster_autoscaler_adds_a_node_for_a_member(tmp_path, most, code, headline):
    cluster = OperatedCluster(labels={"eks.amazonaws.com/nodegroup": "general"})
    cluster.group(MEMBERS, ORDERS, SMALL, {"cluster": "orders"}, affinity=APART)
    autoscaler = container("app", size("64Mi", cpu="10m")) | {"image": "autoscaling/cluster-autoscaler:v1.34.0"}
    autoscaler["command"] = ["./cluster-autoscaler", f"--nodes=3:{most}:general"]
    cluster.workload("cluster-autoscaler", [Life()], 0.01, containers=[autoscaler])
    _, history = cluster.write(tmp_path)
    with serving(history, tmp_path / "prometheus") as url:
        options = "--prometheus-url", url, *cluster.window, "--quick", "--fail-on", "harm,not-evaluated"
        result = ask(cluster, tmp_path, ORDERS, edited(ORDERS, instances=4), *options, code=code)
    assert headline in words(result).partition("Change")[0]
    assert "StatefulSet" not in result.output


@pytest.mark.slow
def test_the_status_of_a_simulation_speaks_of_the_resource(tmp_path):
    report = plan(*kafka("broker").question(tmp_path, POOL, edited(POOL, resources=size("24Gi"))), seeds=1)
    status = summary_of(Answer(report=report, results=""), has_change=True)
    edit, meaning = status["candidates"][0]["changes"]
    assert edit.startswith("KafkaNodePool shop/broker: resources.requests.memory 2Gi → 24Gi")
    assert "events-broker-0" in meaning
    assert status["outcome"] == "Harm"
    assert "StatefulSet" not in json.dumps(status)


@pytest.mark.parametrize(("blocks", "is_matched"), [(("db", "agent"), True), (("db",), False)])
def test_a_name_decides_between_equal_containers_that_each_have_a_block(blocks, is_matched):
    old = resource("Mongo", "orders", containers=[{"name": name, "resources": SMALL} for name in blocks])
    both = {"containers": [container("db", SMALL), container("agent", SMALL)]}
    cluster = OperatedCluster().stateful_set("orders", 3, old, SMALL, pod=both)
    found = inferred(cluster, old, edited(old, containers__0__resources=LARGE))
    assert found == {"orders": (3, "3Gi")} if is_matched else "cannot be matched" in found
