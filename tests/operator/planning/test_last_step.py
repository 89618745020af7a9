"""What an answer or a refusal advises does work, and one move of a single replica blocks nothing."""

import json
import shlex

import pytest

from stowplan_autoscaling.cosim.results.report import Finding, FixEdit
from stowplan_autoscaling.questions.answer.joined_edits import joined_edits
from stowplan_operator.planning.proposal.overrides.job_groups import is_of_group
from stowplan_operator.planning.proposal.overrides.lookup import parse_target
from support.commands import invoke
from support.drill_clusters import Cluster
from support.eks_dump import stored
from support.priced_clusters import plan
from support.short_plans import coarsen_runs
from support.weeks import TwoWeeks, on_days

GATE = "--fail-on=harm,not-evaluated"


def test_the_last_command_mends_two_rollouts_that_need_different_quotas(tmp_path):
    cluster = Cluster(3).deployment("web", 3, cpu="100m").deployment("api", 1, cpu="1")
    cluster.add(stored("ResourceQuota", "all", {"hard": {"requests.cpu": "2600m"}}))
    text = plan(tmp_path, cluster, "-q", "--set=deploy/web:cpuLimit=1", "--set=deploy/web:cpu=500m", GATE, code=3)
    (_, command) = text.split("stowplan plan ")
    words = shlex.split(command)
    edits = [f"--set={words[place + 1]}" for place, word in enumerate(words) if word == "--set"]
    assert edits[-1].endswith("=3500m")
    assert plan(tmp_path, cluster, "-q", *edits, GATE).startswith("No harm found")


def test_a_finding_that_contradicts_an_earlier_one_is_left_out_whole():
    def finding(**values):
        return Finding(edits=tuple(FixEdit(object="a", key=key, value=value) for key, value in values.items()))

    edits, _ = joined_edits([finding(cpu="1", max="9"), finding(cpu="2", min="3"), finding(max="12", target="50")])
    assert edits == finding(cpu="1", max="12", target="50").edits


@pytest.mark.parametrize(("name", "matches"), [("jupyter-*", True), ("jup*", True), ("jupyter-a*", False)])
def test_a_wildcard_for_the_names_of_pods_finds_their_group(name, matches):
    wanted = parse_target(f"pod/hub/{name}")
    assert is_of_group({"workload": "Pod hub/jupyter"}, wanted.kind, wanted.namespace, wanted.name) == matches


@pytest.mark.parametrize("left_out", [{"Node"}, {"Node", "Pod"}])
def test_a_dump_without_its_nodes_is_refused_even_with_a_pool(tmp_path, left_out):
    cluster = Cluster(3).deployment("web", 3)
    cluster.items[:] = [value for value in cluster.items if value["kind"] not in left_out]
    pool = {"metadata": {"name": "main"}, "spec": {"template": {"spec": {"requirements": []}}}}
    cluster.add({"apiVersion": "karpenter.sh/v1", "kind": "NodePool", **pool})
    assert "has no nodes" in plan(tmp_path, cluster, "--quick", code=2)


def test_a_forbidden_kind_names_the_shipped_role_and_only_the_kinds_that_block(tmp_path):
    cluster, data = Cluster(3).deployment("web", 3), {"forbidden": "csinodes.storage.k8s.io,resourcequotas"}
    cluster.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "stowplan-snapshot"}, "data": data})
    text = plan(tmp_path, cluster, "-q", "--set=deploy/web:replicas=4", GATE, code=3)
    assert text.startswith("Not evaluated: the snapshot lacks resourcequotas,")
    assert "ClusterRole stowplan-ci-reader" in text


@pytest.mark.slow
def test_a_cut_to_one_replica_that_moves_once_is_a_caution(tmp_path):
    weeks = TwoWeeks(2).app("first", 0.1).app("second", 0.1)
    pods = (value for value in weeks.cluster.objects if value["kind"] == "Pod")
    for pod, node in zip(pods, (0, 0, 1, 1), strict=True):
        pod["spec"]["nodeName"] = f"node-{node}"
    for node in (value for value in weeks.cluster.objects if value["kind"] == "Node"):
        node["metadata"]["labels"]["eks.amazonaws.com/nodegroup"] = "main"
        node["status"]["allocatable"] = node["status"]["allocatable"] | {"cpu": "1500m"}
    groups = json.dumps({"nodeGroups": [{"name": "main", "health": {"minSize": 1, "maxSize": 4}}]})
    meta = {"name": "cluster-autoscaler-status", "namespace": "kube-system"}
    weeks.cluster.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": {"status": groups}})
    options = "--snapshot", weeks.write(tmp_path / "a.stowplan"), "--results", tmp_path / "out", "--no-report", "-j1"
    text = invoke("plan", "--seeds=1", "--history=1h", *options, "--set=deploy/shop/*:replicas=1", GATE).stdout
    assert text.startswith("Caution")
    assert "would be down" in text


@pytest.mark.slow
def test_a_neighbour_that_waits_longer_at_its_peak_for_an_unseen_pool_is_not_evaluated(tmp_path, monkeypatch):
    coarsen_runs(monkeypatch)
    weeks = TwoWeeks(1).app("web", on_days(range(15), 2.5, 0.4, hours=(10, 11)), scaler={}).app("api", 0.2)
    (node,) = (value for value in weeks.cluster.objects if value["kind"] == "Node")
    node["metadata"]["labels"]["karpenter.sh/nodepool"] = "main"
    options = "--snapshot", weeks.write(tmp_path / "a.stowplan"), "--results", tmp_path / "out", "--no-report", "-j1"
    result = invoke("plan", "--quick", "--seeds=1", *options, "--set=deploy/api:replicas=4", "--fail-on=harm")
    assert result.stdout.startswith("Not evaluated")
