"""examples/gpu-sharing on a real control plane: kube-scheduler and the operator's worker decide the same with it."""

from __future__ import annotations

import contextlib
import json
import subprocess
import sys

import pytest
import yaml

from integration.control_plane import SCHEDULER, ControlPlane
from integration.kube_api import sure
from integration.operator_bench import operator_bench, until
from integration.scheduling_load import make_ready, node, pod
from integration.versions import IS_REFERENCE
from stowplan_operator.resources.convert import Naming, to_profiles

pytestmark = [
    pytest.mark.rig,
    pytest.mark.slow,
    pytest.mark.skipif(not IS_REFERENCE, reason="the example's MutatingAdmissionPolicy needs Kubernetes 1.36"),
]

CARDS = {"gpu-1": "16000,16000", "gpu-2": "24000", "cpu-1": ""}
SIZES = (6000, 12000, 9000, 20000, 3500, 17000, 4000, 1000)
"""MiB. The pod of 17000 finds no card."""


@contextlib.contextmanager
def extender(example, plane):
    """Yields the example's scheduler configuration, with the URL of its running extender."""
    command = [sys.executable, example / "extender.py", "--kubeconfig", plane.kubeconfig, "--port", "0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            configuration = yaml.safe_load((example / "scheduler.yaml").read_text())
            configuration["extenders"][0]["urlPrefix"] = process.stdout.readline().strip()
            yield configuration
        finally:
            process.kill()


def gpu_pod(name, size):
    made = pod(name, "default-scheduler")
    made["spec"]["containers"][0]["resources"]["limits"] = {"example.com/gpumem": str(size)}
    return made


def decisions(example, plane):
    """For each pod in turn: its node and share, or why it is pending."""
    with contextlib.closing(plane.api) as api:
        sure(api.request("DELETE", "/api/v1/nodes"))  # those of the operator's bench
        for name, cards in CARDS.items():
            made = node(name)
            made["metadata"]["annotations"] = {"example.com/gpu-cards": cards}
            sure(api.create(made))
        make_ready(plane, CARDS)
        applied = plane.kubectl("apply", "-f", str(example / "policy.yaml"))
        assert applied.returncode == 0, applied.stderr

        def admitted(manifest):
            return sure(api.request("POST", "/api/v1/namespaces/default/pods?dryRun=All", manifest))["spec"]

        until(lambda: admitted(gpu_pod("probe", 1))["schedulerName"] == "gpu-sharing", "the policy is in force")
        assert admitted(pod("plain", "default-scheduler"))["schedulerName"] == "default-scheduler"
        yield
        for number, size in enumerate(SIZES):
            made = sure(api.create(gpu_pod(f"p{number}", size)))
            until(lambda made=made: sure(api.read(made))["status"].get("conditions"), "the pod is decided")
            found = sure(api.read(made))
            share = found["metadata"].get("annotations", {}).get("example.com/gpu-share")
            yield found["spec"].get("nodeName"), share, found["status"]["conditions"][0].get("message")


def test_kube_scheduler_and_the_worker_share_cards_alike(rig, repository, tmp_path):
    example = repository / "examples/gpu-sharing"
    folder = tmp_path / "theirs"
    folder.mkdir()

    def write(configuration):
        (folder / "scheduler.json").write_text(
            json.dumps({**configuration, "clientConnection": {"kubeconfig": "kubeconfig"}})
        )

    write(yaml.safe_load((example / "scheduler.yaml").read_text()) | {"extenders": []})
    flags = {SCHEDULER: ("--config", "scheduler.json")}
    with ControlPlane(rig, folder, components=(SCHEDULER,), flags=flags) as plane, extender(example, plane) as config:
        steps = decisions(example, plane)
        # Nodes first: the scheduler that starts now has them all before it sees a pod.
        next(steps)
        write(config)
        plane.restart(SCHEDULER)
        theirs = list(steps)

    with operator_bench(rig, repository, tmp_path / "ours") as bench, extender(example, bench.plane) as config:
        steps = decisions(example, bench.plane)
        next(steps)
        (profile,) = to_profiles(config, Naming(name="", take_over=False), {}).documents
        bench.profiles.create("gpu-sharing", **profile["spec"])
        port = config["extenders"][0]["urlPrefix"].rpartition(":")[2]
        allowed = ("--allow-url-network=127.0.0.1", "--allow-url-http", f"--allow-url-port={port}")
        with bench.operator(tmp_path, options=allowed) as operator:
            bench.wait(operator, "gpu-sharing", Ready="True")
            ours = list(steps)

    assert ours == theirs
    assert [share for _, share, _ in ours] == [
        *("gpu-1,0,6000", "gpu-1,1,12000", "gpu-1,0,9000", "gpu-2,0,20000", "gpu-1,1,3500"),
        *(None, "gpu-2,0,4000", "gpu-1,0,1000"),
    ]
    assert ours[5][2].startswith("0/3 nodes are available: 1 node has no GPU, 2 no card has enough free memory.")
