"""Skipping known rounds changes no decision: random simulations with it on and off.

STOWPLAN_SKIPPING_SEEDS=500 tries more of them.
"""

from __future__ import annotations

import os
from pathlib import Path
from random import Random
from typing import Any

import msgspec
import pytest

from autoscaling.cosim.engine.scenes import Played, daemon_set, deployment, hpa, scene, steps, visits
from stowplan_autoscaling.cosim import Run
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.results import AutoscalerSample, MemorySink, ServiceSample
from support.simulations import write
from support.sweeps import sampled

SEEDS = int(os.environ.get("STOWPLAN_SKIPPING_SEEDS") or sampled(12))
ONCE_FAILED = (75,)
"""75: a long rest began after two updates within a second, and the history of use forgot both."""
MINUTES = 45


def play(folder: Path, simulation: dict[str, Any], *, skips: bool) -> Played:
    sink = MemorySink()
    run = Run(load_simulation(write(folder, simulation)), None, None, sink)
    run.assembly.kernel.skips = skips
    return Played(run.go(), sink, run)


def moment(rng: Random, after: int = 0) -> int:
    """Seconds; often on the grids of the loops, where the order within an instant counts."""
    grid = rng.choice([1, 10, 15, 60])
    return grid * rng.randint(after // grid + 1, MINUTES * 60 // grid + 1)


def resource(name: str, **target: Any) -> dict[str, Any]:
    return {"type": "Resource", "resource": {"name": name, "target": target}}


def autoscaler(rng: Random, name: str) -> dict[str, Any]:
    cpu = resource("cpu", type="Utilization", averageUtilization=rng.choice([50, 70]))
    of_container = {"type": "ContainerResource", "containerResource": {**cpu["resource"], "container": "main"}}
    others = [
        [resource("cpu", type="AverageValue", averageValue="400m")],
        [cpu, resource("memory", type="Utilization", averageUtilization=60)],
        [of_container],
    ]
    found = hpa(name, most=rng.choice([4, 12]), metrics=rng.choice([[cpu]] * 6 + others))
    if rng.random() < 0.4:
        found["spec"]["behavior"] = {
            "scaleUp": {"stabilizationWindowSeconds": rng.choice([0, 120])},
            "scaleDown": {
                "stabilizationWindowSeconds": rng.choice([0, 60, 600]),
                "policies": [{"type": "Pods", "value": 1, "periodSeconds": rng.choice([30, 300])}],
            },
        }
    return found


def service(rng: Random, name: str) -> tuple[list[dict[str, Any]], dict[str, Any]]:
    limits = rng.choice([{}, {}, {"cpu": "1"}, {"memory": "512Mi"}])
    web = deployment(name, rng.randint(1, 4), resources={"requests": {"cpu": "1", "memory": "512Mi"}, "limits": limits})
    template = web["spec"]["template"]
    if rng.random() < 0.3:
        template["spec"]["containers"].append(
            {"name": "proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}}}
        )
    if rng.random() < 0.15:
        template["metadata"]["annotations"] = {"karpenter.sh/do-not-disrupt": rng.choice(["true", "20m"])}
    objects = [web, autoscaler(rng, name)] if rng.random() < 0.9 else [web]
    if rng.random() < 0.2:
        spec = {"minAvailable": rng.randint(1, 3), "selector": {"matchLabels": {"app": name}}}
        objects.append(
            {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": web["metadata"], "spec": spec}
        )
    times = sorted({0, *(moment(rng) for _ in range(rng.randint(0, 2)))})
    series = steps(*((f"{at}s", rng.choice([0, 100, 200, rng.randint(10, 300)])) for at in times))
    if rng.random() < 0.1:
        series = {"diurnal": {"low": 30, "high": 200, "peak": "20m", "period": "40m", "noise": "0.03"}}
    costs = rng.choice(
        [{}, {"memoryPerRequest": "2Mi"}, {"idleCPU": "20m", "warmup": {"duration": "90s", "factor": 2}}]
    )
    return objects, visits(series, name, name, memory=rng.choice(["200Mi", "450Mi"]), **costs)


def cron_job(rng: Random) -> dict[str, Any]:
    pod = {**deployment("report")["spec"]["template"]["spec"], "restartPolicy": "Never", "activeDeadlineSeconds": 40}
    job = {"spec": {"backoffLimit": 0, "template": {"spec": pod}}}
    spec = {"schedule": f"*/{rng.choice([7, 20])} * * * *", "jobTemplate": job}
    return {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "report", "namespace": "shop"},
        "spec": spec,
    }


def node_supply(rng: Random) -> dict[str, Any]:
    engine = rng.choice(["karpenter", "clusterAutoscaler"])
    pool: dict[str, Any] = {"name": "general", "instanceTypes": ["m4"], "initial": rng.randint(1, 6), "max": 10}
    if engine == "karpenter":
        closed = {"nodes": "0", "schedule": "0 * * * *", "duration": "20m"}
        pool["instanceTypes"].append("m8")
        pool["disruption"] = {
            "consolidateAfter": rng.choice(["0s", "3m", "12m"]),
            "budgets": [rng.choice([{"nodes": "10%"}] * 2 + [{"nodes": "100%"}, {"nodes": "0"}, closed])],
            "expireAfter": rng.choice(["Never", "Never", "33m"]),
        }
    types = [
        {"name": "m4", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "0.2"},
        {"name": "m8", "capacity": {"cpu": "8", "memory": "32Gi"}, "price": "0.36"},
    ]
    return {"cluster": {}, "instanceTypes": types, "nodePools": [pool], "supply": {engine: {}}}


def random_simulation(seed: int) -> dict[str, Any]:
    """Loads that stay for minutes and then jump, and things that happen in between."""
    rng = Random(seed)
    services = [service(rng, f"web-{number}") for number in range(rng.randint(1, 3))]
    objects = [each for found, _ in services for each in found]
    objects += [each for each in (cron_job(rng), daemon_set(resources={})) if rng.random() < 0.25]
    document = scene(*objects, demand=[demand for _, demand in services], duration=f"{MINUTES}m", nodes=3, cpu="8")
    spec = document["spec"]
    spec |= {
        "seed": seed,
        "settle": rng.choice(["0s", "2m"]),
        "sampling": {"period": rng.choice(["7s", "15s", "60s", "5m"])},
    }
    spec["slo"] = [{"name": "fast", "demand": "web-0", "latency": "30ms"}] if rng.random() < 0.5 else []
    if rng.random() < 0.8:
        spec["metrics"] = {
            "server": {"resolution": rng.choice(["15s", "15s", "60s"])},
            "housekeeping": {"interval": rng.choice(["3s", "10s", "10s", "25s"])},
        }
    spec["controllers"] = rng.choice([{}, {}, {"watchLatency": "20ms"}, {"clientQPS": 1, "clientBurst": 3}])
    if rng.random() < 0.8:
        spec |= node_supply(rng)
    if rng.random() < 0.4:
        nodes = {"nodePool": "general"} if "supply" in spec else {"names": ["node-1"]}
        spec["faults"] = [
            {"at": f"{moment(rng, 300) - 120}s", "duration": "4m", rng.choice(["nodeLost", "cordon"]): nodes}
        ]
    return with_recorded_usage_and_jobs(document, rng) if seed % 4 == 0 else document


def with_recorded_usage_and_jobs(document: dict[str, Any], rng: Random) -> dict[str, Any]:
    """The first load as recorded usage with a memory series, a few Jobs, and spot interruptions."""
    spec = document["spec"]
    first = spec["demand"][0]
    del first["web"]
    first["series"] = steps(("0s", 1), (f"{moment(rng)}s", rng.randint(0, 3)))
    first["usage"] = {"memorySeries": steps(("0s", 200 * 2**20), (f"{moment(rng)}s", rng.choice([300, 600]) * 2**20))}
    spec["slo"] = []
    pod = {**deployment("job")["spec"]["template"]["spec"], "restartPolicy": "Never"}
    jobs = {"namespace": "shop", "runTime": {"median": "1m"}, "template": {"spec": {"template": {"spec": pod}}}}
    spec["demand"].append({"name": "jobs", "series": {"constant": {"value": 3}, "per": "1h"}, "jobs": jobs})
    if "supply" in spec:
        spec["instanceTypes"] = [{**each, "spotPrice": "0.1"} for each in spec["instanceTypes"]]
        spec["nodePools"][0]["capacityTypes"] = ["spot"]
        spec["provider"] = {"spot": {"interruptionsPerHour": "0.5"}}
    return document


def assert_close(on: Any, off: Any, where: str = "") -> None:
    """Sums over fewer, longer steps are rounded differently."""
    if isinstance(on, float) and isinstance(off, float):
        assert abs(on - off) <= 2e-6 + 1e-9 * abs(off), f"{where}: {on} != {off}"
    elif isinstance(on, dict):
        assert list(on) == list(off), where
        for key in on:
            assert_close(on[key], off[key], f"{where}.{key}")
    elif isinstance(on, (list, tuple)):
        assert len(on) == len(off), where
        for index, pair in enumerate(zip(on, off, strict=True)):
            assert_close(*pair, f"{where}[{index}]")
    else:
        assert on == off, where


def assert_same(on: Played, off: Played) -> None:
    """Every event and row to the nanosecond, and in the same order; only the rates of services have a tolerance."""
    for mine, theirs in zip(on.sink.rows, off.sink.rows, strict=True):
        if isinstance(mine, ServiceSample):
            assert_close(mine, theirs, str(mine))
        else:
            assert mine == theirs
    assert on.sink.events == off.sink.events
    assert on.run.assembly.server.objects == off.run.assembly.server.objects
    assert_close(msgspec.to_builtins(on.sink.reports), msgspec.to_builtins(off.sink.reports), "reports")


@pytest.mark.slow
@pytest.mark.parametrize("seed", sorted({*range(SEEDS), *ONCE_FAILED}))
def test_skipping_changes_no_pod_node_or_scale_decision(
    tmp_path: Path, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Loops catch up at each checkpoint. With 12 in so short a run, they would never fall far behind.
    monkeypatch.setattr("stowplan_autoscaling.cosim.results.recorder._CHECKPOINTS", 3)
    simulation = random_simulation(seed)
    if seed % 3 == 2:
        simulation["spec"].setdefault("sampling", {})["fullPeriod"] = "5m"
    assert_same(play(tmp_path, simulation, skips=True), play(tmp_path, simulation, skips=False))


def skipped(played: Played) -> dict[str, int]:
    assembly = played.run.assembly
    return {
        "syncs": assembly.hpas.queue.repeated,
        "metrics": assembly.metrics.rest.rounds // 2,
        "loads": assembly.loads.steady.rest.rounds,
        "rows": assembly.observations.skipping.rounds,
        "polls": assembly.supply.rest.rounds,
    }


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["karpenter", "clusterAutoscaler"])
def test_under_constant_load_every_loop_skips_most_rounds_and_sees_the_step(tmp_path: Path, engine: str) -> None:
    """Two hours are 480 syncs, metrics rounds and rows, and about 720 polls."""
    simulation = scene(deployment(replicas=3), hpa(), demand=[visits(steps(("0s", 140), ("100m", 400)))], duration="2h")
    types = [{"name": "m4", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "0.2"}]
    pools = [{"name": "general", "instanceTypes": ["m4"], "initial": 1}]
    simulation["spec"] |= {
        "cluster": {},
        "metrics": {},
        "instanceTypes": types,
        "nodePools": pools,
        "supply": {engine: {}},
    }
    on, off = play(tmp_path, simulation, skips=True), play(tmp_path, simulation, skips=False)
    assert_same(on, off)
    assert on.rows(AutoscalerSample)[-1].current == 8
    assert min(skipped(on).values()) > 400, skipped(on)
    assert not any(skipped(off).values())


@pytest.mark.parametrize("overlaps", [False, True])
def test_metrics_server_measures_only_the_pods_that_the_selector_of_a_target_matches(tmp_path, overlaps):
    """The other workload has no HPA, and is killed for its memory. Its pods count for the HPA if their labels match."""
    other = deployment("other", resources={"requests": {"cpu": "1"}, "limits": {"memory": "512Mi"}})
    labels = other["spec"]["selector"]["matchLabels"] = {"app": "web" if overlaps else "other", "track": "other"}
    other["spec"]["template"]["metadata"]["labels"] = labels
    usage = {"memorySeries": steps(("0s", 2**28), ("3m", 2**30), ("200s", 2**28))}
    demand = {**visits(steps(("0s", 3)), "other", "other"), "usage": usage}
    del demand["web"]
    simulation = scene(deployment(), hpa(), other, demand=[visits(steps(("0s", 10))), demand], duration="6m")
    on, off = play(tmp_path, simulation, skips=True), play(tmp_path, simulation, skips=False)
    assert_same(on, off)
    assert on.times("OOMKilling")
    assert (on.rows(AutoscalerSample)[-1].current > 1) == overlaps
    uids = [pod.metadata.uid for pod in on.run.assembly.server.all("Pod").values() if "track" in pod.metadata.labels]
    assert [on.run.assembly.metrics.server.slot(uid) is not None for uid in uids] == [overlaps]
