"""Outlooks change no decision: random simulations of recorded usage with `kernel.skips` on and off.

STOWPLAN_SKIPPING_SEEDS=500 tries more of them.
"""

import json
import math
import os
from collections import Counter
from random import Random
from unittest.mock import patch

import msgspec
import pytest

from autoscaling.cosim.engine.scenes import daemon_set, deployment, hpa, scene, steps
from autoscaling.cosim.engine.test_skipping import assert_close, autoscaler, cron_job, node_supply, play, resource
from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cosim.engine.load.engine import LoadEngine
from stowplan_autoscaling.results import ClusterSample, PodRecord, PoolSample, ServiceSample, WorkloadSample
from support.sweeps import sampled

SEEDS = int(os.environ.get("STOWPLAN_SKIPPING_SEEDS") or sampled(32))
ONCE_FAILED = (65,)
"""65: an outlook began at the update that added the pods which share `memoryPerCore`."""
SECONDS = 900
CALM = 300
"""Before this second, no load comes near a limit and nothing fails, so that every input has time to skip."""
MI = 2**20


@pytest.fixture(autouse=True)
def few_checkpoints(monkeypatch):
    """A checkpoint ends an outlook, and so short a run would have one every minute."""
    monkeypatch.setattr("stowplan_autoscaling.cosim.results.recorder._CHECKPOINTS", 1)


