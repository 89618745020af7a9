"""The step of `make demo-cluster` in which a NodePool grows and shrinks."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Final

from integration.kubectl import Kubectl
from integration.operator_process import OperatorProcess

POOL_OPTIONS: Final = ("--allow-kwok-pools", "--pool-scan-interval", "1s")


def show_pool(kubectl: Kubectl, show: Callable[..., None], operator: OperatorProcess, examples: Path) -> None:
    """Raises KubectlError, ProcessError."""

    def wait_for(nodes: int) -> None:
        wanted = {"nodes": nodes, "readyNodes": nodes, "pendingPods": 0}.items()
        operator.until(lambda: wanted <= kubectl.get("spnp", "rehearsal").get("status", {}).items(), f"{nodes} nodes")
        show(kubectl, "get", "spnp")

    print("\n== A node pool grows for pending pods ==")
    show(kubectl, "apply", "--filename", str(examples))
    wait_for(3)
    print("\n== and shrinks when they are gone ==")
    show(kubectl, "scale", "deployment/rehearsal", "--replicas=1")
    wait_for(1)
    show(kubectl, "events", "--for", "nodepools.stowplan.io/rehearsal")
