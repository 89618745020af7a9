"""A workload and a budget that can keep nodes from being removed."""

from autoscaling.cosim.engine.scenes import deployment

SELECTOR = {"matchLabels": {"app": "web"}}


def web(annotations=None, *, replicas=3, cpu="100m", namespace="shop", **spec):
    found = deployment(replicas=replicas, resources={"requests": {"cpu": cpu, "memory": "256Mi"}})
    found["metadata"]["namespace"] = namespace
    found["spec"]["template"]["spec"].update(spec)
    found["spec"]["template"]["metadata"]["annotations"] = annotations or {}
    return found


def pdb(name="web", **spec):
    metadata = {"name": name, "namespace": "shop"}
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": metadata,
        "spec": {"selector": SELECTOR, **spec},
    }
