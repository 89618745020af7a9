"""Simulations and gated profiles on the operator's bench."""

import yaml

from integration.kube_api import sure

GROUP = {"name": "g", "count": 1, "capacity": {"cpu": "4", "memory": "8Gi"}}
TINY = {"duration": "1m", "seeds": 1, "cluster": {"nodeGroups": [GROUP]}}


def example(repository, name):
    return yaml.safe_load((repository / "examples/gate" / name).read_text())


def simulation(name, spec=None):
    manifest = {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": name}}
    return manifest if spec is None else {**manifest, "spec": spec}


def conditions(status):
    return {each["type"]: f"{each['status']} {each['reason']}" for each in status.get("conditions", ())}


def status_of(api, name):
    """Empty until it is about the newest generation."""
    found = sure(api.read(simulation(name)))
    status = found.get("status", {})
    return status if status.get("observedGeneration") == found["metadata"]["generation"] else {}


def settled(api, operator, name):
    """The status of a Simulation once it neither waits nor runs."""

    def is_settled():
        return conditions(status_of(api, name)).get("Ready") not in {None, "False Queued", "True Running"}

    operator.until(is_settled, f"Simulation {name} has ended")
    return status_of(api, name)
