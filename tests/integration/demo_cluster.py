"""The bookshop's profile on a real control plane, from kubectl apply to pods that are placed: `make demo-cluster`.

    python tests/integration/demo_cluster.py [--keep]

Starts etcd, API server, controllers and kube-scheduler on loopback, with Nodes that have no
kubelet; installs deploy/kustomize/default; runs the operator as a process with the token of its ServiceAccount; then
does with kubectl what a user does, and prints it. --keep leaves everything running until Ctrl-C, to look around.

Exit codes: 0 all pods are placed as the profile says, 1 they are not, 3 a program that it needs is not built.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

TESTS: Final = Path(__file__).resolve().parent.parent
REPOSITORY: Final = TESTS.parent
sys.path.insert(0, str(TESTS))  # as a program it has only its own folder on the path

from conftest import build_folder  # noqa: E402
from integration.accounts import kubeconfig_of  # noqa: E402
from integration.control_plane import CONTROLLER_MANAGER, HOST, SCHEDULER, ControlPlane, ControlPlaneError  # noqa: E402
from integration.demo_gate import show_gate, wait_for_run  # noqa: E402
from integration.demo_pool import POOL_OPTIONS, show_pool  # noqa: E402
from integration.demo_review import show_review  # noqa: E402
from integration.kubectl import Kubectl, KubectlError  # noqa: E402
from integration.operator_process import NAMESPACE, OperatorProcess  # noqa: E402
from integration.simulation_bench import PATIENCE  # noqa: E402
from integration.stowplan_process import ProcessError  # noqa: E402

BOOKSHOP: Final = REPOSITORY / "examples/bookshop"
PROFILE: Final = "batch-packer"
GROUP: Final = "default"
"""Of workers: what a profile gets that names none."""

JOBS: Final = 10
ON_ONE_NODE: Final = 7
"""Jobs of one core on a node of eight, of which 7.82 can be had."""

EXCERPT: Final = (
    "scheduler_schedule_attempts_total",
    "scheduler_pending_pods",
    "scheduler_cache_size",
    "scheduler_scheduling_attempt_duration_seconds_count",
    "scheduler_scheduling_attempt_duration_seconds_sum",
)


class DemoError(Exception):
    """The cluster is not as the demo wants to show it."""


def install(kubectl: Kubectl) -> None:
    """What a user does in any cluster. The pods of the operator would need an image: it runs here, as a process."""
    print("== Install ==")
    show(kubectl, "apply", "--kustomize", str(REPOSITORY / "deploy/kustomize/default"), quiet=True)
    rbac = REPOSITORY / "deploy/kustomize/components/live-simulations/rbac.yaml"
    show(kubectl, "apply", "--filename", str(rbac), quiet=True)
    kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=50s")
    kubectl("scale", "deployment/stowplan-operator", "--namespace", NAMESPACE, "--replicas=0")
    print("(there is no image here: the operator's Deployment is scaled to 0, and the operator runs as a process, with")
    print(" the token and RBAC permissions of its ServiceAccount. The nodes have no kubelet, so no pod starts)")


def show(kubectl: Kubectl, *arguments: str, quiet: bool = False) -> None:
    """Run kubectl; show what was typed and what came, or how many lines of it. Raises KubectlError."""
    print(f"$ kubectl {' '.join(arguments)}".replace(f"{REPOSITORY}/", ""))
    output = kubectl(*arguments)
    print(f"{len(output.splitlines())} objects" if quiet else output.rstrip())


class Bookshop:
    """The shop in one cluster. `work`: the operator's folder."""

    def __init__(self, kubectl: Kubectl, work: Path) -> None:
        self._kubectl = kubectl
        self._work = work

    def run(self) -> None:
        """The bookshop. Raises DemoError."""
        print("\n== A profile, applied with kubectl ==")
        show(self._kubectl, "apply", "--filename", str(BOOKSHOP / "profile.yaml"))
        show(self._kubectl, "wait", "--for=condition=Ready", f"sprof/{PROFILE}", "--timeout=50s")
        print("\n== The storefront for kube-scheduler, image resizing for the profile ==")
        files = (BOOKSHOP / "workloads.yaml", BOOKSHOP / "cluster/jobs.yaml")
        show(self._kubectl, "apply", *(f"--filename={file}" for file in files))
        self._show_placement()
        print("\n== The profile ==")
        self._wait_figures()
        show(self._kubectl, "get", "sprof", "--output", "wide")
        print("\n== Metrics of its worker: kube-scheduler's names ==")
        print(self._metrics())

    def _show_placement(self) -> None:
        """Who placed what where, by the events that the schedulers wrote. Raises DemoError."""
        pods = self._placed()
        events = self._kubectl.get("events.events.k8s.io", "--namespace", "bookshop")["items"]
        by = {
            each["regarding"]["name"]: each["reportingController"] for each in events if each["reason"] == "Scheduled"
        }
        counted = Counter((pod["spec"]["nodeName"], by.get(pod["metadata"]["name"], "?")) for pod in pods)
        nodes = sorted(each["metadata"]["name"] for each in self._kubectl.get("nodes")["items"])
        schedulers = sorted({scheduler for _, scheduler in counted})
        print("\npods by node and by the scheduler that placed them:")
        print(f"  {'NODE':<12}" + "".join(f"{name:>20}" for name in schedulers))
        for node in nodes:
            print(f"  {node:<12}" + "".join(f"{counted[node, name] or '-':>20}" for name in schedulers))
        packed = sorted((counted[node, PROFILE] for node in nodes if node.startswith("batch")), reverse=True)
        if packed != [ON_ONE_NODE, JOBS - ON_ONE_NODE, 0]:
            raise DemoError(f"the Jobs are not packed: {packed} on the batch nodes")
        print(f"The Jobs fill one batch node before they open the next: {packed[0]} + {packed[1]} + {packed[2]}.")

    def _placed(self) -> list[dict[str, dict[str, str]]]:
        """All pods of the bookshop, once each has a node and an event says who placed it. Raises DemoError."""
        deadline = time.monotonic() + 60
        while True:
            # Events first: a pod that one tells of has its node in what is read after it.
            events = self._kubectl.get("events.events.k8s.io", "--namespace", "bookshop")["items"]
            pods = self._kubectl.get("pods", "--namespace", "bookshop")["items"]
            told = {each["regarding"]["name"] for each in events if each["reason"] == "Scheduled"}
            missing = [pod["metadata"]["name"] for pod in pods if pod["metadata"]["name"] not in told]
            if len(pods) >= JOBS + 5 and not missing:
                return list(pods)
            if time.monotonic() > deadline:
                raise DemoError(f"{len(pods)} pods are there; without a node: {', '.join(missing) or 'none'}")
            time.sleep(0.3)

    def _wait_figures(self) -> None:
        """Figures are written into a profile's status when they change, and at most every 30 s."""
        deadline = time.monotonic() + PATIENCE
        while time.monotonic() < deadline:
            status = self._kubectl.get("sprof", PROFILE).get("status", {})
            if status.get("utilizationPercent", 0) > 0 and status.get("work", {}).get("pods", 0) >= JOBS:
                return
            time.sleep(0.5)
        raise DemoError(f"the status of {PROFILE} does not show the {JOBS} pods that it placed")

    def _metrics(self) -> str:
        port = json.loads((self._work / f"{GROUP}.ready").read_text(encoding="utf-8"))["port"]
        with urllib.request.urlopen(f"http://{HOST}:{port}/metrics", timeout=10) as answer:
            lines = answer.read().decode().splitlines()
        return "\n".join(line for line in lines if line.startswith(EXCERPT) and not line.endswith(" 0.0"))


