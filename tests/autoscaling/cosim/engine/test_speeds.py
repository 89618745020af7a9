"""Work in a container passes as fast as its cores allow now, whatever they allowed the container before it."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from stowplan_autoscaling.cosim import Run
from stowplan_autoscaling.cosim.engine.assembly import Assembly
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.results import MemorySink, WorkloadSample
from support.simulations import write

from .scenes import Played, deployment, scene, steps, visits

SLOW = "StatefulSet shop/web"


def disturbed(folder: Path, simulation: dict[str, Any], seconds: float, action: Callable[[Assembly], object]) -> Played:
    sink = MemorySink()
    run = Run(load_simulation(write(folder, simulation)), None, None, sink)

    def act() -> None:
        action(run.assembly)

    run.assembly.kernel.later(run.assembly.world.time_of(seconds), act)
    return Played(run.go(), sink, run)


def slow_starter(**resources: Any) -> dict[str, Any]:
    """On a node of one core; to start, it needs all of it for 20 s."""
    probe = {"httpGet": {"port": 80}, "periodSeconds": 1}
    web = deployment(readinessProbe=probe, resources={"requests": {"cpu": "250m"}, **resources})
    web["kind"] = "StatefulSet"
    web["spec"]["serviceName"] = "web"
    load = visits(steps(("0s", 0)), startup={"cpu": "1"})
    load["target"]["kind"] = "StatefulSet"
    made = scene(web, demand=[load], duration="3m", cpu="1", sampling={"period": "1s"})
    made["spec"]["kubelet"]["startups"] = [{"target": load["target"], "median": "20s"}]
    return made


def test_a_pod_under_the_name_of_one_that_was_starting_is_throttled_as_well(tmp_path: Path) -> None:
    """Made at 10 s; a second for the sandbox, and 20 s of work at half speed."""
    simulation = slow_starter(limits={"cpu": "500m"})
    played = disturbed(tmp_path, simulation, 10, lambda assembly: assembly.server.delete("Pod", "shop/web-0", grace=0))
    assert played.pods(SLOW)[-1].ready == pytest.approx(51, abs=1)


def test_an_application_that_first_started_in_a_crowd_starts_again_at_full_speed(tmp_path: Path) -> None:
    """Its neighbour takes half of the node until 90 s. After the kill at 100 s: 20 s, and up to 3 s to be seen."""
    simulation = slow_starter()
    simulation["spec"]["workloads"]["objects"].append(deployment("noisy", resources={"requests": {"cpu": "250m"}}))
    simulation["spec"]["demand"].append(visits(steps(("0s", 55), ("90s", 0)), "noisy", "noise"))
    played = disturbed(tmp_path, simulation, 100, lambda assembly: assembly.kubelets.kill("shop/web-0"))
    assert played.pods(SLOW)[0].ready == pytest.approx(41, abs=1.1)
    unready = [row.seconds for row in played.rows(WorkloadSample) if row.workload == SLOW and not row.ready]
    assert 120 <= unready[-1] <= 123


def test_a_task_that_was_killed_in_a_crowd_runs_again_at_full_speed(tmp_path: Path) -> None:
    """Two share a core until both are killed at 30 s, one of them for good. The other one needs its minute anew."""
    container = {"name": "main", "image": "task:1", "resources": {"requests": {"cpu": "250m"}}}
    template = {"spec": {"template": {"spec": {"restartPolicy": "OnFailure", "containers": [container]}}}}
    jobs = {"namespace": "shop", "runTime": {"median": "1m"}, "cpu": "1", "arrivals": "Even", "template": template}
    demand = {"name": "resize", "series": steps(("0s", 2), ("1s", 0)), "jobs": jobs}

    def kill(assembly: Assembly) -> None:
        first, second = assembly.server.all("Pod")
        assembly.kubelets.kill(first)
        assembly.server.delete("Job", list(assembly.server.all("Job"))[1])
        assembly.server.delete("Pod", second, grace=0)

    played = disturbed(tmp_path, scene(demand=[demand], cpu="1", duration="4m"), 30, kill)
    assert played.pods("Job shop/resize")[0].ended == pytest.approx(91, abs=1.1)
