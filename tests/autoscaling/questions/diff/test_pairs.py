"""The objects of a base are matched with those of a change, across files and renames."""

import pytest

from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.questions.diff.pairs import changed_pairs
from support.pull_requests import CONFIG, workload


def renamed(value, name):
    return put(value, ("metadata", "name"), name)


def within(namespace, value):
    return put(value, ("metadata", "namespace"), namespace)


def running(name, command):
    return put(workload(name), ("spec", "template", "spec", "containers"), [{"image": "app:1", "command": [command]}])


ADDED_AND_DELETED = [(None, "new"), ("old", None)]


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ([workload("a"), workload("b")], [workload("b"), workload("a")], []),
        ([workload("old")], [workload("new", image="app:2", cpu="2")], [("old", "new")]),
        ([workload("old")], [workload("new", image="other:1")], ADDED_AND_DELETED),
        ([running("old", "serve")], [running("new", "work")], ADDED_AND_DELETED),
        ([workload("old")], [workload("new", "StatefulSet")], ADDED_AND_DELETED),
        ([workload("old")], [within("stage", workload("new"))], ADDED_AND_DELETED),
        ([workload("old", "Job")], [workload("new", "Job")], ADDED_AND_DELETED),
        ([workload("old")], [workload("a"), workload("b")], [(None, "a"), (None, "b"), ("old", None)]),
        (
            [workload("small", cpu="1"), workload("large", cpu="8")],
            [workload("big", cpu="8"), workload("tiny", cpu="1")],
            [("small", "tiny"), ("large", "big")],
        ),
        ([workload()], [within("default", workload())], [("web", "web")]),
        ([renamed(CONFIG, "a-2h8bkg6dtm")], [renamed(CONFIG, "a-5f7c9d4b2t")], [("a-2h8bkg6dtm", "a-5f7c9d4b2t")]),
        (
            [renamed(CONFIG, "a-production")],
            [renamed(CONFIG, "a-playground")],
            [(None, "a-playground"), ("a-production", None)],
        ),
    ],
)
def test_a_rename_keeps_the_kind_the_namespace_the_image_names_and_the_commands(old, new, expected):
    pairs = changed_pairs({"old.yaml": old}, {"new.yaml": new})
    assert [tuple(side and side["metadata"]["name"] for side in (pair.old, pair.new)) for pair in pairs] == expected


def test_an_object_stays_if_one_of_its_two_definitions_is_deleted():
    small = workload(cpu="1")
    large = workload(cpu="8")
    pairs = changed_pairs({"a.yaml": [small], "b.yaml": [large]}, {"a.yaml": [small]})
    assert pairs == [("b.yaml", large, small)]
