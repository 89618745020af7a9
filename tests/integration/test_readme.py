"""The README's commands, run as they are written against a real control plane whose pods run."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from integration.pod_cluster import pod_cluster
from support.programs import program

pytestmark = [pytest.mark.rig, pytest.mark.slow]

ELSEWHERE = ("make demo", "make test", "pip install", "docker build", "IMAGE=", "stowplan tune")
"""tests/test_examples.py runs the demo and tests/test_installed.py pip; `make image-check` builds the image."""

CHANGE = """
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: stowplan-operator, namespace: stowplan-system}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: stowplan-operator}
  minReplicas: 3
  maxReplicas: 3
"""


def test_the_commands_of_the_readme_work(rig, repository, tmp_path):
    readme = (repository / "README.md").read_text(encoding="utf-8")
    commands = re.findall(r"^    ((?:make|pip|docker|helm|kubectl|stowplan) .*|IMAGE=.*)", readme, re.MULTILINE)
    # The cluster has workloads to plan with only after the installation.
    commands = sorted(
        (each for each in commands if not each.startswith(ELSEWHERE)),
        key=lambda each: (each.split()[0], each.startswith("stowplan plan")),
    )
    assert {each.split()[0] for each in commands} == {"helm", "kubectl", "stowplan"}
    folders = [Path(program(name)).parent for name in ("helm", "kubectl")] + [Path(sys.executable).parent]
    for name in ("deploy", "examples"):
        (tmp_path / name).symlink_to(repository / name)
    (tmp_path / "change.yaml").write_text(CHANGE)
    with pod_cluster(rig, None, tmp_path / "cluster") as cluster:
        path = os.pathsep.join([*map(str, folders), os.environ["PATH"]])
        variables = {**os.environ, "PATH": path, "KUBECONFIG": str(cluster.plane.kubeconfig), "IMAGE": "stowplan"}
        for written in commands:
            command = written.replace("deploy/checkout:", "deploy/stowplan-operator:")
            done = subprocess.run(
                ["bash", "-ec", command], cwd=tmp_path, env=variables, capture_output=True, text=True, check=False
            )
            assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
        cluster.wait("pack", Ready="True")
    assert "HPA stowplan-system/stowplan-operator" in done.stdout
