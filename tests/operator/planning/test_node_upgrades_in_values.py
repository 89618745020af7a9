"""The versions in talhelper's files upgrade the nodes, and are no release of an application."""

from pathlib import Path

import pytest
import yaml

from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.questions.diff.values import bearing_of_value
from support.commands import invoke
from support.pull_requests import workload

TALHELPER = {"clusterName": "home", "endpoint": "https://10.0.0.2:6443", "nodes": [{"hostname": "n1"}]}


@pytest.mark.parametrize(
    ("others", "key", "bearing"),
    [
        (TALHELPER, "talosVersion", "unknown"),
        (TALHELPER, "kubernetesVersion", "unknown"),
        ({"talosVersion": "v1.12.7"}, "kubernetesVersion", "unknown"),
        ({"TALOS_VERSION": "v1.12.7"}, "KUBERNETES_VERSION", "unknown"),
        ({"clusterName": "home"}, "kubernetesVersion", "release"),
        ({"talosVersion": "v1.12.7"}, "appVersion", "release"),
    ],
)
def test_an_upgrade_with_talhelper_is_no_release(others, key, bearing):
    (leaf,) = changed_leaves(others | {key: "v1.33.1"}, others | {key: "v1.34.1"})
    assert bearing_of_value(leaf, 0) == bearing


def test_the_next_step_of_an_upgrade_is_a_test_cluster(write):
    inputs, _, _ = write([workload()], [], [])
    for side, version in (("old", "v1.12.7"), ("new", "v1.13.6")):
        Path(side).mkdir()
        Path(side, "web.yaml").write_text(yaml.safe_dump(workload()))
        Path(side, "talconfig.yaml").write_text(yaml.safe_dump(TALHELPER | {"talosVersion": version}))
    files = "--snapshot", inputs.snapshot, "--base", "old", "-f", "new"
    text = invoke("plan", "--quick", "--no-prometheus", "--no-report", *files).stdout
    assert text.startswith("Not evaluated")
    assert "Next: try the Talos settings on a test cluster." in text
