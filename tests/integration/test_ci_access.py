"""The RBAC recipe of docs/pull-requests.md, run as it is written."""

import os
import subprocess
from pathlib import Path

import pytest

from integration.accounts import kubeconfig_of
from integration.control_plane import ControlPlane
from integration.kubectl import Kubectl
from support.commands import invoke
from support.programs import program

pytestmark = [pytest.mark.rig, pytest.mark.slow]


def test_the_account_takes_a_whole_snapshot_and_reads_no_secret(rig, repository, tmp_path):
    section = (repository / "docs/pull-requests.md").read_text(encoding="utf-8").partition("### Give CI read-only")[2]
    recipe = section.split("```")[1].removeprefix("sh")
    path = os.pathsep.join([str(Path(program("kubectl")).parent), os.environ["PATH"]])
    with ControlPlane(rig, tmp_path, components=()) as plane:
        Kubectl(plane)("create", "namespace", "monitoring")
        variables = {**os.environ, "PATH": path, "KUBECONFIG": str(plane.kubeconfig)}
        subprocess.run(["bash", "-eo", "pipefail", "-c", recipe], cwd=repository, env=variables, check=True)
        kubeconfig = kubeconfig_of(plane, "stowplan-ci", "monitoring", tmp_path)
        assert "warning" not in invoke("snapshot", "--kubeconfig", kubeconfig, tmp_path / "cluster.json").stderr

        account = "--as=system:serviceaccount:monitoring:stowplan-ci"
        query = "/api/v1/namespaces/monitoring/services/prometheus-operated:9090/proxy/api/v1/query"
        assert "NotFound" in plane.kubectl("get", "--raw", query, account).stderr
        assert "Forbidden" in plane.kubectl("get", "secrets", account).stderr
