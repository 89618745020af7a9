"""Names and probes of containers that an API server refuses."""

from __future__ import annotations

from typing import Any

import pytest

from stowplan_autoscaling.cosim.loading.validation.pods import check_pod
from stowplan_autoscaling.inputs.errors import FieldError

HTTP: dict[str, Any] = {"httpGet": {"path": "/", "port": 80}}
LABEL = "must be lower case letters, digits and '-', 63 at most, with a letter or digit at both ends"


def container(name: Any = "web", **more: Any) -> dict[str, Any]:
    return {"name": name, "image": "web:1", **more}


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ({"containers": [{"image": "x"}]}, "spec.containers[0].name: must be set"),
        ({"containers": [container(""), container()]}, "spec.containers[0].name: must be set"),
        ({"containers": [container(7)]}, "spec.containers[0].name: must be a string, got 7"),
        ({"containers": [container("A B")]}, f'spec.containers[0].name: "A B": {LABEL}'),
        ({"containers": [container("-a")]}, f'spec.containers[0].name: "-a": {LABEL}'),
        ({"containers": [container(), container()]}, 'spec.containers[1].name: "web": occurs twice'),
        (
            {"containers": [container()], "initContainers": [container("first"), container()]},
            'spec.initContainers[1].name: "web": occurs twice',
        ),
        ({"volumes": [{"name": "data"}, {"name": "data"}]}, 'spec.volumes[1].name: "data": occurs twice'),
        ({"volumes": [{"emptyDir": {}}]}, "spec.volumes[0].name: must be set"),
    ],
)
def test_names_are_set_once_and_are_labels(spec: dict[str, Any], message: str) -> None:
    with pytest.raises(FieldError) as failure:
        check_pod(spec, "spec")
    assert str(failure.value) == message


def test_a_name_has_63_characters_at_most() -> None:
    with pytest.raises(FieldError, match=r"spec\.containers\[0\]\.name: .*63 at most"):
        check_pod({"containers": [container("a" * 64)]}, "spec")


@pytest.mark.parametrize(
    ("probe", "message"),
    [
        ({}, "has none: must have one of exec, httpGet, tcpSocket, grpc"),
        ({**HTTP, "exec": {}}, "has exec and httpGet: must have one of exec, httpGet, tcpSocket, grpc"),
        ("often", 'must be a mapping, got "often"'),
    ],
)
def test_a_probe_asks_in_one_way(probe: Any, message: str) -> None:
    with pytest.raises(FieldError) as failure:
        check_pod({"containers": [container(readinessProbe=probe)]}, "spec")
    assert str(failure.value) == f"spec.containers[0].readinessProbe: {message}"


@pytest.mark.parametrize("name", ["livenessProbe", "startupProbe"])
def test_one_success_is_enough_to_live_and_to_start(name: str) -> None:
    """Not to be ready."""
    with pytest.raises(FieldError, match=rf"spec\.containers\[0\]\.{name}\.successThreshold: 5: must be 1"):
        check_pod({"containers": [container(**{name: {**HTTP, "successThreshold": 5}})]}, "spec")
    check_pod({"containers": [container(**{name: {**HTTP, "successThreshold": 1}})]}, "spec")
    check_pod({"containers": [container(readinessProbe={**HTTP, "successThreshold": 5})]}, "spec")


def test_what_is_right_passes() -> None:
    """What has another form is reported by another check."""
    check_pod(
        {
            "containers": [container("a", livenessProbe=HTTP, startupProbe=None), container("a-1")],
            "initContainers": [container("b" * 63)],
            "volumes": [{"name": "a"}, {"name": "0"}],
        },
        "spec",
    )
    check_pod({"containers": {"name": "A B"}, "volumes": ["x"]}, "spec")
