"""The node pool that is assumed for manifests which come without one."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.cosim.loading.dumps.fields import Object
from stowplan_autoscaling.cosim.loading.owners import at, template_in
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped

ASSUMED_POOL: Final = "assumed"
POOL_FILE: Final = "assumed-pool.yaml"
POOL_DESCRIPTION: Final = "Karpenter with on-demand m5 instances in three zones of AWS"

_REQUIREMENTS: Final = {
    "node.kubernetes.io/instance-type": ("m5.large", "m5.xlarge", "m5.2xlarge", "m5.4xlarge", "m5.8xlarge"),
    "karpenter.sh/capacity-type": ("on-demand",),
    "topology.kubernetes.io/zone": ("us-east-1a", "us-east-1b", "us-east-1c"),
}
_GIVES_NODES: Final = frozenset({"Node", "NodeClaim", "NodePool", "ComputeClass"})
_HEADER: Final = (
    b"# Edit a copy of this pool, put it into one folder with your manifests, and pass that to --snapshot.\n"
)


def with_assumed_pool(objects: list[Object]) -> list[Object]:
    """Add a pool to written workloads that have no nodes. A dump gets none, since its real nodes are missing."""
    if any(value["kind"] in _GIVES_NODES for value in objects):
        return objects
    workloads = [value for value in objects if template_in(value)]
    if not workloads or any(map(_has_run, workloads)):
        return objects
    return [*objects, _pool(ASSUMED_POOL)]


def editable_pool(objects: Sequence[Object]) -> bytes | None:
    """Return the assumed pool as a file, if the objects have it. Its other name makes a copy the user's own pool."""
    return _HEADER + dumped(_pool("default")) if _pool(ASSUMED_POOL) in objects else None


def _has_run(workload: Object) -> bool:
    """Return whether a workload or pod is from a cluster. Generators write an empty status, or one with zeros."""
    return bool(at(workload, "metadata").get("uid")) or any(at(workload, "status").values())


def _pool(name: str) -> Object:
    requirements = [{"key": key, "operator": "In", "values": list(values)} for key, values in _REQUIREMENTS.items()]
    return {
        "apiVersion": "karpenter.sh/v1",
        "kind": "NodePool",
        "metadata": {"name": name},
        "spec": {"template": {"spec": {"requirements": requirements}}},
    }
