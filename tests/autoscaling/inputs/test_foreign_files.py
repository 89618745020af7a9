"""A snapshot's folder may hold the files of other tools, but no damaged Kubernetes objects."""

import pytest

from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.questions.fitting import Settings, fit, read_objects

NODE = "{apiVersion: v1, kind: Node, metadata: {name: a}, status: {allocatable: {cpu: 8}}}"
CUT_LIST = "apiVersion: v1\nitems:\n- apiVersion: v1\n  kind: Pod\n  metadata:\n    name: "
PRIORITY = '{"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "a"}, "value": %s}'


def skipped_in(folder, text):
    """Load a dump with one more file, and return the warnings about skipped files."""
    (folder / "nodes.yaml").write_text(NODE)
    (folder / "other.yaml").write_text(text)
    skipped = []
    fit(read_objects(str(folder), skip=skipped.append), None, None, Settings(source=str(folder)))
    return skipped


@pytest.mark.parametrize(
    "text",
    [
        '{"level": "info", "kind": "Pod"}\n{"level": "info"}\n',
        "- {kind: Pod, name: shop/web, error: []}",
        "kind: Deployment\nreplicaCount: 2",
        "apiVersion: 1\nkind: dashboard",
        "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration",
    ],
)
def test_a_foreign_file_is_skipped_and_named(tmp_path, text):
    (warning,) = skipped_in(tmp_path, text)
    assert "other.yaml: skipped" in warning


@pytest.mark.parametrize(
    "text",
    [
        f"{CUT_LIST}we",
        f'{CUT_LIST}"we',
        "apiVersion: apps/v1\nkind: Deployment",
        "kind: Pod\nmetadata: {name: web}\nspec: {containers: 3}",
        PRIORITY % "15e-1",
    ],
)
def test_a_damaged_file_fails_the_dump_and_is_named(tmp_path, text):
    with pytest.raises(InputError) as error:
        skipped_in(tmp_path, text)
    assert error.value.source == str(tmp_path / "other.yaml")


@pytest.mark.parametrize("start", ["", "---\n"], ids=["json", "yaml"])
def test_a_whole_number_may_have_an_exponent(tmp_path, start):
    assert skipped_in(tmp_path, start + PRIORITY % "1e+09") == []
    assert repr(read_objects(str(tmp_path))[-1]["value"]) == "1000000000"
