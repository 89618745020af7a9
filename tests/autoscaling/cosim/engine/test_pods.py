"""The book of pods: which writes it tells of, and that its counts are those of the pods that exist."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from autoscaling.cosim.engine.scenes import Played, deployment, play, scene
from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_scheduler.objects import PodCondition


def one_pod(folder: Path) -> tuple[Played, ClusterPod]:
    """After a run with one pod."""
    played = play(folder, scene(deployment(), duration="1m"))
    (pod,) = played.run.assembly.server.all("Pod").values()
    return played, pod


def heard(played: Played, pod: ClusterPod) -> int:
    """How often the listeners are told of a write."""
    told: list[Any] = []
    played.run.assembly.book.listeners.append(lambda life, old, new: told.append(new))
    played.run.assembly.server.put("Pod", pod)
    return len(told)


@pytest.mark.parametrize("changes", [{"ready": "False"}, {"restarts": 3}, {"deleted": 5}], ids=str)
def test_listeners_hear_what_changes_about_a_pod(changes: dict[str, Any], tmp_path: Path) -> None:
    """Readiness, restarts, a deletion."""
    played, pod = one_pod(tmp_path)
    assert heard(played, replace(pod, **changes)) == 1


def test_listeners_hear_of_a_phase_and_of_labels(tmp_path: Path) -> None:
    """Loads ask for the one, indexes for the other."""
    played, pod = one_pod(tmp_path)
    assert heard(played, replace(pod, status=replace(pod.status, phase="Failed"))) == 1
    assert heard(played, replace(pod, metadata=replace(pod.metadata, labels={"a": "b"}))) == 1


def test_listeners_do_not_hear_of_a_condition(tmp_path: Path) -> None:
    """A pod that finds no node is told why after each attempt; nobody counts by it."""
    played, pod = one_pod(tmp_path)
    condition = PodCondition(type="PodScheduled", status="False", reason="Unschedulable", message="0/3 nodes")
    assert heard(played, replace(pod, status=replace(pod.status, conditions=(condition,)))) == 0


def test_the_book_counts_what_changes_about_a_pod(tmp_path: Path) -> None:
    """Not ready, then restarted and ready again, then deleted."""
    played, pod = one_pod(tmp_path)
    book, server = played.run.assembly.book, played.run.assembly.server
    (life,) = book.lives.values()
    assert life.workload is not None
    assert life.workload.states["ready"] == 1
    server.put("Pod", replace(pod, ready="False"))
    assert (life.workload.states["ready"], life.workload.states["starting"]) == (0, 1)
    server.put("Pod", replace(pod, restarts=1))
    assert (life.workload.states["ready"], life.restarts) == (1, 1)
    server.put("Pod", replace(pod, restarts=1, deleted=5))
    assert (life.workload.states["terminating"], life.workload.active) == (1, 0)
