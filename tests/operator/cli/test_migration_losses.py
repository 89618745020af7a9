"""What a move to Karpenter loses: the memory of a main container, and the groups without nodes."""

import json
from copy import deepcopy
from pathlib import Path

import pytest
import yaml

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.queries.migration import KEPT_GROUP, without_memory_request
from stowplan_autoscaling.questions.fitting.migration.candidate import migrated
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.judge.checks.migration import _lost_protection
from support.commands import invoke
from support.eks_dump import stored, template, workload
from support.faults import labelled
from support.migrations import migrate, node_group, without_requests

OPTIONS = ("--migrate", "karpenter", "--snapshot", "cluster.json", "--no-prometheus", "-j1", "--no-report")
SIZED = {"resources": {"requests": {"memory": "50Mi"}}}


@pytest.fixture(autouse=True)
def no_cluster_and_no_drills_in_plan(monkeypatch, tmp_path):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "no-kubeconfig"))
    monkeypatch.setattr("stowplan_operator.planning.migration.worse_losses", lambda *_, **__: [])
    monkeypatch.chdir(tmp_path)


def answer(cluster, *command):
    cluster.write(Path())
    return " ".join(invoke(*(command or ("plan", "--seeds", "1")), *OPTIONS).stdout.split())


@pytest.mark.parametrize(
    ("containers", "default", "pod", "is_unsized"),
    [
        ({"app": {}, "reloader": SIZED}, "", {}, True),
        ({"app": SIZED, "reloader": {}}, "", {}, False),
        ({"reloader": SIZED, "app": {}}, "app", {}, True),
        ({"reloader": {}, "app": SIZED}, "app", {}, False),
        ({"istio-proxy": SIZED, "app": {}}, "", {}, True),
        ({"app": {}, "reloader": {}}, "", SIZED, False),
    ],
)
def test_only_the_main_container_or_the_pod_sizes_a_workload(containers, default, pod, is_unsized):
    web = workload("Deployment", "web", 3, **pod)
    own = web["spec"]["template"]
    own["spec"]["containers"] = [{"name": name, "image": "app:1", **fields} for name, fields in containers.items()]
    own["metadata"]["annotations"] = {"kubectl.kubernetes.io/default-container": default}
    cluster = node_group("aws")
    cluster.running(web)
    objects = load_simulation(cluster.write(Path())).objects
    assert [found.name for found in without_memory_request(objects, objects)] == ["web"] * is_unsized


def test_daemon_sets_and_kube_system_need_no_memory_request():
    cluster = node_group("aws").deployment("dns", 2)
    for value in cluster.items[len(cluster.nodes) :]:
        value["metadata"]["namespace"] = "kube-system"
    cluster.deployment("web", 2).daemons("agent")
    objects = load_simulation(without_requests(cluster).write(Path())).objects
    assert [found.name for found in without_memory_request(objects, objects)] == ["web"]


def test_the_annotation_goes_on_the_running_pods_of_a_job_and_on_a_bare_pod():
    kept = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}
    cluster = node_group("aws").deployment("web", 2).bare_pod("notebook")
    cluster.bare_pod(
        "train-1", cluster.add(stored("Job", "train", {"template": template("train", restartPolicy="Never")}))
    )
    for pod in cluster.of("Pod"):
        pod["metadata"]["annotations"] = kept
    loaded = load_simulation(cluster.write(Path()))
    (lost,) = _lost_protection(loaded, loaded)
    template_part, pods_part = lost.fix.split(", and ")
    assert template_part.endswith("to the pod template of Deployment shop/web")
    assert pods_part == "with `kubectl annotate` to the running pods of Pod shop/notebook, Job shop/train"


def with_groups(*names):
    """The group Web_1 has the nodes, and may grow to 16 cores."""
    cluster = node_group("aws").deployment("web", 3)
    groups = [{"name": name, "health": {"minSize": 0, "maxSize": 4}} for name in ("Web_1", *names)]
    metadata = {"name": "cluster-autoscaler-status", "namespace": "kube-system"}
    data = {"status": json.dumps({"nodeGroups": groups})}
    cluster.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
    return cluster


def with_cron_job(cluster, cpu):
    job = {"spec": {"template": template("train", cpu, restartPolicy="Never")}}
    cluster.add(stored("CronJob", "train", {"schedule": "0 2 1 7 *", "jobTemplate": job}))
    return cluster


