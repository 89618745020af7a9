"""The sum of two patches does what the two do one after the other."""

import pytest

from stowplan_autoscaling.questions.patches.patch_sums import overrides, slots_of, sum_of


def merge(version="apps/v1", **spec):
    return {"apiVersion": version, "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec}


def container(name, **requests):
    return {"name": name, "requests": requests}


def operation(verb, path, value):
    return {"op": verb, "path": f"/spec/{path}", "value": value}


IS_APP = operation("test", "containers/0/name", "app")
CUSTOM = "argoproj.io/v1alpha1"


@pytest.mark.parametrize(
    ("earlier", "later", "expected"),
    [
        (merge(replicas=2, paused=True), merge(replicas=3), merge(replicas=3, paused=True)),
        (merge(replicas=2), merge(replicas=None), merge(replicas=None)),
        (
            merge(containers=[container("app", cpu=1, memory=2)]),
            merge(containers=[container("proxy", cpu=4), container("app", cpu=3)]),
            merge(containers=[container("app", cpu=3, memory=2), container("proxy", cpu=4)]),
        ),
        (merge(tolerations=[{"key": "a"}]), merge(tolerations=[{"key": "b"}]), merge(tolerations=[{"key": "b"}])),
        (
            merge(CUSTOM, containers=[container("app")]),
            merge(CUSTOM, containers=[container("proxy")]),
            merge(CUSTOM, containers=[container("proxy")]),
        ),
        (
            [IS_APP, operation("add", "containers/0/cpu", 1)],
            [IS_APP, operation("add", "containers/0/cpu", 2), operation("add", "containers/0/cpuLimit", 3)],
            [IS_APP, operation("add", "containers/0/cpu", 2), operation("add", "containers/0/cpuLimit", 3)],
        ),
        # The second operation would overwrite a new value in the place of the first.
        (
            [operation("add", "limits/cpu", 1), operation("add", "limits", {})],
            [operation("add", "limits/cpu", 2)],
            [operation("add", "limits/cpu", 1), operation("add", "limits", {}), operation("add", "limits/cpu", 2)],
        ),
        (merge(replicas=2), [operation("add", "replicas", 3)], None),
    ],
)
def test_the_later_value_wins_and_lists_merge_as_in_kubernetes(earlier, later, expected):
    assert sum_of(earlier, later) == expected


@pytest.mark.parametrize(
    ("later", "expected"),
    [
        (container("app", cpu=2), True),
        (container("app", cpu=1), False),
        (container("app", memory=2), False),
        (container("proxy", cpu=2), False),
    ],
)
def test_a_patch_overrides_another_only_with_a_new_value_for_the_same_field(later, expected):
    assert overrides(merge(containers=[later]), merge(containers=[container("app", cpu=1)])) == expected


@pytest.mark.parametrize(
    ("patch", "expected"),
    [
        (
            merge(replicas=2, containers=[container("app", cpu=1)]),
            {"spec.replicas": 2, "spec.containers[app].requests.cpu": 1},
        ),
        ([IS_APP, operation("add", "containers/0/requests", {"cpu": 1})], {"spec.containers.0.requests.cpu": 1}),
        ([{"op": "add", "path": "/metadata/labels/a", "value": "b"}, {"op": "remove", "path": "/spec/paused"}], {}),
    ],
)
def test_a_name_a_test_and_the_metadata_set_no_value(patch, expected):
    assert {path: slot.value for path, slot in slots_of(patch).items()} == expected
