"""What kubectl dumps of a real cluster is where a simulation goes on."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from autoscaling.cosim.engine.scenes import daemon_set, deployment, hpa, play, scene, stateful_set, steps, visits
from integration.control_plane import CONTROLLER_MANAGER, SCHEDULER, ControlPlane
from integration.scheduling_load import create_all, node
from live.peers import Peers
from stowplan_autoscaling.results import PodRecord

pytestmark = [pytest.mark.rig, pytest.mark.slow]


def test_nothing_of_a_dump_starts_again_and_its_autoscaler_goes_on(rig: Path, kwok: Path, tmp_path: Path) -> None:
    """Two pods each of three workloads; then two cores of work at half a core per pod ask for two more."""
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}
    objects = [namespace, deployment(replicas=2), stateful_set("db", 2), daemon_set(), hpa()]
    with (
        ControlPlane(rig, tmp_path, components=(CONTROLLER_MANAGER, SCHEDULER)) as plane,
        Peers(plane, kwok.parent) as peers,
    ):

        def kubectl(command: str, stdin: str = "") -> str:
            done = plane.kubectl(*command.split(), stdin=stdin)
            assert done.returncode == 0, done.stderr
            return done.stdout

        peers.start_kwok()
        create_all(plane, [node(name, cpu="16", memory="64Gi", fake=True) for name in ("one", "two")])
        kubectl("apply -f -", json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        for wanted in (
            "deployment/web --for=jsonpath={.status.readyReplicas}=2",
            "statefulset/db --for=jsonpath={.status.readyReplicas}=2",
            "daemonset/agent --for=jsonpath={.status.numberReady}=2",
            "hpa/web --for=condition=AbleToScale",
        ):
            kubectl(f"wait -n shop --timeout=55s {wanted}")
        (tmp_path / "dump.json").write_text(kubectl("get all,nodes,namespaces,priorityclasses -A -o json"))

    played = play(tmp_path, scene(cluster={"snapshot": "dump.json"}, demand=[visits(steps(("0s", 200)))]))
    assert [row.end for row in played.rows(PodRecord)] == ["Running"] * 8
    assert (played.report.scheduling.scheduled, played.report.findings) == (2, ())
    assert [each.partition(":")[0] for each in played.report.warnings] == ["estimated prices"]
