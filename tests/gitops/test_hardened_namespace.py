"""The chart, separate workers and a Job run under Pod Security, a range of user IDs and a required label."""

import json
from contextlib import contextmanager

import pytest

from deploy.manifests import OWN_NAMESPACE
from gitops.helm import CHART, helm
from integration.kube_api import sure
from integration.pod_cluster import pod_cluster
from integration.simulation_bench import PATIENCE, TINY, conditions, simulation, status_of

pytestmark = [pytest.mark.rig, pytest.mark.slow]

USER = 1000900000
IDS = {"runAsUser": USER, "runAsGroup": USER, "fsGroup": USER}
VALUES = {
    "commonLabels": {"team": "platform", "app.kubernetes.io/instance": "stowplan"},
    "operator": {"replicas": 1, "podSecurityContext": IDS},
    "workers": {"runtime": "deployment", "pod": {"labels": {"tier": "control"}}},
    "simulations": {"jobs": {"enabled": True}},
}
MADE = ("configmaps", "deployments", "poddisruptionbudgets", "leases", "jobs", "secrets", "pods")
IS_OURS = f"request.userInfo.username.startsWith('system:serviceaccount:{OWN_NAMESPACE}:')"
IN_A_JOB = {**TINY, "run": {"executor": "Job"}}


def policy(name, resources, expression):
    """Return a policy for Stowplan's namespace and its binding, as JSON. Its refusals say "it breaks NAME"."""
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "resources": resources}
    namespaces = {"matchLabels": {"kubernetes.io/metadata.name": OWN_NAMESPACE}}
    specs = {
        "ValidatingAdmissionPolicy": {
            "matchConstraints": {"resourceRules": [rule], "namespaceSelector": namespaces},
            "validations": [{"expression": expression, "message": f"it breaks {name}"}],
        },
        "ValidatingAdmissionPolicyBinding": {"policyName": name, "validationActions": ["Deny"]},
    }
    common = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": name}}
    items = [{**common, "kind": kind, "spec": spec} for kind, spec in specs.items()]
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items})


@contextmanager
def enforced(cluster, name, resource, expression):
    """Refuse what fails an expression, from the start of the block to its end."""
    manifest = policy(name, [resource, "serviceaccounts"], f"object.metadata.name != '{name}' && ({expression})")
    cluster.kubectl("create", "--filename=-", stdin=manifest)
    probe = ("create", "serviceaccount", name, "--dry-run=server", f"--namespace={OWN_NAMESPACE}")
    cluster.until(lambda: f"it breaks {name}" in cluster.kubectl.run(*probe).stderr, "the policy is in force")
    yield
    cluster.kubectl("delete", "--filename=-", stdin=manifest)


@pytest.fixture(scope="module")
def cluster(rig, tmp_path_factory):
    with pod_cluster(rig, None, tmp_path_factory.mktemp("hardened")) as made:
        made.kubectl("create", "namespace", OWN_NAMESPACE)
        made.kubectl("label", "namespace", OWN_NAMESPACE, "pod-security.kubernetes.io/enforce=restricted")
        in_range = " && ".join(f"object.spec.securityContext.?{name}.orValue(0) >= {USER}" for name in IDS)
        made.kubectl("create", "--filename=-", stdin=policy("id-range", ["pods"], in_range))
        # Helm's own Secret and kube-root-ca.crt have no label.
        has_team = f"'team' in object.metadata.?labels.orValue({{}}) || !(object.kind == 'Pod' || {IS_OURS})"
        made.kubectl("create", "--filename=-", stdin=policy("team-label", MADE, has_team))
        with enforced(made, "later-policy", "pods", "true"):
            helm(
                "install",
                "stowplan",
                CHART,
                "--wait",
                "--timeout=240s",
                values=VALUES,
                kubeconfig=made.plane.kubeconfig,
            )
        yield made


def wait_succeeded(cluster, name):
    cluster.until(lambda: "completionTime" in status_of(cluster.api, name).get("result", {}), "it ends", PATIENCE)
    result = status_of(cluster.api, name)["result"]
    assert conditions(status_of(cluster.api, name))["Succeeded"] == "True Completed", result
    assert result["report"], result


def test_separate_workers_and_a_job_run(cluster):
    cluster.profiles.create("pack", workers={"group": "pair", "replicas": 2})
    cluster.wait("pack", Ready="True")
    cluster.wait_bound_once(cluster.create_pods("pack", "hardened", 1))
    selected = ("--namespace", OWN_NAMESPACE, "--selector=team=platform,tier=control,!app.kubernetes.io/instance")
    kinds = {item["kind"] for item in cluster.kubectl.get(",".join(MADE), *selected)["items"]}
    assert kinds == {"ConfigMap", "Deployment", "PodDisruptionBudget", "Lease", "Pod"}

    sure(cluster.api.create(simulation("in-a-job", IN_A_JOB)))
    wait_succeeded(cluster, "in-a-job")


@pytest.mark.further_case
def test_a_job_without_a_pod_names_the_policy_and_goes_on_waiting(cluster):
    with enforced(cluster, "no-jobs", "pods", "!object.metadata.name.startsWith('stowplan-simulation-')"):
        sure(cluster.api.create(simulation("refused", IN_A_JOB)))
        policy_name = "ValidatingAdmissionPolicy 'no-jobs'"
        cluster.until(lambda: policy_name in json.dumps(status_of(cluster.api, "refused")), "it says why")
        # A policy's own message can quote any part of the pod.
        assert "it breaks" not in json.dumps(status_of(cluster.api, "refused"))
        assert conditions(status_of(cluster.api, "refused"))["Succeeded"] == "Unknown Running"
    wait_succeeded(cluster, "refused")


@pytest.mark.further_case
def test_a_store_that_is_refused_is_quoted_and_holds_back_only_new_specs(cluster):
    cluster.profiles.create("older")
    cluster.wait("older", Ready="True")
    with enforced(cluster, "no-store", "configmaps", "object.metadata.name != 'stowplan-accepted'"):
        cluster.profiles.create("newer")
        cluster.wait("newer", Ready="False StoreRefused")
        assert "it breaks no-store" in str(cluster.status("newer")["conditions"])
        cluster.wait("older", Ready="True", Degraded="True StoreRefused")
        cluster.wait_bound_once(cluster.create_pods("older", "unstored", 1))
    cluster.wait("newer", Ready="True")
    cluster.wait("older", Degraded="False")
