"""Fields that the API has, and those that it has not, at any depth."""

from __future__ import annotations

from typing import Any

import pytest

from conformance.api_fields import TABLE, text
from stowplan_autoscaling.cosim.loading.validation.api_fields import check_fields
from stowplan_autoscaling.inputs.errors import FieldError


def test_the_table_is_that_of_the_pinned_client() -> None:
    """`make crds` writes it."""
    assert TABLE.read_text(encoding="utf-8") == text()


def deployment(**container: Any) -> dict[str, Any]:
    """With one container."""
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web", "labels": {"any.io/label": "x"}, "annotations": {"a": "b"}},
        "spec": {
            "selector": {"matchLabels": {"app": "web"}},
            "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {"nodeSelector": {"disk": "ssd"}, "containers": [{"name": "web", **container}]},
            },
        },
        "status": {"whatever": 1},
    }


CONTAINER = "spec.template.spec.containers[0]"


@pytest.mark.parametrize(
    ("container", "message"),
    [
        ({"resource": {}}, f"{CONTAINER}.resource: unknown field; did you mean resources?"),
        ({"resources": {"request": {}}}, f"{CONTAINER}.resources.request: unknown field; did you mean requests?"),
        ({"readinessProb": {}}, f"{CONTAINER}.readinessProb: unknown field; did you mean readinessProbe?"),
        ({"livenessProbe": {"httpGet": {"prt": 1}}}, f"{CONTAINER}.livenessProbe.httpGet.prt: unknown field; did you"),
        ({"env": [{"name": "A"}, {"nam": "B"}]}, f"{CONTAINER}.env[1].nam: unknown field; did you mean name?"),
    ],
)
def test_a_field_that_the_api_has_not_is_named_with_its_path(container: dict[str, Any], message: str) -> None:
    with pytest.raises(FieldError) as failure:
        check_fields("Deployment", deployment(**container))
    assert str(failure.value).startswith(message)


def test_what_means_nothing_here_is_known_all_the_same() -> None:
    """Names of labels and resources are nobody's fields; a status is the cluster's."""
    check_fields(
        "Deployment",
        deployment(
            image="web:1",
            env=[{"name": "A", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
            resources={"requests": {"cpu": "1", "example.com/gpu": 1}, "limits": None},
            lifecycle={"preStop": {"sleep": {"seconds": 5}}},
            securityContext={"seccompProfile": {"type": "RuntimeDefault"}},
            volumeMounts=[{"name": "data", "mountPath": "/data", "recursiveReadOnly": "Enabled"}],
        ),
    )


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ({"metadata": {"labls": {}}}, "metadata.labls: unknown field; did you mean labels?"),
        ({"bogus": 1}, "bogus: unknown field"),
        ({"spec": {"behavior": {"scaleUp": {"polices": []}}}}, "spec.behavior.scaleUp.polices: unknown field; did you"),
        ({"spec": {"metrics": [{"resource": {"target": {"averageUtilisation": 1}}}]}},
         "spec.metrics[0].resource.target.averageUtilisation: unknown field; did you mean averageUtilization?"),
        ({"spec": {"targetCPUUtilizationPercentage": 60}}, "spec.targetCPUUtilizationPercentage: unknown field"),
    ],
)  # fmt: skip
def test_autoscalers_have_their_fields_too(value: dict[str, Any], message: str) -> None:
    with pytest.raises(FieldError) as failure:
        check_fields("HorizontalPodAutoscaler", {"apiVersion": "autoscaling/v2", **value})
    assert str(failure.value).startswith(message)


def test_a_kind_is_read_in_its_version_and_others_are_not_looked_at() -> None:
    """autoscaling/v1 has one target; nothing is known of kinds of others."""
    spec = {"spec": {"targetCPUUtilizationPercentage": 60}}
    check_fields("HorizontalPodAutoscaler", {"apiVersion": "autoscaling/v1", **spec})
    check_fields("ScaledObject", {"spec": {"triggres": []}})


def test_what_has_another_form_is_left_to_others() -> None:
    """A text where a mapping belongs."""
    check_fields("Deployment", {"metadata": "web", "spec": {"template": [1, None]}})