def own_pool(cluster):
    pool, node_class, _ = migrate(Path(), cluster)
    Path("pool.yaml").write_text(yaml.safe_dump_all([pool, node_class]))
    return "plan", "--seeds", "1", "-f", "pool.yaml"


@pytest.mark.parametrize(("cpu", "fits"), [("24", False), ("12", True)])
@pytest.mark.slow
def test_a_pool_takes_no_workload_whose_node_is_above_its_limits(cpu, fits):
    text = answer(with_cron_job(with_groups("large"), cpu))
    assert text.startswith("Not evaluated: no NodePool takes CronJob shop/train") != fits
    assert text.startswith("Caution") == fits
    assert text.count("empty group large") == 1


@pytest.mark.parametrize("command", [(), ("drill", "node")])
@pytest.mark.slow
def test_an_empty_group_is_a_caution_although_no_known_workload_needs_it(command):
    text, _, step = answer(with_groups("ci"), *command).partition("Next:")
    assert text.startswith("Caution: no NodePool would replace the empty group ci.")
    assert text.count("group ci") == 1
    assert "Steps of a move" in step
    assert "If anything uses ci, first add a NodePool for it to a copy of data/nodepools.yaml" in step


@pytest.mark.slow
def test_a_move_without_an_empty_group_is_no_caution():
    text = answer(with_groups())
    assert text.startswith("No harm found")
    assert "add a NodePool" not in text


@pytest.mark.slow
def test_the_users_own_pools_end_the_caution():
    cluster = with_groups("ci")
    text = answer(cluster, *own_pool(cluster))
    assert text.startswith("No harm found")
    assert "Your NodePools are assumed to replace the empty group ci" in text
    assert "add a NodePool" not in text


@pytest.mark.slow
def test_the_users_own_pools_must_take_the_known_workloads():
    cluster = with_cron_job(with_groups("large"), "24")
    text = answer(cluster, *own_pool(cluster))
    assert text.startswith("Not evaluated: no NodePool takes CronJob shop/train")
    assert "Next: add a NodePool for it to your files" in text
    assert "assumed to replace" not in text


def with_database(most=1):
    """The last node is the group db, whose pod selects it. Return the cluster, and a NodePool for the other group."""
    pool, node_class, _ = migrate(Path(), node_group("aws").deployment("web", 3))
    cluster = labelled(node_group("aws", nodes=4), {"eks.amazonaws.com/nodegroup": "db", "team": "db"}, slice(3, 4))
    cluster.stateful_set("web", [0, 1, 2]).stateful_set("db", [3], nodeSelector={"team": "db"})
    groups = [{"name": name, "health": {"minSize": 1, "maxSize": size}} for name, size in (("Web_1", 4), ("db", most))]
    metadata = {"name": "cluster-autoscaler-status", "namespace": "kube-system"}
    data = {"status": json.dumps({"nodeGroups": groups})}
    cluster.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
    return cluster, pool, node_class


@pytest.mark.parametrize(
    ("most", "template", "kept", "has_gap"),
    [
        pytest.param(1, {}, {"db"}, False, id="a fixed group"),
        pytest.param(3, {}, {"db"}, True, id="an autoscaled group"),
        pytest.param(1, {"taints": [{"key": "x", "effect": "NoSchedule"}]}, {"db", "web-1"}, True, id="all groups"),
        pytest.param(1, {"requirements": [{"key": "team", "operator": "Exists"}]}, set(), False, id="an open label"),
    ],
)
def test_a_group_stays_if_the_users_pools_accept_none_of_its_pods(most, template, kept, has_gap):
    cluster, pool, node_class = with_database(most)
    pool["spec"]["template"] = {"spec": pool["spec"]["template"]["spec"] | template}
    # Neither limits nor kubelet settings decide this.
    pool["spec"]["limits"], node_class["spec"]["kubelet"] = {"cpu": 1}, {"maxPods": 20}
    out = Output()
    after, _ = migrated(cluster.items, load_simulation(cluster.write(Path())), [pool, node_class], out)
    assert {value["metadata"].get("annotations", {}).get(KEPT_GROUP) for value in after} - {None} == kept
    assert ("group-not-migrated" in str(out.recording)) == has_gap


