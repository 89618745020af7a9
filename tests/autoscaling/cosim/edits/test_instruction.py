"""An edit is worded as an instruction."""

import pytest

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.edits.instruction import instruction


def edit(old, new, name="web", kind="Deployment"):
    head = {"apiVersion": "v1", "kind": kind, "metadata": {"namespace": "shop", "name": name}}
    return ObjectEdit("", head | {"spec": old}, head | {"spec": new})


def sized(**resources):
    return {"template": {"spec": {"containers": [{"name": "app", "resources": resources}]}}}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ({"replicas": 9}, {"replicas": 10}, "raise replicas from 9 to 10"),
        (
            sized(requests={"cpu": "1"}),
            sized(requests={"cpu": "900m"}),
            "lower the CPU request of container app from 1 to 900m",
        ),
        (
            sized(limits={"memory": "512Mi"}),
            sized(limits={"memory": "1Gi"}),
            "raise the memory limit of container app from 512Mi to 1Gi",
        ),
        (
            {"disruption": {"consolidateAfter": "30s"}},
            {"disruption": {"consolidateAfter": "5m"}},
            "raise consolidateAfter from 30s to 5m",
        ),
        ({"schedulerName": "a"}, {"schedulerName": "b"}, "change schedulerName from a to b"),
        ({"max": 3}, {"max": 5}, "raise the maximum size from 3 to 5"),
        ({"minAvailable": 2}, {"maxUnavailable": 1}, "remove minAvailable and set maxUnavailable to 1"),
    ],
)
def test_the_verb_follows_the_amounts_and_not_their_spelling(old, new, expected):
    assert instruction([edit(old, new)], ["Deployment shop/web"]) == expected


@pytest.mark.parametrize(
    ("replicas", "expected"),
    [
        ({"a": 2, "b": 2}, "set replicas to 2"),
        ({"a": 2, "c": 2}, "set replicas to 2 in Deployment shop/a, Deployment shop/c"),
        ({"a": 2, "b": 3}, "set replicas to 2 in Deployment shop/a. Set replicas to 3 in Deployment shop/b"),
        (
            {"a": 2, "b": 3, "c": 4, "d": 5},
            (
                "set replicas to 2 in Deployment shop/a. Set replicas to 3 in Deployment shop/b. "
                "Set replicas to 4 in Deployment shop/c. Do likewise in the others"
            ),
        ),
    ],
)
def test_objects_are_named_if_the_reader_does_not_know_them_or_their_edits_differ(replicas, expected):
    edits = [edit({"paused": False}, {"paused": False, "replicas": count}, name) for name, count in replicas.items()]
    assert instruction(edits, ["Deployment shop/a", "Deployment shop/b"]) == expected
