"""A fresh `helm install`: a real Prometheus scrapes its pods, and the API server runs its admission policy."""

import json
import math
import re

import pytest
import requests
import yaml

from gitops.helm import CHART, REPOSITORY, helm
from gitops.monitoring import MONITORING, alerts, dashboard_queries, query, scrape_configs
from integration.kube_api import sure
from integration.pod_cluster import pod_cluster
from integration.scheduling_load import create_all, pod
from integration.simulation_bench import PATIENCE
from support.prometheus import serving
from support.undo_records import SMALLER_REQUEST

pytestmark = [pytest.mark.rig, pytest.mark.slow, pytest.mark.further_case]


@pytest.fixture(scope="module")
def cluster(rig, tmp_path_factory):
    values = {"namespaceProfiles": {"enabled": True}, "monitoring": {"dashboards": {"enabled": True}}}
    with pod_cluster(rig, None, tmp_path_factory.mktemp("chart")) as made:
        arguments = ("install", "stowplan", CHART, "--create-namespace", "--wait", "--timeout=240s")
        helm(*arguments, values=values, kubeconfig=made.plane.kubeconfig)
        made.profiles.create("child", "child-scheduler")
        made.profiles.create("apart", workers={"group": "apart", "runtime": "Deployment"})
        made.wait("child", Ready="True")
        made.wait("apart", Ready="True")
        yield made


@pytest.fixture(scope="module")
def prometheus(cluster, tmp_path_factory):
    """The URL of a Prometheus that finds its targets as the PodMonitors say."""
    config = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "scrape_configs": list(scrape_configs(cluster)),
        "rule_files": [str(MONITORING / "alerts.yaml")],
    }
    with serving(None, tmp_path_factory.mktemp("prometheus"), config=json.dumps(config)) as url:
        # Two operators with two endpoints each, and one worker's pod.
        cluster.until(lambda: [value for _, value in query(url, "up")] == [1] * 5, "all targets are up")
        yield url


def wait_for_run(cluster, prometheus, series):
    """Wait for a series of a run, for as long as other tests wait for one. The operator does one run at a time."""
    cluster.until(lambda: query(prometheus, series), f"there is {series}", PATIENCE)


def test_an_answer_that_changes_fires_its_alert(cluster, prometheus):
    firing = 'ALERTS{alertname="StowplanAnswerChanged",alertstate="firing"}'
    cluster.kubectl("apply", "--filename", str(REPOSITORY / "examples/question/simulation.yaml"))
    wait_for_run(cluster, prometheus, 'stowplan_simulation_outcome{outcome="NoHarm"} == 1')
    assert query(prometheus, firing) == []
    harmful = {"spec": {"change": {"set": ["deploy/shop/web:memoryLimit=128Mi", "deploy/shop/web:memory=128Mi"]}}}
    cluster.kubectl("patch", "sim", "cheaper", "--type=merge", "--patch", json.dumps(harmful))
    wait_for_run(cluster, prometheus, firing)
    assert [(labels["simulation"], labels["outcome"]) for labels, _ in query(prometheus, firing)] == [
        ("cheaper", "Harm")
    ]


def test_every_dashboard_query_returns_data(cluster, prometheus):
    for name in (
        "bookshop/node-pools.yaml",
        "gate/scenario.yaml",
        "gate/profile.yaml",
        "drills/simulation.yaml",
        "question/simulation.yaml",
    ):
        cluster.kubectl("apply", "--filename", str(REPOSITORY / "examples" / name))
    undo = yaml.safe_load((REPOSITORY / "examples/question/simulation.yaml").read_text())
    undo["metadata"]["name"], undo["spec"]["change"] = "paid", {"patches": SMALLER_REQUEST}
    cluster.kubectl("apply", "--filename", "-", stdin=json.dumps(undo))
    wait_for_run(cluster, prometheus, 'stowplan_gate_state{profile="packer",state="Passed"} == 1')
    cluster.wait("packer", Ready="True")
    wait_for_run(cluster, prometheus, "stowplan_drill_status")
    wait_for_run(cluster, prometheus, 'stowplan_simulation_outcome{simulation="cheaper",outcome="NoHarm"} == 1')
    wait_for_run(cluster, prometheus, 'stowplan_simulation_findings{simulation="paid"}')
    create_all(cluster.plane, [pod("huge", "child-scheduler", cpu="1000")])
    empty = list(dashboard_queries())
    rounds = iter(range(1000))

    def all_have_data():
        # A rate needs a counter that grows between two scrapes.
        cluster.wait_bound_once(cluster.create_pods("packer", f"load-{next(rounds)}", 1))
        empty[:] = [each for each in empty if all(math.isnan(value) for _, value in query(prometheus, each))]
        return not empty

    try:
        cluster.until(all_have_data, "every query returns data")
    finally:
        assert empty == []


def test_the_alerts_read_metrics_that_exist_and_none_fires(cluster, prometheus):
    expected = {"default": 1, "apart": 1}
    leaders = "sum by (worker_group) (leader_election_master_status)"
    cluster.until(lambda: {by["worker_group"]: n for by, n in query(prometheus, leaders)} == expected, "both lead")
    declared = requests.get(f"{prometheus}/api/v1/metadata", timeout=60).json()["data"].keys()
    for rule in alerts():
        without_labels = re.sub(r"\b(?:by|on) ?\([^)]*\)|\{[^}]*\}", "", rule["expr"])
        names = re.findall(r"\b(?:stowplan|scheduler|leader_election)_\w+", without_labels)
        assert {name.removesuffix("_bucket") for name in names} - declared == set()
        if rule["labels"]["severity"] == "critical":
            assert query(prometheus, rule["expr"]) == [], rule["alert"]


def test_a_labelled_namespace_gets_its_profile_only_while_that_binds_pods(cluster):
    kubectl = cluster.kubectl
    kubectl("create", "namespace", "team")
    kubectl("wait", "--for=create", "--namespace=team", "serviceaccount/default", "--timeout=50s")

    def admitted(scheduler="default-scheduler", namespace="team"):
        manifest = pod("probe", scheduler)
        del manifest["metadata"]["namespace"]
        answer = cluster.api.request("POST", f"/api/v1/namespaces/{namespace}/pods?dryRun=All", manifest)
        return sure(answer)["spec"]["schedulerName"]

    def label(profile, expected):
        kubectl("label", "--overwrite", "namespace", "team", "kube-system", f"stowplan.io/profile={profile}")
        cluster.until(lambda: admitted() == expected, f"with the label {profile} pods get {expected}")

    assert admitted() == "default-scheduler"
    label("child", "child-scheduler")
    assert admitted("other") == "other"
    assert admitted(namespace="kube-system") == "default-scheduler"
    label("typo", "default-scheduler")
    label("apart", "apart")

    shadow = cluster.profiles.edit("apart", rollout={"mode": "Shadow"})
    cluster.until(lambda: admitted() == "default-scheduler", "a shadow gets no pods")
    cluster.until(lambda: cluster.status("apart")["lastGood"]["generation"] == shadow, "the shadow is accepted")
    # The spec now says Active, but it is refused, and the shadow keeps running.
    wrong = [{"name": "InterPodAffinity", "args": {"hardPodAffinityWeight": 1000}}]
    cluster.profiles.edit("apart", rollout={"mode": "Active"}, pluginConfig=wrong)
    cluster.wait("apart", Accepted="False")
    assert admitted() == "default-scheduler"
    # A refused edit of an Active profile stops no routing.
    cluster.profiles.edit("child", pluginConfig=wrong)
    cluster.wait("child", Accepted="False")
    label("child", "child-scheduler")
