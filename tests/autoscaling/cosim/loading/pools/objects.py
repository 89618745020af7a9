"""Karpenter's objects, dumped nodes and a small catalog."""

from copy import deepcopy

from autoscaling.cosim.engine.scenes import play, scene
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.results import NodeRecord
from support.simulations import write

TYPE = "node.kubernetes.io/instance-type"
ZONE = "topology.kubernetes.io/zone"
TERMS = "karpenter.sh/capacity-type"
AWS = "karpenter.k8s.aws/instance-"

CATALOG = """\
name,vcpus,memory_mib,interfaces,ipv4_per_interface,local_nvme_gb,gpus,on_demand_usd_per_hour
c5.large,2,4096,3,10,,,0.08
m5.large,2,8192,3,10,,,0.1
m5.xlarge,4,16384,4,15,,,0.2
m6g.large,2,8192,3,10,,,0.07
m6id.large,2,8192,3,10,118,,0.12
g4dn.xlarge,4,16384,3,10,125,1,0.5
"""


def needs(key, operator="In", *values, **more):
    return {"key": key, "operator": operator, "values": list(values), **more}


ON_DEMAND = needs(TERMS, "In", "on-demand")


def node_pool(*requirements, name="apps", labels=None, template=None, **spec):
    ref = {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"}
    claim = {"nodeClassRef": ref, "requirements": list(requirements), **(template or {})}
    spec = {"template": {"metadata": {"labels": labels or {}}, "spec": claim}, **spec}
    return {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": name}, "spec": spec}


def node_class(alias="al2023", **spec):
    spec = {"role": "nodes", "amiSelectorTerms": [{"alias": f"{alias}@latest"}], **spec}
    return {"apiVersion": "karpenter.k8s.aws/v1", "kind": "EC2NodeClass", "metadata": {"name": "default"}, "spec": spec}


def dumped(value):
    value = deepcopy(value)
    value["metadata"]["uid"] = f"uid-{value['kind']}-{value['metadata']['name']}"
    return value


def dumped_node(name="n1", kind="m5.large", pool="apps", pods="29", **labels):
    labels = {TYPE: kind, ZONE: "us-east-1a", "karpenter.sh/nodepool": pool, "kubernetes.io/arch": "amd64", **labels}
    status = {
        "capacity": {"cpu": "2", "memory": "7700Mi", "pods": pods},
        "allocatable": {"cpu": "1930m", "memory": "7000Mi", "pods": pods},
        "conditions": [{"type": "Ready", "status": "True"}],
    }
    metadata = {"name": name, "labels": {key: value for key, value in labels.items() if value}}
    return dumped({"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status})


def simulation(folder, *objects, catalog=CATALOG, **spec):
    """Without spec.cluster, unless it is given."""
    document = scene(*objects, **spec)
    if "cluster" not in spec:
        del document["spec"]["cluster"]
    if catalog:
        (folder / "catalog").write_text(catalog)
        document["spec"]["instanceTypesFile"] = "catalog"
    return document


def load(folder, *objects, candidate="", **spec):
    return load_simulation(write(folder, simulation(folder, *objects, **spec)), candidate=candidate)


def run(folder, *objects, candidate="", **spec):
    return play(folder, simulation(folder, *objects, **spec), candidate)


def running(played):
    """The nodes of pools at the end."""
    return [row for row in played.rows(NodeRecord) if row.ended is None]


def said(loaded):
    return "\n".join(loaded.warnings)
