"""`make test-kubelet`: run the kind suite on the contained node. Arguments are passed to pytest."""

from __future__ import annotations

import shutil
import signal
import subprocess
import sys
from pathlib import Path

import yaml

from conftest import REPOSITORY, build_folder
from image.podman import IMAGE, podman
from live.kubelet.node import HERE, Node, NodeError, running_node
from stowplan_scheduler import __version__

KIND = REPOSITORY / "deploy/kind"
LOGS = REPOSITORY / "build/test-kubelet"
NEEDS_DNS = "tests/end_to_end/checks.py::test_a_live_question_reads_prometheus"


def load_images(node: Node) -> None:
    """Load Stowplan's image, and this machine's builds of the programs whose images kind would pull."""
    ctr = ("ctr", "--address", node.state / "containerd.sock", "--namespace", "k8s.io", "images")
    archive = node.state / "loaded.tar"

    def load(*command: str | Path) -> None:
        with archive.open("wb") as file:
            subprocess.run(command, stdout=file, check=True)
        node.run(*ctr, "import", archive)

    load(*podman("save", "--quiet", IMAGE))
    node.run(*ctr, "tag", IMAGE, f"docker.io/library/stowplan:{__version__}")
    for each in yaml.safe_load_all((KIND / "monitoring.yaml").read_text()):
        if each["kind"] == "Deployment":
            (container,) = each["spec"]["template"]["spec"]["containers"]
            load(HERE / "pack.sh", container["image"], node.run("which", container["name"]).strip())


def run_suite(node: Node, arguments: list[str]) -> int:
    variables = (
        f"STOWPLAN_KUBECONFIG={node.state / 'kubeconfig'}",
        f"STOWPLAN_BUILD={build_folder().parent}",
        "STOWPLAN_REQUIRE_ORACLE=1",
        f"TMPDIR={node.state}",
    )
    try:
        return node.call("env", *variables, KIND / "install.sh", "test", "--deselect", NEEDS_DNS, *arguments)
    finally:
        dump = ("cluster-info", "dump", "--all-namespaces", "--output-directory", LOGS / "cluster")
        node.call("kubectl", *dump, "--request-timeout=30s")


def main() -> int:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    shutil.rmtree(LOGS, ignore_errors=True)
    try:
        with running_node(LOGS, like_kind=True) as node:
            load_images(node)
            return run_suite(node, sys.argv[1:])
    except NodeError as error:
        print(f"test-kubelet: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