def moment(rng):
    """Return a second after the calm start, often one at which several loops run."""
    grid = rng.choice([1, 10, 15, 60])
    return grid * rng.randint(CALM // grid + 1, SECONDS // grid - 1)


def series(rng, first, later):
    """Return slopes or steps that wander around one level, and from some moment on around another."""
    turn, gap = moment(rng), rng.choice([17, 30, 60, 60])
    points = []
    for second in range(0, SECONDS, gap):
        level = first if second < turn + gap else later
        points.append({"at": f"{second}s", "value": f"{level * rng.uniform(0.93, 1.07):.3f}"})
    return {"steps": {"points": points, "interpolate": rng.random() < 0.6}}


def recorded(name, load, **usage):
    return {"name": name, "target": {"namespace": "shop", "name": name}, "series": load, "usage": usage}


def workload(rng, name):
    replicas = rng.randint(1, 3)
    limits = rng.choice([{}, {"cpu": "1"}, {"memory": "512Mi"}, {"cpu": "1", "memory": "512Mi"}])
    web = deployment(name, replicas, resources={"requests": {"cpu": "1", "memory": "512Mi"}, "limits": limits})
    usage = {"idleCPU": rng.choice(["0", "20m"]), "memory": "200Mi"}
    if rng.random() < 0.3:
        proxy = {"name": "proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}}}
        web["spec"]["template"]["spec"]["containers"].append(proxy)
    if rng.random() < 0.7:
        usage["memorySeries"] = series(rng, 250 * MI, rng.choice([150, 250, 410, 450, 490]) * MI)
    extras = {
        "memoryPerCore": "40Mi",
        "worstPod": {"cpuSkew": "1.3"},
        "bursts": [{"container": "main", "size": "20m"}],
        "warmup": {"duration": "40s", "factor": "1.2"},
    }
    usage |= {field: value for field, value in extras.items() if rng.random() < 0.2}
    scaler = autoscaler(rng, name)
    scaler["spec"]["maxReplicas"] = 5
    if rng.random() < 0.15:
        scaler["spec"]["metrics"] = [resource("memory", type="Utilization", averageUtilization=60)]
    cores = 0.42 * replicas
    load = series(rng, cores, cores * rng.choice([0, 0.4, 1, 1.3, 1.8, 2.4, 4]))
    if rng.random() < 0.2:
        low, high = f"{cores:.2f}", f"{1.5 * cores:.2f}"
        diurnal = {"low": low, "high": high, "peak": "15m", "period": "30m", "noise": rng.choice(["0", "0.03"])}
        load = rng.choice([{"diurnal": diurnal}, {"ramp": {"start": low, "end": high, "over": "11m"}}])
    return [web, scaler] if rng.random() < 0.9 else [web], recorded(name, load, **usage)


def random_simulation(seed, folder):
    rng = Random(seed)
    workloads = [workload(rng, f"web-{number}") for number in range(rng.choice([1, 1, 2]))]
    objects = [manifest for manifests, _ in workloads for manifest in manifests]
    objects += [manifest for manifest in (cron_job(rng), daemon_set(resources={})) if rng.random() < 0.25]
    document = scene(*objects, demand=[demand for _, demand in workloads], duration=f"{SECONDS}s", nodes=3, cpu="4")
    spec = document["spec"]
    spec |= {"seed": seed, "settle": "1m", "sampling": {"period": rng.choice(["14s", "15s", "15s", "30s"])}}
    if rng.random() < 0.8:
        spec["sampling"]["fullPeriod"] = "5m"
    if rng.random() < 0.8:
        spec["metrics"] = {
            "server": {"resolution": rng.choice(["15s", "15s", "30s"])},
            "housekeeping": {"interval": rng.choice(["3s", "10s", "10s", "25s"])},
        }
    spec["controllers"] = rng.choice([{}, {}, {"watchLatency": "20ms"}])
    if rng.random() < 0.7:
        spec |= node_supply(rng)
        spec["nodePools"][0]["initial"] = len(workloads) + rng.randint(0, 1)
    if rng.random() < 0.3:
        rollout = {"op": "rollout", "at": moment(rng), "workload": "Deployment shop/web-0"}
        (folder / "timeline.json").write_text(json.dumps({"start": "2026-01-05T00:00:00Z", "changes": [rollout]}))
        spec["timeline"] = {"file": "timeline.json"}
    if rng.random() < 0.15:
        nodes = {"nodePool": "general"} if "supply" in spec else {"names": ["node-1"]}
        spec["faults"] = [{"at": f"{moment(rng)}s", "duration": "1m", rng.choice(["nodeLost", "cordon"]): nodes}]
    return document


def compared(folder, simulation):
    """Return the run with outlooks. Only usage and the parts of a pod's wait may differ without them, by rounding."""
    text = json.dumps(simulation)
    on, off = play(folder, text, skips=True), play(folder, text, skips=False)
    for mine, theirs in zip(on.sink.rows, off.sink.rows, strict=True):
        if isinstance(mine, (ClusterSample, PoolSample, ServiceSample, WorkloadSample)):
            for cell, expected in zip(mine, theirs, strict=True):
                assert cell == expected or math.isclose(cell, expected, rel_tol=1e-8, abs_tol=1e-7), (mine, theirs)
        elif isinstance(mine, PodRecord):
            assert mine._replace(waiting=None) == theirs._replace(waiting=None)
            assert msgspec.to_builtins(mine.waiting) == pytest.approx(msgspec.to_builtins(theirs.waiting), abs=1e-8)
        else:
            assert mine == theirs
    assert on.sink.events == off.sink.events
    assert on.run.assembly.server.objects == off.run.assembly.server.objects
    assert_close(msgspec.to_builtins(on.sink.reports), msgspec.to_builtins(off.sink.reports), "reports")
    assert off.run.assembly.outlooks.covered == 0
    return on


@pytest.mark.parametrize("seed", sorted({*range(SEEDS), *ONCE_FAILED}))
def test_outlooks_skip_time_and_change_no_event_object_or_sync(tmp_path, seed):
    played = compared(tmp_path, random_simulation(seed, tmp_path))
    assert played.run.assembly.outlooks.covered > MINUTE / 2


@pytest.mark.parametrize("engine", ["karpenter", "clusterAutoscaler"])
def test_under_a_sloping_load_most_load_updates_are_skipped(tmp_path, engine):
    """Karpenter polls the DaemonSet every minute. After 20 minutes, the load is exactly at the HPA's tolerance."""
    demand = recorded("web", {"ramp": {"start": "0.9", "end": "1.2", "over": "30m"}})
    simulation = scene(deployment(replicas=2), hpa(), daemon_set(resources={}), demand=[demand], duration="30m")
    simulation["spec"] |= {
        "cluster": {},
        "instanceTypes": [{"name": "m4", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "0.2"}],
        "nodePools": [{"name": "general", "instanceTypes": ["m4"], "initial": 1}],
        "supply": {engine: {}},
        "sampling": {"fullPeriod": "5m"},
    }
    with patch.object(LoadEngine, "_update", autospec=True, side_effect=LoadEngine._update) as update:
        played = compared(tmp_path, simulation)
    with_outlooks, without = Counter(call.args[0] for call in update.call_args_list).values()
    assert with_outlooks < without / 4
    assert played.times("SuccessfulRescale")


def swinging(low, high, gap):
    return steps(*((f"{number * gap}s", high if number % 2 else low) for number in range(130)))


@pytest.mark.parametrize(("period", "sandbox", "phase"), [(1, "1500ms", "1400ms"), (15, "998ms", "200ms")])
def test_a_load_update_that_a_watch_event_delays_gives_the_same_metrics(tmp_path, period, sandbox, phase):
    """An HPA with two metrics has a watch event at each sync, which delays the sample of that instant by a nanosecond.

    In the first case the next update is a second later. In the second, cAdvisor measures at the same instant.
    """
    metrics = [resource(name, type="AverageValue", averageValue="1G") for name in ("memory", "cpu")]
    demand = recorded("web", swinging(1, 3, period), memorySeries=swinging(100 * MI, 300 * MI, 15))
    simulation = scene(deployment(), hpa(metrics=metrics), demand=[demand], duration="130s", settle="1m")
    simulation["spec"] |= {
        "sampling": {"period": f"{period}s"},
        "kubelet": {"sandboxMin": sandbox, "sandboxMax": sandbox},
        "metrics": {"housekeeping": {"jitter": 0, "interval": "1s"}, "server": {"phase": phase}},
    }
    compared(tmp_path, simulation)


@pytest.mark.parametrize("metric", ["cpu", "memory"])
def test_a_workload_without_demand_does_not_get_the_usage_of_another(tmp_path, metric):
    demand = recorded("web", {"ramp": {"start": "0.9", "end": "1.2", "over": "5m"}}, memory="900Mi")
    scaler = hpa("idle", metrics=[resource(metric, type="Utilization", averageUtilization=50)])
    simulation = scene(deployment(), deployment("idle"), scaler, demand=[demand], duration="5m", settle="1m")
    played = compared(tmp_path, simulation)
    assert played.run.assembly.outlooks.covered > MINUTE
    assert not played.times("SuccessfulRescale")
