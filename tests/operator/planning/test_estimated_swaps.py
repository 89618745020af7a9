"""What `plan` says of another instance type when it is given no prices."""

import json

import pytest

from autoscaling.cosim.engine.scenes import deployment
from autoscaling.cosim.loading.pools.objects import AWS, ON_DEMAND, dumped, dumped_node, needs, node_pool, simulation
from support.commands import invoke
from support.priced_clusters import EKS, GKE, grouped
from support.simulations import write

pytestmark = pytest.mark.slow

SPOT = {"eks.amazonaws.com/capacityType": "SPOT", "karpenter.sh/capacity-type": "spot"}


@pytest.mark.parametrize(
    ("old", "new", "labels", "code", "words"),
    [
        ("t3a.xlarge", "m5d.xlarge", {}, 3, "(50%) more"),
        ("m5.xlarge", "m5zn.xlarge", {}, 3, "not known, because there is no price for m5zn.xlarge: give your prices"),
        ("m5zn.xlarge", "m5zn.2xlarge", {}, 3, "Costs an estimated"),
        ("m5.xlarge", "m5a.xlarge", SPOT, 0, "uncertain, because spot prices do not follow"),
        ("m5.xlarge", "m5d.xlarge", SPOT, 3, "(18%) more"),
        ("n2-standard-4", "n4-standard-4", {}, 0, "uncertain, because N2 gets up to 20% off"),
        ("n2-standard-4", "e2-standard-4", {}, 0, "Saves an estimated"),
        ("m5.xlarge", "q7.xlarge", {}, 2, "error: --set nodegroup/main:instanceTypes=q7.xlarge"),
    ],
)
def test_an_amount_is_stated_only_where_the_rates_support_it(tmp_path, old, new, labels, code, words):
    cluster = grouped([("main", 2, 2, 2)], EKS if "." in old else GKE, flags=None).deployment("web", 2, cpu="500m")
    for node in cluster.of("Node"):
        node["metadata"]["labels"] |= {"node.kubernetes.io/instance-type": old, **labels}
    cluster.write(tmp_path)
    inputs = "--snapshot", tmp_path / "cluster.json", "--no-prometheus", "--results", tmp_path / "out"
    change = f"--set=nodegroup/main:instanceTypes={new}", "--max-cost-increase=5%"
    text = " ".join(invoke("plan", *inputs, *change, "--seeds=1", "-j1", "--no-report", code=code).output.split())
    assert words in text
    assert text.count("Prices are estimated from") == (code != 2)
    assert "estimated prices:" not in text


def test_stated_prices_in_place_of_estimates_are_no_saving(tmp_path):
    (tmp_path / "prices.csv").write_text("type,price\nm5.large,0.01\n")
    candidates = [{"name": "today"}, {"name": "stated", "spec": {"prices": {"file": "prices.csv"}}}]
    document = simulation(tmp_path, dumped_node(pool=""), catalog="", duration="1m", candidates=candidates)
    result = invoke("compare", "-f", write(tmp_path, document), "--seeds=1", "-j1", "--results", tmp_path / "out")
    text = " ".join(result.output.split())
    assert "The cost is not known, because only one side states a price for m5.large" in text
    assert "saves" not in text.lower()


@pytest.mark.parametrize(
    ("requirement", "requests", "words"),
    [
        (needs(AWS + "network-bandwidth", "Gt", "500"), {"cpu": "6"}, "network-bandwidth, which is not known for"),
        (needs(AWS + "family", "In", "m5", "x2idn"), {"memory": "900Gi"}, "the built-in instance types lack x2idn"),
    ],
)
def test_a_pod_that_needs_what_the_table_lacks_is_not_evaluated(tmp_path, requirement, requests, words):
    objects = [dumped(node_pool(ON_DEMAND, requirement)), dumped_node()]
    (tmp_path / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    (tmp_path / "web.json").write_text(json.dumps(deployment(replicas=1, resources={"requests": requests})))
    inputs = "--snapshot", tmp_path / "cluster.json", "-f", tmp_path / "web.json", "--results", tmp_path / "out"
    text = " ".join(invoke("plan", *inputs, "--no-prometheus", "--seeds=1", "-j1", "--no-report").stdout.split())
    assert text.startswith("Not evaluated")
    assert words in text
    assert "name a catalog with --catalog" in text


def test_pods_that_may_newly_use_arm64_are_not_said_to_cost_the_same(tmp_path):
    web = dumped(deployment(replicas=1, resources={"requests": {"cpu": "1"}}))
    web["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/arch": "amd64"}
    objects = [dumped(node_pool(ON_DEMAND)), dumped_node(), web]
    (tmp_path / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    inputs = "--snapshot", tmp_path / "cluster.json", "--no-prometheus", "--results", tmp_path / "out"
    change = "--set=deploy/web:spec.template.spec.nodeSelector=null"
    text = " ".join(invoke("plan", *inputs, change, "--seeds=1", "-j1", "--no-report").stdout.split())
    assert "may now use arm64" in text
