"""The README's commands for a user's own cluster, and those that they print, while another context is current."""

import json
import re
import shlex
import socket
import subprocess
from contextlib import ExitStack, closing
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from integration.control_plane import API_SERVER, HOST, ControlPlane
from integration.kubectl import Kubectl
from integration.recorded_shop import open_shop
from support.commands import invoke
from support.programs import program
from support.prometheus import serving
from support.recorded_cluster import hpa

pytestmark = [pytest.mark.rig, pytest.mark.slow]

CONTEXT = "arn:aws:eks:eu-west-1:123456789012:cluster/staging"


@pytest.fixture
def staging(rig, tmp_path, monkeypatch):
    """Yield kubectl for the shop's cluster. The user's current context is a port on which nobody listens."""
    with ExitStack() as stack:
        flags = {API_SERVER: ("--disable-admission-plugins", "TaintNodesByCondition,ServiceAccount")}
        plane = stack.enter_context(ControlPlane(rig, tmp_path / "plane", components=(), flags=flags))
        bench = SimpleNamespace(kubectl=Kubectl(plane), api=stack.enter_context(closing(plane.api)))
        url = stack.enter_context(serving(open_shop(bench, tmp_path, 2400), tmp_path / "prometheus"))
        closed = stack.enter_context(socket.socket())
        closed.bind((HOST, 0))
        dead = f"https://{HOST}:{closed.getsockname()[1]}"

        config = yaml.safe_load(plane.kubeconfig.read_text())
        config["contexts"][0]["name"] = CONTEXT
        config["clusters"].append({"name": "prod", "cluster": {"server": dead}})
        config["contexts"].append({"name": "prod", "context": {"cluster": "prod", "user": "admin"}})
        config["current-context"] = "prod"
        settings = {"prod": {"prometheus-url": dead}, CONTEXT: {"prometheus-url": url, "prices": "prices.csv"}}
        monkeypatch.chdir(tmp_path)
        Path("prices.csv").write_text("type,price,currency\nsize-4,0.50,EUR\n")
        for variable, content in (("KUBECONFIG", config), ("STOWPLAN_CONFIG", {"contexts": settings})):
            Path(variable).write_text(json.dumps(content))
            monkeypatch.setenv(variable, str(tmp_path / variable))
        monkeypatch.delenv("STOWPLAN_PROMETHEUS_URL", raising=False)
        yield bench.kubectl


def kubectl(command, folder="."):
    subprocess.run([program("kubectl"), *shlex.split(command)[1:]], cwd=folder, check=True)


def follow(command, answers):
    """Run a command and all that it prints, and keep each answer by its command."""
    if command.startswith("kubectl "):
        kubectl(command)
    elif command not in answers:
        assert len(answers) < 15, list(answers)
        answer = answers[command] = invoke(*shlex.split(command)[1:], "-j1", "--seeds=1", "--no-report").stdout
        print(f"$ {command}\n{answer}")
        assert f"This answer is about the context {CONTEXT}." in answer
        assert "USD" not in answer
        for printed in re.findall(r"^ *((?:stowplan|kubectl) .*)", answer, re.MULTILINE):
            follow(printed, answers)


def test_every_printed_command_works_on_the_cluster_that_was_asked_about(staging, repository):
    table = (repository / "README.md").read_text().partition("## Ask about your own cluster")[2]
    commands = re.findall(r"\| `(stowplan [^`]+)` \|", table)[:4]
    assert [command.split()[1] for command in commands] == ["plan", "plan", "tune", "drill"]
    Path("web.yaml").write_text(yaml.safe_dump(hpa("web", 50, maxReplicas=3)))
    answers = {}
    for command in commands:
        follow(f"{command} --context {CONTEXT}", answers)
    assert {command.split()[1] for command in answers if "--kubeconfig" in command} == {"plan", "tune", "drill"}

    # The kept recording finds its context by itself.
    kept = "--snapshot stowplan-plan/recording.stowplan --prices prices.csv"
    follow(f"stowplan plan --quick {kept} --set deploy/search:replicas=4", answers)
    assert staging.get("deployment/search", "-n=shop")["spec"]["replicas"] == 4
    (undo,) = Path("stowplan-plan/undo/proposed").glob("*_*.yaml")
    kubectl(undo.read_text().splitlines()[0].removeprefix("# ").replace("CONTEXT", CONTEXT), undo.parent)
    assert staging.get("deployment/search", "-n=shop")["spec"]["replicas"] == 3

    written = [path for path in Path().glob("stowplan-*/**/*") if path.is_file()]
    assert [path for path in written if CONTEXT.encode() in path.read_bytes()] == []
