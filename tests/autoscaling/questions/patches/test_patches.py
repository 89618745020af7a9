"""An edit becomes patches that mean the same to kubectl and Kustomize, and its undo tests what it replaces."""

import pytest

from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.questions.patches.patches import Patch, patches_of
from support.pull_requests import workload

POD = "/spec/template/spec"
WEB = workload(replicas=2)
ADDRESS = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}}
SPOT = {"key": "spot", "operator": "Exists"}
GPU = {"key": "gpu", "operator": "Exists"}


def pod(value=WEB, **fields):
    """Return a workload with other fields in its pod spec."""
    return put(value, ("spec", "template", "spec"), value["spec"]["template"]["spec"] | fields)


def images(value=WEB, **by_name):
    return pod(value, containers=[{"name": name, "image": image} for name, image in by_name.items()])


def labelled(labels):
    return put(WEB, ("metadata", "labels"), labels)


def strategic(**spec):
    return Patch("strategic", ADDRESS | {"spec": spec})


def json_patch(*operations):
    """Return the patch of operations that are each a verb, a path and perhaps a value."""
    return Patch("json", [dict(zip(("op", "path", "value"), each, strict=False)) for each in operations])


ROLLOUT = WEB | {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout"}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (WEB, WEB, []),
        (WEB, None, [Patch("delete", ADDRESS | {"$patch": "delete"})]),
        (WEB, workload(replicas=3), [strategic(replicas=3)]),
        (WEB, workload(), [strategic(replicas=None)]),
        # Containers merge by name, and Kustomize would move one that is named alone to the front.
        (
            images(a="a:1", b="b:1", c="c:1"),
            images(a="a:1", b="b:2", c="c:1"),
            [strategic(template={"spec": {"containers": [{"name": "a"}, {"name": "b", "image": "b:2"}]}})],
        ),
        # Tolerations have no merge key, so a patch replaces the list.
        (
            pod(tolerations=[SPOT]),
            pod(tolerations=[SPOT, GPU]),
            [strategic(template={"spec": {"tolerations": [SPOT, GPU]}})],
        ),
        (pod(tolerations=[SPOT]), pod(tolerations=[]), [strategic(template={"spec": {"tolerations": None}})]),
        # The API server refuses Recreate beside the rollingUpdate that it has filled in.
        (
            WEB,
            put(WEB, ("spec", "strategy"), {"type": "Recreate"}),
            [strategic(strategy={"type": "Recreate", "rollingUpdate": None})],
        ),
    ],
)
def test_a_merge_patch_names_only_what_changes(old, new, expected):
    assert patches_of(old, new) == expected


def test_a_custom_resource_takes_no_strategic_merge_patch():
    (patch,) = patches_of(ROLLOUT, put(ROLLOUT, ("spec", "replicas"), 3))
    assert (patch.form, patch.body["spec"]) == ("merge", {"replicas": 3})


@pytest.mark.parametrize(
    ("old", "new", "operations"),
    [
        # A merge patch would replace the containers of a custom resource, with the values that a snapshot withholds.
        (
            images(ROLLOUT, a="a:1", b="b:1"),
            images(ROLLOUT, a="a:1", b="b:2"),
            [("test", f"{POD}/containers/1/name", "b"), ("add", f"{POD}/containers/1/image", "b:2")],
        ),
        # Each removal shifts the later indexes.
        (
            images(a="a:1", b="b:1", c="c:1"),
            images(b="b:1"),
            [
                ("test", f"{POD}/containers/2/name", "c"),
                ("remove", f"{POD}/containers/2"),
                ("test", f"{POD}/containers/0/name", "a"),
                ("remove", f"{POD}/containers/0"),
            ],
        ),
        (
            images(a="a:1", c="c:1"),
            images(a="a:1", b="b:1", c="c:1"),
            [("add", f"{POD}/containers/1", {"name": "b", "image": "b:1"})],
        ),
        # RFC 6901 escapes a slash, and by RFC 6902 the removal of an absent label would fail.
        (
            labelled({"example.com/team": "a", "tier": "web"}),
            labelled({"tier": "web"}),
            [("add", "/metadata/labels/example.com~1team", "a"), ("remove", "/metadata/labels/example.com~1team")],
        ),
    ],
)
def test_a_json_patch_does_what_a_merge_patch_cannot(old, new, operations):
    assert patches_of(old, new) == [json_patch(*operations)]


def test_an_annotation_is_merged_since_a_snapshot_does_not_show_whether_there_are_others():
    new = put(workload(replicas=3), ("metadata", "annotations"), {"note": "x"})
    assert patches_of(WEB, new, prefers_json=True) == [
        json_patch(("add", "/spec/replicas", 3)),
        Patch("strategic", ADDRESS | {"metadata": {"name": "web", "annotations": {"note": "x"}}}),
    ]


@pytest.mark.parametrize(
    ("changed", "restored", "expected"),
    [
        (workload(replicas=3), WEB, strategic(replicas=2)),
        # Somebody may have added another key since.
        (pod(nodeSelector={"pool": "a"}), WEB, strategic(template={"spec": {"nodeSelector": {"pool": None}}})),
        (
            pod(tolerations=[SPOT, GPU]),
            pod(tolerations=[SPOT]),
            json_patch(("test", f"{POD}/tolerations/1", GPU), ("remove", f"{POD}/tolerations/1")),
        ),
        (
            WEB,
            pod(tolerations=[SPOT]),
            json_patch(("test", f"{POD}/tolerations", None), ("add", f"{POD}/tolerations", [SPOT])),
        ),
    ],
)
def test_an_undo_leaves_later_edits_or_fails(changed, restored, expected):
    assert patches_of(changed, restored, is_undo=True) == [expected]