def ask(kubectl: Kubectl, operator: OperatorProcess) -> None:
    """Ask the operator what the profile saves. Raises KubectlError, ProcessError."""
    print("\n== What does the profile save? A Simulation of this cluster, with an hour of Jobs ==")
    finished = (REPOSITORY / "examples/gate", REPOSITORY / "examples/node-pool", BOOKSHOP / "cluster/jobs.yaml")
    show(kubectl, "delete", *(f"--filename={path}" for path in finished), quiet=True)
    kubectl("delete", "pods", "--namespace=bookshop", "--selector=app=image-resize", "--force")
    show(kubectl, "apply", "--filename", str(BOOKSHOP / "cluster/question.yaml"))

    def status() -> dict[str, Any]:
        return dict(kubectl.get("sim", "packing-jobs").get("status", {}))

    wait_for_run(operator, status, lambda: "completionTime" in status().get("result", {}), "the question is answered")
    show(kubectl, "get", "sim")
    if "lastResult" not in status():
        raise DemoError(status()["result"]["message"])


def play(rig: Path, folder: Path, *, keep: bool) -> None:
    """Start everything, show it, stop everything. Raises ControlPlaneError, DemoError, KubectlError, ProcessError."""
    show_review(rig, REPOSITORY, folder / "review", show)
    work = folder / "work"
    components = (CONTROLLER_MANAGER, SCHEDULER)
    # No kubelet sends heartbeats, and the nodes must stay Ready all the same.
    flags = {CONTROLLER_MANAGER: ("--node-monitor-grace-period=24h",)}
    with ControlPlane(rig, folder, components=components, flags=flags) as plane:
        kubectl = Kubectl(plane)
        kubectl("apply", "--filename", str(BOOKSHOP / "cluster/nodes.yaml"))
        install(kubectl)
        kubeconfig = kubeconfig_of(plane, "stowplan-operator", NAMESPACE, folder)
        options = ("--work-dir", str(work), "--simulation-live", *POOL_OPTIONS)
        with OperatorProcess(plane, folder, kubeconfig=kubeconfig, options=options, lease=()) as operator:
            operator.patience = PATIENCE
            operator.wait_acting()
            Bookshop(kubectl, work).run()
            show_gate(kubectl, show, operator, REPOSITORY / "examples/gate")
            show_pool(kubectl, show, operator, REPOSITORY / "examples/node-pool")
            ask(kubectl, operator)
            if keep:
                print(f"\nIt runs until Ctrl-C: export KUBECONFIG={plane.kubeconfig}", flush=True)
                with contextlib.suppress(KeyboardInterrupt):
                    signal.pause()
            operator.stop()


