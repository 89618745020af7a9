"""A screen states each caveat once, and leaves those about under 1% of the cluster to --details."""

import json
from pathlib import Path

import pytest

from stowplan_autoscaling.questions.diff.effects import Changes
from stowplan_autoscaling.questions.judge.confidence.minor_caveats import minor_gaps, notable_warnings
from stowplan_autoscaling.resources import load_simulation
from support.commands import invoke
from support.eks_dump import template, workload
from support.production_dumps import cluster, custom

OPENSHIFT = {"osImage": "Red Hat Enterprise Linux CoreOS 416.94 (Plow)"}
MORE_REPLICAS = ("--set", "deploy/web:replicas=9")


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def with_requests(pod_template, requests):
    pod_template["spec"]["containers"][0]["resources"] = {"requests": requests, "limits": requests}
    return pod_template


def openshift(frozen_requests):
    """Return a dump with four cores of web pods, and one pod of an unknown controller."""
    dump = cluster()
    for node in dump.items:
        node["status"]["nodeInfo"] = OPENSHIFT
    dump.running(workload("Deployment", "web", 8))
    owner = custom("operators.coreos.com/v1alpha1", "CatalogSource", "catalog")
    dump.pod("catalog-x", with_requests(template("catalog"), frozen_requests), owner)
    return dump


def screen(dump, *options):
    Path("cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": dump.items}))
    result = invoke(*"plan --quick --snapshot cluster.json --no-prometheus -j1 --no-report".split(), *options)
    return " ".join((result.stderr + result.stdout).lower().split())


@pytest.mark.parametrize(
    ("cpu", "options", "times"),
    [("32m", (), 0), ("32m", MORE_REPLICAS, 0), ("32m", ("--details",), 1), ("1", (), 1), ("1", MORE_REPLICAS, 1)],
)
def test_each_caveat_is_said_at_most_once(cpu, options, times):
    text = screen(openshift({"cpu": cpu}), *options)
    assert text.count("frozen") == text.count("controller, catalogsource shop/catalog") == times, text
    assert text.count("subscription") == 1, text
    assert "no history" in text
    assert "warning: no history" not in text
    assert "other parts of the cluster" not in text


def loaded(dump, **spec):
    Path("simulation.json").write_text(json.dumps(dump.simulation(**spec)))
    return load_simulation("simulation.json")


def test_a_warning_is_routed_by_its_record_although_a_gap_has_the_same_words():
    gap = {"code": "partial-data", "reason": "a store is down"}
    simulation = loaded(cluster(), recording={"gaps": [gap], "warnings": [gap["reason"]]})
    assert simulation.warnings.count("a store is down") == 2
    assert notable_warnings(simulation, "tune").count("a store is down") == 1


def test_a_small_frozen_pod_that_has_the_only_gpu_is_no_minor_caveat():
    warnings = notable_warnings(loaded(openshift({"cpu": "32m", "nvidia.com/gpu": "1"})), "drill")
    assert [text for text in warnings if text.startswith("frozen")]


@pytest.mark.parametrize(
    ("about", "changed", "is_minor"),
    [("tiny", "web", True), ("tiny", "tiny", False), ("web", "tiny", False), ("without-pods", "web", False)],
)
def test_a_gap_is_minor_if_its_pods_are_few_and_unchanged(about, changed, is_minor):
    dump, tiny = cluster(), workload("Deployment", "tiny", 1)
    with_requests(tiny["spec"]["template"], {"cpu": "10m"})
    for deployment in (tiny, workload("Deployment", "web", 8), workload("Deployment", "without-pods", 0)):
        dump.running(deployment)
    gap = {"code": "unknown-load", "reason": "its load is not known", "workloads": [f"Deployment shop/{about}"]}
    change = Changes(affected={f"Deployment shop/{changed}": {"Any"}})
    assert bool(minor_gaps(loaded(dump, recording={"gaps": [gap]}), [change])) == is_minor


def test_a_subscription_of_one_node_in_101_matters_only_to_a_change_that_reaches_that_node():
    dump = cluster(nodes=101)
    dump.items[1]["status"]["nodeInfo"] = OPENSHIFT
    dump.running(workload("Deployment", "on-it", 1))
    dump.running(workload("Deployment", "elsewhere", 1))
    assert "subscription" not in screen(dump)
    baseline = loaded(dump)
    assert minor_gaps(baseline, [Changes(affected={"Deployment shop/elsewhere": {"Any"}})])
    assert not minor_gaps(baseline, [Changes(affected={"Deployment shop/on-it": {"Any"}})])
    assert not minor_gaps(baseline, [Changes(affected={"": {"Nodes"}})])
    assert not minor_gaps(baseline, [Changes(started=["Deployment shop/new"])])


def test_a_comparison_without_nodes_states_each_warning_once():
    warnings = ["history: a store is down", "history: series are missing: up"]
    recording = {"warnings": warnings, "notes": ["the dump is old"]}
    loaded(cluster(nodes=0), recording=recording, candidates=[{"name": "today"}], seeds=1, duration="5m")
    result = invoke("compare", "-f", "simulation.json", "-j1", "--no-report")
    text = (result.stderr + result.stdout).lower()
    assert [text.count(warning) for warning in (*warnings, "the dump is old")] == [1, 1, 1], text
