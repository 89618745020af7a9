"""The first answer is read from the cluster, and each fix fits its cause."""

import json
import re

import pytest

from autoscaling.cosim.loading.pools.objects import node_class, node_pool
from stowplan_autoscaling.cosim.results.findings.edits import set_argument
from stowplan_autoscaling.questions.plan.short_runs import ShortRuns
from stowplan_operator.cli.example import example_directory
from stowplan_operator.planning import Inputs, plan
from support import priced_clusters
from support.broken_dumps import MORNING, condition, dumped, event, node, pending, workload
from support.commands import invoke
from support.priced_clusters import EKS, grouped

pytestmark = pytest.mark.slow

READY = {"phase": "Running", "conditions": [condition("Ready", "True")]}


def asked(folder, items, *options):
    (path := folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    result = invoke("plan", "--no-replay", "--snapshot", path, "--no-report", "--results", folder / "out", *options)
    return " ".join(result.stdout.split())


def stored(folder):
    return json.loads((folder / "out/comparison.json").read_text())


def test_a_healthy_cluster_with_repeated_warnings_needs_no_run_and_has_no_numbered_finding(tmp_path, monkeypatch):
    monkeypatch.setattr(ShortRuns, "unedited", lambda *_: pytest.fail("it ran"))
    *owners, pod = workload(READY, pods=2)
    warnings = [
        event(pod, reason, "again", count=9000, firstTimestamp=MORNING) for reason in ("Unhealthy", "DNSConfigForming")
    ]
    text = asked(tmp_path, [node(), *owners, pod, *warnings])
    assert text.startswith("Nothing is broken.")
    assert " 1. " not in text


def test_a_failed_scale_up_is_not_blamed_on_a_label_of_its_empty_group(tmp_path):
    *owners, pod = workload(pending("no node matches"), node_name="", nodeSelector={"accelerator": "l4"})
    assert "because no node has the label" in asked(tmp_path, [node(), *owners, pod])
    text = asked(tmp_path, [node(), *owners, pod, event(pod, "FailedScaleUp", "quota exceeded")])
    assert text.startswith("Deployment shop/api is down, because the scale-up of a node group for its pod failed.")
    assert '"quota exceeded"' in text


def test_pods_that_have_waited_only_minutes_have_their_real_wait(tmp_path):
    *owners, pod = workload(pending("no node matches"), node_name="", nodeSelector={"disk": "ssd"})
    pod["metadata"]["creationTimestamp"] = "2026-03-02T11:55:00Z"
    text = asked(tmp_path, [node(), *owners, pod])
    assert text.startswith("Deployment shop/api is down, because")
    assert "has had no ready pod for 5 min" in text


@pytest.mark.parametrize(("is_registering", "nodes"), [("True", 2), ("False", 1)])
def test_a_node_claim_is_no_node_while_the_registrations_of_its_pool_fail(tmp_path, is_registering, nodes):
    pool, its_class = node_pool(name="general"), node_class()
    for value in (pool, its_class):
        value["metadata"] |= {"uid": value["kind"], "creationTimestamp": MORNING}
    pool["status"] = {"conditions": [condition("NodeRegistrationHealthy", is_registering)]}
    labels = {"karpenter.sh/nodepool": "general", "node.kubernetes.io/instance-type": "m5.xlarge"}
    size = node()["status"]["capacity"]
    spec = {"requirements": [], "nodeClassRef": pool["spec"]["template"]["spec"]["nodeClassRef"]}
    status = {"capacity": size, "allocatable": size}
    claim = dumped("NodeClaim", "general-abcde", "karpenter.sh/v1", "", labels=labels, spec=spec, status=status)
    asked(tmp_path, [node(), pool, its_class, claim, *workload(READY)])
    assert len(stored(tmp_path)["nodes"]) == nodes


def test_no_node_is_spare_for_the_room_on_one_that_is_being_deleted(tmp_path):
    cluster = grouped([("work", 2, 0, 3)]).deployment("web", 2, "100m")
    deleted = cluster.of("Node")[1]["metadata"]
    deleted["deletionTimestamp"] = deleted.get("creationTimestamp") or MORNING
    priced_clusters.plan(tmp_path, cluster, "--no-replay")
    assert sorted(surveyed["state"] for surveyed in stored(tmp_path)["nodes"]) == ["leaving", "needed"]


def test_many_budgets_that_allow_an_eviction_keep_no_node(tmp_path):
    cluster = grouped([("work", 50, 0, 60)])
    for number in range(160):
        cluster.deployment(f"web-{number}", 2, "10m").budget(f"web-{number}", maxUnavailable=1)
    priced_clusters.plan(tmp_path, cluster, "--no-replay")
    nodes = stored(tmp_path)["nodes"]
    assert any(surveyed["state"] == "spare" for surveyed in nodes)
    assert "pdb" not in {blocker["cause"] for surveyed in nodes for blocker in surveyed["blockers"]}


def test_the_fix_of_a_full_group_leaves_the_other_full_group_alone(tmp_path):
    cluster = grouped([("one", 1, 1, 1), ("two", 1, 1, 1)])
    for number, group in enumerate(("one", "two")):
        cluster.deployment(group, 1, "3", nodeSelector={EKS: group})
        cluster.of("Pod")[-1]["spec"]["nodeName"] = cluster.of("Node")[number]["metadata"]["name"]
        cluster.of("Deployment")[-1]["spec"]["replicas"] = 2
    priced_clusters.plan(tmp_path, cluster, "--no-replay")
    findings = stored(tmp_path)["candidates"][0]["findings"]
    edited = {found["objects"][0]: [edit["object"] for edit in found["edits"]] for found in findings if found["edits"]}
    assert [len(edited[f"Deployment shop/{group}"]) for group in ("one", "two")] == [1, 1]


def test_the_fix_for_the_example_s_kept_nodes_includes_the_timers(tmp_path):
    inputs = Inputs(snapshot=str(example_directory() / "generated.stowplan"))
    findings = plan(inputs, str(tmp_path), replays=False).candidates[0].findings
    (kept,) = (found for found in findings if found.cause == "when-empty")
    assert kept.trial == "fixed"
    timers = {f"nodepool/{pool}:consolidateAfter=1m" for pool in ("default", "batch")}
    assert timers < set(map(set_argument, kept.edits))


def test_the_parts_of_one_workload_s_cost_add_up_and_its_next_step_keeps_the_selection(tmp_path):
    options = "--example --no-replay --no-report --only bookshop/storefront".split()
    answer = " ".join(invoke("plan", *options, "--results", tmp_path).stdout.split())
    titles = "storefront is", "Used by pods", "but idle"
    share, used, idle = (int(re.search(rf"{title} (\d+)", answer)[1]) for title in titles)
    assert used + idle == share
    assert "stowplan tune --quick --example --only bookshop/storefront" in answer


def test_what_only_a_run_without_history_shows_is_a_prediction(tmp_path):
    cluster = grouped([("work", 2, 0, 3)]).deployment("web", 1, "1").deployment("api", 1, "1")
    for pod, host in zip(cluster.of("Pod")[-2:], cluster.of("Node"), strict=True):
        pod["spec"]["nodeName"] = host["metadata"]["name"]
    assert "over the next 60 min, pods would request" in priced_clusters.plan(tmp_path, cluster)
    titles = {found["code"]: found["title"] for found in stored(tmp_path)["candidates"][0]["findings"]}
    assert titles["single-replica-moved"].startswith("The node autoscaler would evict the only replica")


def test_a_node_that_is_only_too_large_is_not_called_unneeded(tmp_path):
    pool, its_class = node_pool(name="general", disruption={"consolidationPolicy": "WhenEmpty"}), node_class()
    for value in (pool, its_class):
        value["metadata"] |= {"uid": value["kind"], "creationTimestamp": MORNING}
    labels = {"karpenter.sh/nodepool": "general", "node.kubernetes.io/instance-type": "m5.xlarge"}
    text = asked(tmp_path, [node(labels=labels), pool, its_class, *workload(READY)])
    assert "One node could be of a cheaper type" in text
