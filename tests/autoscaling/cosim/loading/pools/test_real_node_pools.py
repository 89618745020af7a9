"""Karpenter's own example NodePools, Online Boutique and the EC2 catalog, with nothing written by hand."""

import csv
import gzip

import pytest
import yaml

from autoscaling.cosim.engine.scenes import play
from autoscaling.cosim.loading.pools.objects import AWS, TERMS, TYPE, running

pytestmark = pytest.mark.shared

EXAMPLES = [
    "100-cpu-limit", "bottlerocket", "general-purpose", "instance-store-ephemeral-storage", "large-instances",
    "max-node-lifetime", "min-values-family", "min-values-multiple-keys", "multiple-arch", "multiple-ebs", "spot",
]  # fmt: skip
CATALOG = "prices/aws_us_east_1.csv.gz"
COLUMNS = {TYPE: "name", "kubernetes.io/arch": "arch", f"{AWS}cpu": "vcpus", f"{AWS}memory": "memory_mib"}
COLUMNS |= {f"{AWS}local-nvme": "local_nvme_gb", **{AWS + key: key for key in ("category", "family", "generation")}}


@pytest.fixture
def example(shared_data):
    def document(name, part="workloads", **more):
        files = [str(shared_data(f"manifests/{file}.yaml")) for file in (f"karpenter-aws/{name}", "online-boutique")]
        spec = {"duration": "3m", part: {"files": files}, "instanceTypesFile": str(shared_data(CATALOG)), **more}
        return {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "x"}, "spec": spec}

    return document


@pytest.mark.slow
@pytest.mark.parametrize("name", EXAMPLES)
def test_all_pods_become_ready_on_types_that_the_pool_allows(tmp_path, shared_data, example, name):
    played = play(tmp_path, example(name, ("workloads", "cluster")[EXAMPLES.index(name) % 2]))
    assert [each.ready.final for each in played.report.workloads] == [1] * 12
    with gzip.open(shared_data(CATALOG), "rt", newline="") as file:
        catalog = {row["name"]: row for row in csv.DictReader(file)}
    documents = yaml.safe_load_all(shared_data(f"manifests/karpenter-aws/{name}.yaml").read_text())
    pools = {each["metadata"]["name"]: each for each in documents if each and each["kind"] == "NodePool"}
    assert running(played)
    for node in running(played):
        labels = {key: catalog[node.instance_type][column] for key, column in COLUMNS.items()}
        labels |= {TERMS: node.capacity_type, "kubernetes.io/os": "linux"}
        for each in pools[node.pool]["spec"]["template"]["spec"]["requirements"]:
            value, operator = labels[each["key"]], each["operator"]
            assert int(value) > int(each["values"][0]) if operator == "Gt" else value in each.get("values", [value])
    assert played.report.cost.estimated == any(node.capacity_type == "spot" for node in running(played))
