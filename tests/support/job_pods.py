"""Small simulations with recorded one-off pods."""

import json

from stowplan_autoscaling.cosim.engine.run import run
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.experiment import LocalExecutor, compare, plan_of
from stowplan_autoscaling.results import MemorySink

from .simulations import write

RUNNERS = "EphemeralRunner ci/linux"
GPU = "nvidia.com/gpu"
KARPENTER = {
    "instanceTypes": [{"name": "m", "capacity": {"cpu": "8", "memory": "32Gi"}, "price": "1"}],
    "nodePools": [{"name": "ci", "instanceTypes": ["m"], "initial": 1, "max": 20}],
    "supply": {"karpenter": {}},
    "cluster": {},
}


def template(workload=RUNNERS, *, cpu=3, gpus=0, limits=None, annotations=None, retries=None, **spec):
    """Return a template of the timeline. `spec` has further fields of the pod's spec."""
    devices = {GPU: str(gpus)} if gpus else {}
    resources = {"requests": {"cpu": str(cpu), "memory": "2Gi", **devices}, "limits": {**(limits or {}), **devices}}
    containers = [{"name": "main", "image": "recorded", "resources": resources}]
    pod = {"metadata": {"annotations": annotations or {}}, "spec": {"containers": containers, **spec}}
    return {"workload": workload, "pod": pod, "retries": retries}


def arrival(name, at, seconds, cpu=1, memory=2**30):
    """Return the arrival of one pod of a template."""
    return {"op": "pod", "at": at, "template": name, "seconds": seconds, "cpu": cpu, "memory": memory}


def nodes(count, cpu=4, gpus=0):
    """Return spec.cluster with this many equal nodes."""
    capacity = {"cpu": str(cpu), "memory": "64Gi", **({GPU: str(gpus)} if gpus else {})}
    return {"nodeGroups": [{"name": "plain", "count": count, "capacity": capacity}]}


def written(folder, templates, arrivals, **spec):
    """Write half an hour on one node, and return the path. `spec` replaces fields."""
    timeline = {"start": "2026-01-05T00:00:00Z", "templates": templates, "changes": arrivals}
    (folder / "timeline.json").write_text(json.dumps(timeline))
    spec = {"duration": "30m", "seeds": 1, "cluster": nodes(1), "timeline": {"file": "timeline.json"}, **spec}
    return write(
        folder, {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "jobs"}, "spec": spec}
    )


def reported(folder, templates, arrivals, **spec):
    """Return the report of one run."""
    return run(load_simulation(written(folder, templates, arrivals, **spec)), sink=MemorySink())


def compared(folder, templates, arrivals, candidate, **spec):
    """Return the comparison of a candidate named `new` with the unchanged simulation."""
    source = written(folder, templates, arrivals, candidates=[{"name": "old"}, {"name": "new", **candidate}], **spec)
    return compare(plan_of(source), str(folder / "results"), LocalExecutor(1))


def patched(name, pod_spec):
    """Return a candidate that patches the pod spec of a template in the namespace ci."""
    target = {"kind": "RecordedPod", "namespace": "ci", "name": name}
    return {"patches": [{"target": target, "patch": {"spec": {"template": {"spec": pod_spec}}}}]}
