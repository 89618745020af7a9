"""Recordings in whole runs: their objects behave as they did, and as those of manifests do."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from autoscaling.cosim.scenes import deployment, play, scene


def recorded(folder: Path, *minutes: list[dict[str, Any]], lives: Any = None) -> list[dict[str, Any]]:
    """spec.demand with a trace of what was applied minute by minute."""
    events = [{"ts": 60 * minute, "applied_objs": objects} for minute, objects in enumerate(minutes)]
    trace = {"version": 2, "events": events, "pod_lifecycles": lives or {}}
    (folder / "trace.sktrace").write_bytes(msgspec.msgpack.encode(trace))
    return [{"name": "replay", "trace": {"file": "trace.sktrace"}}]


def test_a_pod_that_was_scaled_away_does_not_make_the_others_end(tmp_path: Path) -> None:
    lives = {("apps/v1.Deployment", "shop/web"): {1: [{"Finished": [0, 60]}, {"Running": 0}]}}
    demand = recorded(tmp_path, [deployment(replicas=2)], [deployment()], lives=lives)
    assert [pod.restarts for pod in play(tmp_path, scene(demand=demand)).pods("Deployment shop/web")] == [0, 0]
