"""Without a catalog, a pod that needs what the table lacks is not evaluated. One that no type could take is harm."""

import pytest

from autoscaling.cosim.scenes import deployment
from autoscaling.pools.objects import AWS, CATALOG, dumped, dumped_node, load, needs, node_pool

FAMILY, BANDWIDTH = AWS + "family", AWS + "network-bandwidth"
NEURON, HUGE = {"aws.amazon.com/neuron": "1"}, {"memory": "1500Gi"}
GENERAL = needs(AWS + "category", "In", "m")


def lacking(loaded):
    return [gap.reason.rpartition(" ")[2] for gap in loaded.gaps if gap.code == "type-not-known"]


@pytest.mark.parametrize(
    ("requirement", "selector", "requests", "named"),
    [
        (needs(FAMILY, "In", "inf2"), {}, NEURON, ["inf2"]),
        (needs(FAMILY, "In", "inf2"), {"team": "other"}, NEURON, []),
        (needs(FAMILY, "In", "inf2"), {"karpenter.sh/nodepool": "other"}, NEURON, []),
        (needs(FAMILY, "In", "m5", "x2idn"), {}, HUGE, ["x2idn"]),
        (needs(FAMILY, "In", "m5", "x2idn"), {}, {"cpu": "1"}, []),
        (needs(FAMILY, "In", "m5", "x2idn"), {"kubernetes.io/arch": "arm64"}, {}, []),
        (needs(FAMILY, "In", "m5"), {}, HUGE, []),
        (needs(FAMILY, "In", "m5"), {FAMILY: "m5zn"}, {}, []),
        (needs(AWS + "gpu-name", "In", "h200"), {}, {"nvidia.com/gpu": "1"}, ["h200"]),
        (needs(AWS + "cpu", "In", "4"), {}, NEURON, ["inf"]),
        (GENERAL, {FAMILY: "m5zn"}, {}, ["m5zn"]),
        (GENERAL, {FAMILY: "x2idn"}, {}, []),
        (needs(FAMILY, "In", "m5", "x2idn"), {}, {"cpu": "2000"}, []),
        (needs(FAMILY, "In", "m5", "x2idn"), {}, {"nvidia.com/gpus": "1"}, []),
        (GENERAL, {}, NEURON, []),
        (GENERAL, {BANDWIDTH: "25000"}, {}, [BANDWIDTH]),
    ],
)
def test_a_gap_names_what_the_table_lacks_for_a_pod(tmp_path, requirement, selector, requests, named):
    web = deployment(resources={"requests": requests, "limits": requests})
    web["spec"]["template"]["spec"]["nodeSelector"] = selector
    objects = node_pool(requirement, limits={"cpu": "1000"}), dumped_node(pool=""), web
    assert lacking(load(tmp_path, *objects, catalog="")) == named
    assert lacking(load(tmp_path, *objects, catalog=CATALOG)) == []


def test_a_move_to_a_family_that_the_table_lacks_is_not_evaluated(tmp_path):
    candidates = [{"name": "x", "objects": [node_pool(needs(FAMILY, "In", "x2idn"))]}]
    loaded = load(tmp_path, dumped(node_pool(GENERAL)), dumped_node(), catalog="", candidates=candidates, candidate="x")
    assert [(gap.code, gap.bears_on) for gap in loaded.gaps] == [("type-not-known", "Always")]


def test_only_types_that_no_node_runs_are_assumed_to_have_a_label(tmp_path):
    (pool,) = load(tmp_path, node_pool(GENERAL, needs(BANDWIDTH, "Gt", "500")), dumped_node(), catalog="").pools
    assert pool.unchecked_labels["m5.xlarge"] == BANDWIDTH
    assert "m5.large" not in pool.unchecked_labels


@pytest.mark.parametrize(
    ("requirement", "value", "unchecked"),
    [
        (needs(BANDWIDTH, "Gt", "500"), "750", {"m6i.xlarge"}),
        (needs(BANDWIDTH, "Lt", "1000"), "750", {"m5.xlarge", "m6i.xlarge"}),
        (needs(AWS + "encryption-in-transit-supported", "In", "false"), "false", {"m6i.xlarge"}),
    ],
)
def test_a_node_may_show_a_label_for_the_larger_sizes_of_its_family(tmp_path, requirement, value, unchecked):
    node = dumped_node(**{requirement["key"]: value})
    (pool,) = load(tmp_path, node_pool(GENERAL, requirement), node, catalog="").pools
    assert pool.unchecked_labels.keys() & {"m5.xlarge", "m6i.xlarge"} == unchecked
