"""Recordings in whole runs: their objects behave as they did, and as those of manifests do."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec

from autoscaling.cosim.engine.scenes import deployment, hpa, play, scene
from stowplan_autoscaling.results import PodRecord
from support.pooled_scenes import job, pooled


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


def test_a_cron_job_that_is_changed_has_missed_nothing(tmp_path: Path) -> None:
    spec = {"schedule": "5 * * * *", "jobTemplate": {"spec": job("1")["spec"]}}
    cron = {**job("1"), "kind": "CronJob", "spec": spec}
    played = play(tmp_path, scene(demand=recorded(tmp_path, [cron], [cron])))
    assert [round(pod.created) for pod in played.rows(PodRecord)] == [300]


def test_a_pod_that_is_recorded_again_stays_on_its_node(tmp_path: Path) -> None:
    pod = {**job("1"), "apiVersion": "v1", "kind": "Pod", "spec": job("1")["spec"]["template"]["spec"]}
    played = play(tmp_path, scene(demand=recorded(tmp_path, [pod], [pod])))
    stored = played.run.assembly.server.get("Pod", "shop/job")
    assert (stored.spec.node_name, stored.is_ready) == ("node-1", True)


def test_local_storage_of_recorded_pods_keeps_their_nodes(tmp_path: Path) -> None:
    web = deployment(replicas=2)
    web["spec"]["template"]["spec"]["volumes"] = [{"name": "scratch", "emptyDir": {}}]
    document = pooled(demand=recorded(tmp_path, [web]), engine="clusterAutoscaler", pool={"initial": 2}, duration="15m")
    assert play(tmp_path, document).report.cluster.nodes.final == 2


def test_a_job_of_which_no_pod_ended_in_the_recording_is_a_warning(tmp_path: Path) -> None:
    for run, warnings in (({"Running": 0}, 1), ({"Finished": [0, 90]}, 0)):
        demand = recorded(tmp_path, [job("1")], lives={("batch/v1.Job", "shop/job"): {1: [run]}})
        found = play(tmp_path, scene(demand=demand)).report.warnings
        assert sum("a minute is assumed" in each for each in found) == warnings


def test_kinds_that_are_not_replayed_are_a_warning(tmp_path: Path) -> None:
    played = play(tmp_path, scene(demand=recorded(tmp_path, [deployment(), hpa()], [hpa()])))
    assert played.report.warnings == ("spec.demand[0].trace: these kinds are not replayed: HorizontalPodAutoscaler",)