@pytest.mark.slow
def test_a_group_that_stays_is_a_caution_and_is_not_to_be_drained():
    cluster, *own = with_database()
    Path("pool.yaml").write_text(yaml.safe_dump_all(own))
    text, _, step = answer(cluster, "plan", "--seeds", "1", "-f", "pool.yaml").partition("Next:")
    assert text.startswith("Caution: node group db would stay at its present size.")
    assert "Keep node group db, and do not drain it" in step


@pytest.mark.parametrize(("selector", "kept"), [({"team": "db"}, {"db"}), ({}, set())], ids=["its own", "everywhere"])
def test_a_group_that_runs_only_a_daemon_set_stays_if_no_pool_accepts_that(selector, kept):
    pool, node_class, _ = migrate(Path(), node_group("aws").deployment("web", 3))
    cluster = labelled(node_group("aws", nodes=4), {"eks.amazonaws.com/nodegroup": "db", "team": "db"}, slice(3, 4))
    cluster.stateful_set("web", [0, 1, 2])
    for name, own, nodes in (("network", {}, cluster.nodes), ("edge", selector, cluster.nodes[3 if selector else 0 :])):
        daemon_set = cluster.add(workload("DaemonSet", name, 0, nodeSelector=own))
        for node in nodes:
            cluster.pod(f"{name}-{node}", daemon_set["spec"]["template"], daemon_set, node)
    after, _ = migrated(cluster.items, load_simulation(cluster.write(Path())), [pool, node_class], Output())
    assert {value["metadata"].get("annotations", {}).get(KEPT_GROUP) for value in after} - {None} == kept


@pytest.mark.parametrize(
    ("most", "taints", "named"), [(3, [], "db"), (1, [{"key": "x", "effect": "NoSchedule"}], "db, web-1")]
)
def test_the_step_for_a_group_that_is_not_migrated_names_it(most, taints, named):
    cluster, pool, node_class = with_database(most)
    pool["spec"]["template"]["spec"]["taints"] = taints
    out = Output()
    migrated(cluster.items, load_simulation(cluster.write(Path())), [pool, node_class], out)
    assert f"that replaces node group {named}," in str(out.recording).replace(" and web", ", web")
    assert ("take a new snapshot" in str(out.recording)) == (not taints)


@pytest.mark.slow
def test_the_step_names_the_group_of_a_workload_that_no_pool_takes():
    cluster, *own = with_database()
    cluster.stateful_set("operator", [3])
    Path("pool.yaml").write_text(yaml.safe_dump_all(own))
    text, _, step = answer(cluster, "plan", "--seeds", "1", "-f", "pool.yaml").partition("Next:")
    assert text.startswith("Harm: StatefulSet shop/db")
    assert "Add a NodePool that replaces node group db, with its labels" in step


@pytest.mark.parametrize(
    ("annotations", "policy"),
    [
        ({"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}, "WhenEmpty"),
        ({"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"}, "WhenEmptyOrUnderutilized"),
        ({"karpenter.sh/do-not-disrupt": "true"}, "WhenEmptyOrUnderutilized"),
    ],
)
def test_a_group_with_pods_without_an_owner_is_not_consolidated(annotations, policy):
    cluster = node_group("aws").bare_pod("build")
    cluster.of("Pod")[0]["metadata"]["annotations"] = annotations
    assert migrate(Path(), cluster)[0]["spec"]["disruption"]["consolidationPolicy"] == policy


def kept_groups(cluster, proposed):
    after, _ = migrated(cluster.items, load_simulation(cluster.write(Path())), proposed, Output())
    return {value["metadata"].get("annotations", {}).get(KEPT_GROUP) for value in after} - {None}


def test_a_group_moves_if_a_pool_of_the_cluster_accepts_its_pods():
    cluster, pool, node_class = with_database()
    cluster.items += [node_class, deepcopy(pool)]
    pool["metadata"]["name"], pool["spec"]["template"]["metadata"]["labels"] = "db", {"team": "db"}
    pool["spec"]["template"]["spec"]["taints"] = [{"key": "db", "effect": "NoSchedule"}]
    assert kept_groups(cluster, [pool]) == {"db"}


@pytest.mark.parametrize(("key", "value", "kept"), [("cpu", "8", set()), ("category", "g", {"db"})])
def test_a_group_moves_if_its_pods_select_a_type_that_a_pool_allows(key, value, kept):
    cluster, *own = with_database()
    changed = workload("StatefulSet", "db", 1, nodeSelector={f"karpenter.k8s.aws/instance-{key}": value})
    assert kept_groups(cluster, [*own, changed]) == kept
