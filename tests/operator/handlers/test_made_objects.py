"""What the operator makes has the IDs of its own pod, and the team's labels."""

import asyncio
import json

import pytest

from stowplan_operator.api.labels import COMMON_LABELS, common_labels
from stowplan_operator.handlers.simulations.jobs import _job_spec
from stowplan_operator.handlers.simulations.runner.messages import Request
from stowplan_operator.handlers.workers import deployments
from stowplan_operator.handlers.workers.deployments import DeploymentSettings, objects_of, with_inherited
from stowplan_operator.handlers.workers.groups import GroupPlan

PLAN = GroupPlan(name="batch", text="{}", replicas=2, runtime="Deployment")
REQUEST = Request(name="x", spec={}, seconds=60, memory=1 << 30)
RESTRICTED = {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
IMAGE_IDS = {"runAsUser": 65532, "runAsGroup": 65532}


def templates(settings):
    """Return the pod templates of a worker and of a Job."""
    return objects_of(PLAN, settings)["Deployment"]["spec"]["template"], _job_spec("job", REQUEST, settings)["template"]


def contexts(monkeypatch, of_pod, of_container, name="own"):
    containers = [{"name": "mesh", "securityContext": {"runAsUser": 1337}}]
    containers.append({"name": "operator", "securityContext": of_container})

    async def list_all(*_):
        return [{"metadata": {"name": name}, "spec": {"securityContext": of_pod, "containers": containers}}], "1"

    monkeypatch.setattr(deployments, "list_all", list_all)
    settings = asyncio.run(with_inherited(None, DeploymentSettings(namespace="n", operator_pod="own")))
    return [template["spec"]["securityContext"] for template in templates(settings)]


@pytest.mark.parametrize(
    ("of_pod", "of_container", "ids"),
    [
        (IMAGE_IDS, {}, IMAGE_IDS),
        (RESTRICTED, {}, {}),
        # OpenShift puts the user on the container, and fsGroup on the pod.
        ({"fsGroup": 1000900000}, {"runAsUser": 1000900000}, {"fsGroup": 1000900000, "runAsUser": 1000900000}),
        (IMAGE_IDS, {"runAsUser": 7}, {"runAsUser": 7, "runAsGroup": 65532}),
    ],
)
def test_pods_name_the_ids_that_the_operators_pod_names(monkeypatch, of_pod, of_container, ids):
    assert contexts(monkeypatch, of_pod, of_container) == [RESTRICTED | ids] * 2


@pytest.mark.parametrize(("name", "user"), [("another", 7), ("own", 0)])
def test_without_a_pod_of_its_own_or_as_root_they_name_the_images_user(monkeypatch, name, user):
    expected = [RESTRICTED | IMAGE_IDS, RESTRICTED | {"runAsUser": 65532}]
    assert contexts(monkeypatch, {"runAsUser": user}, {}, name) == expected


def test_a_workers_objects_take_the_labels_but_keep_their_own_and_their_selectors():
    common = {"team": "a", "tier": "any", "app.kubernetes.io/name": "other"}
    pod = {"labels": {"tier": "control", "argocd.argoproj.io/instance": "app"}}
    plain = objects_of(PLAN, DeploymentSettings(namespace="n"))
    made = objects_of(PLAN, DeploymentSettings(namespace="n", labels=common, pod=pod))
    assert len(made) == 3
    for kind, value in made.items():
        assert value["metadata"]["labels"] == plain[kind]["metadata"]["labels"] | {"team": "a", "tier": "control"}
        assert value.get("spec", {}).get("selector") == plain[kind].get("spec", {}).get("selector")
    (variable,) = made["Deployment"]["spec"]["template"]["spec"]["containers"][0]["env"]
    assert common_labels({variable["name"]: variable["value"]}) == common | {"tier": "control"}


def test_a_job_takes_only_what_turns_an_injection_off_from_the_workers():
    labels = {"sidecar.istio.io/inject": "false", "istio.io/dataplane-mode": "none"}
    annotations = {"linkerd.io/inject": "disabled"}
    pod = {
        "labels": labels | {"tier": "control", "public": "false"},
        "annotations": annotations | {"prometheus.io/scrape": "true", "vault.hashicorp.com/agent-inject": "true"},
    }
    own = templates(DeploymentSettings(namespace="n"))[1]["metadata"]["labels"]
    _, job = templates(DeploymentSettings(namespace="n", labels={"team": "a"}, pod=pod))
    assert job["metadata"] == {"labels": own | labels | {"team": "a"}, "annotations": annotations}


def test_the_instance_labels_of_argo_cd_are_never_copied():
    labels = {"team": "a", "app.kubernetes.io/instance": "app", "argocd.argoproj.io/instance": "app"}
    assert common_labels({COMMON_LABELS: json.dumps(labels)}) == {"team": "a"}


@pytest.mark.parametrize("text", ["team=a", '{"team": 1}', "[]"])
def test_labels_that_are_no_json_object_of_strings_are_refused(text):
    with pytest.raises(ValueError, match="STOWPLAN_COMMON_LABELS: must be a JSON object of strings"):
        common_labels({COMMON_LABELS: text})