def main(arguments: Sequence[str]) -> int:
    """Returns the exit code."""
    parser = argparse.ArgumentParser(prog="make demo-cluster", description=str(__doc__).split("\n", 1)[0])
    parser.add_argument("--keep", action="store_true", help="leave it running until Ctrl-C")
    keep = parser.parse_args(arguments).keep
    rig = Path(os.environ.get("STOWPLAN_RIG") or build_folder() / "rig")
    if not os.access(rig, os.X_OK):
        print("demo-cluster: there is no control plane; `make demo-cluster` installs or builds one", file=sys.stderr)
        return 3
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
    folder = Path(tempfile.mkdtemp(prefix="stowplan-demo-"))
    began = time.monotonic()
    try:
        play(rig, folder, keep=keep)
    except (ControlPlaneError, DemoError, KubectlError, ProcessError, subprocess.TimeoutExpired) as error:
        # The later lines of a ProcessError are the end of the log.
        problem = str(error).partition(":\n")[0] if isinstance(error, ProcessError) else error
        print(f"demo-cluster: {problem}\n  the logs are in {folder}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        shutil.rmtree(folder, ignore_errors=True)
        print("demo-cluster: interrupted; everything is stopped", file=sys.stderr)
        return 130
    shutil.rmtree(folder, ignore_errors=True)
    print(f"\nCleaned up. It took {time.monotonic() - began:.0f} s.")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
