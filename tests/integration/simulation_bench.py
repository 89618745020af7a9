"""Simulations and gated profiles on the operator's bench."""

import yaml
from click.testing import CliRunner

from integration.kube_api import sure
from integration.operator_process import NAMESPACE
from stowplan_operator.api.rights import Scope
from stowplan_operator.cli import cli

PATIENCE = 240.0
"""A run takes about five CPU-seconds, on a machine that may be very busy."""
RBAC = "rbac.authorization.k8s.io"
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


def warnings_about(api, name):
    """The reasons of the Warning events about a cluster-scoped object."""
    events = api.all("v1", "Event", "default")
    # An Event need not name its object. The API server writes such a one if it cannot create its ServiceCIDR at once.
    about = [event for event in events if event["involvedObject"].get("name") == name]
    return {event["reason"] for event in about if event["type"] == "Warning"}


def fetch_report(kubeconfig, *arguments):
    return CliRunner().invoke(cli, ["report", "--kubeconfig", str(kubeconfig), "-o", "-", *map(str, arguments)])


def grant(api, name, rights, account):
    """Binds a ServiceAccount of the operator's namespace to exactly these rights, which are of one scope."""
    is_own = rights[0].scope is Scope.OWN
    kind = "Role" if is_own else "ClusterRole"
    head = {"apiVersion": f"{RBAC}/v1", "metadata": {"name": name, **({"namespace": NAMESPACE} if is_own else {})}}
    rules = [
        {
            "apiGroups": [each.group],
            "resources": [each.resource],
            "verbs": [each.verb],
            "resourceNames": [each.name] if each.name else [],
        }
        for each in rights
    ]
    sure(api.create({**head, "kind": kind, "rules": rules}))
    subjects = [{"kind": "ServiceAccount", "name": account, "namespace": NAMESPACE}]
    reference = {"apiGroup": RBAC, "kind": kind, "name": name}
    sure(api.create({**head, "kind": f"{kind}Binding", "roleRef": reference, "subjects": subjects}))


def job_of(site):
    """The Job of the one run, and its Secret."""
    site.operator.until(lambda: bool(site.api.all("batch/v1", "Job", NAMESPACE)), "there is a Job")
    (job,) = site.api.all("batch/v1", "Job", NAMESPACE)
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": job["metadata"]}
    site.operator.until(lambda: site.api.read(secret).is_success, "there is a Secret")
    return job, sure(site.api.read(secret))
