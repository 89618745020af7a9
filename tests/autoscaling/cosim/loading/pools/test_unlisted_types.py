"""Without a catalog, a pod that needs what the table lacks is not evaluated. One that no type could take is harm."""

import pytest

from autoscaling.cosim.engine.scenes import deployment
from autoscaling.cosim.loading.pools.objects import (
    AWS,
    CATALOG,
    TYPE,
    ZONE,
    dumped,
    dumped_node,
    load,
    needs,
    node_pool,
)
from stowplan_autoscaling.inputs.errors import InputError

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
        (needs(FAMILY, "In", "m5", "u7i-12tb"), {}, {"cpu": "2000"}, []),
        (needs(FAMILY, "In", "m5", "x2idn"), {}, {"nvidia.com/gpus": "1"}, []),
        (needs(FAMILY, "In", "m5", "m5dn"), {}, {"cpu": "500"}, []),
        (needs(FAMILY, "In", "m5", "u7i-12tb"), {}, {"cpu": "500"}, ["u7i-12tb"]),
        (needs(FAMILY, "In", "m5", "m5dn"), {}, {"nvidia.com/gpu": "1"}, []),
        (needs(FAMILY, "In", "m5", "m5dn", "p3"), {}, {"nvidia.com/gpu": "1"}, ["p3"]),
        (needs(FAMILY, "In", "m5", "m5dn"), {ZONE: "us-east-1f"}, {}, []),
        (needs(TYPE, "In", "m5.large", "z1d.xlarge"), {}, {"cpu": "8"}, []),
        (needs(TYPE, "In", "m5.large", "z1d.3xlarge"), {}, {"cpu": "8"}, ["z1d.3xlarge"]),
        (needs(TYPE, "In", "m5.large", "m5dn.xlarge"), {}, {"memory": "20Gi"}, []),
        (GENERAL, {TYPE: "m5.xlarg"}, {}, []),
        (GENERAL, {TYPE: "m5.metal"}, {}, ["m5.metal"]),
        (GENERAL, {TYPE: "m5zn.3xlarge"}, {}, ["m5zn.3xlarge"]),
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


def moved(folder, requirement):
    candidates = [{"name": "x", "objects": [node_pool(requirement)]}]
    return load(folder, dumped(node_pool(GENERAL)), dumped_node(), catalog="", candidates=candidates, candidate="x")


def test_a_move_to_a_misspelt_type_is_an_error(tmp_path):
    with pytest.raises(InputError, match=r"did you mean m5\.xlarge"):
        moved(tmp_path, needs(TYPE, "In", "m5.xlarg"))


@pytest.mark.parametrize("requirement", [needs(FAMILY, "In", "x2idn"), needs(TYPE, "In", "z1d.xlarge")])
def test_a_move_to_a_family_that_the_table_lacks_is_not_evaluated(tmp_path, requirement):
    loaded = moved(tmp_path, requirement)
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


def test_a_node_shows_a_label_for_the_siblings_of_its_family(tmp_path):
    node = dumped_node(**{AWS + "tenancy": "default"})
    (pool,) = load(tmp_path, node_pool(needs(AWS + "tenancy", "In", "default")), node, catalog="").pools
    assert pool.unchecked_labels.keys() & {"c5.xlarge", "c6i.xlarge"} == {"c6i.xlarge"}
