"""A candidate with a planted harm is never recommended, however cheap it is, and its repair always is."""

from copy import deepcopy
from random import Random

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, scene, steps, visits
from stowplan_autoscaling.experiment import compare, plan_of
from support.in_process import InProcess
from support.pooled_scenes import BUDGET, TYPES, pooled
from support.simulations import write
from support.sweeps import sampled

WEB = {"kind": "Deployment", "namespace": "shop", "name": "web"}
LIMITED = {"requests": {"cpu": "1", "memory": "1Gi"}, "limits": {"cpu": "1"}}
PROBE = {"httpGet": {"path": "/", "port": 80}, "periodSeconds": 5}


def patched(kind="Deployment", **spec):
    return {"patches": [{"target": WEB | {"kind": kind}, "patch": {"spec": spec}}]}


def load(rng, replicas):
    """Requests that keep so many one-core replicas 55% to 75% busy."""
    return [visits(steps(("0s", round(100 * replicas * rng.uniform(0.55, 0.75)))), timeout="5s")]


def too_few_replicas(rng):
    replicas = rng.randint(4, 9)
    few = rng.randint(1, replicas // 2)
    web = deployment(replicas=replicas, resources=LIMITED)
    if rng.random() < 0.5:
        return pooled(web, demand=load(rng, replicas)), patched(replicas=few)
    document = pooled(web, hpa(percent=75), demand=load(rng, replicas))
    return document, patched("HorizontalPodAutoscaler", maxReplicas=few)


def broken_probe(rng):
    replicas = rng.randint(1, 5)
    kubelet = {"startups": [{"target": WEB, "median": f"{rng.randint(30, 45)}s"}]}
    demand = rng.choice([[], load(rng, replicas)])
    document = pooled(deployment(replicas=replicas, readinessProbe=PROBE), demand=demand, kubelet=kubelet)
    never_ready = {"readinessProbe": {"initialDelaySeconds": 86_400}}
    killed_while_starting = {"livenessProbe": PROBE | {"failureThreshold": 1}}
    container = {"name": "main", **rng.choice([never_ready, killed_while_starting])}
    return document, patched(template={"spec": {"containers": [container]}})


def lost_pdb(rng):
    replicas = rng.randint(2, 8)
    kubelet = {"startups": [{"target": WEB, "median": f"{rng.randint(2, 30)}s"}]}
    pool = {"initial": replicas // 4 + 1, "disruption": {"expireAfter": f"{rng.randint(9, 12)}m"}}
    budget = BUDGET | {"spec": {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}}}
    web = deployment(replicas=replicas, readinessProbe=PROBE)
    document = pooled(web, budget, pool=pool, demand=rng.choice([[], load(rng, 1)]), kubelet=kubelet)
    return document, {"spec": {"workloads": {"objects": [web]}}}


def small_pool(rng):
    replicas = rng.randint(6, 12)
    engine = rng.choice(["karpenter", "clusterAutoscaler"])
    document = pooled(
        deployment(replicas=replicas, resources=LIMITED), engine=engine, demand=rng.choice([[], load(rng, replicas)])
    )
    return document, {"spec": {"nodePools": {"general": {"max": 1}}}}


def broken_hpa(rng):
    replicas = rng.randint(2, 6)
    document = scene(deployment(replicas=replicas), hpa(most=rng.choice([replicas, 20])), demand=load(rng, replicas))
    proxy = {"name": "proxy", "image": "proxy:1"}
    return document, patched(template={"spec": {"containers": [proxy]}})


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sampled(4)))
@pytest.mark.parametrize("plant", [too_few_replicas, broken_probe, lost_pdb, small_pool, broken_hpa])
def test_a_harm_is_never_recommended_and_its_repair_always_is(tmp_path, plant, seed):
    rng = Random(f"{plant.__name__} {seed}")
    document, harm = plant(rng)
    cheap = deepcopy(TYPES)
    cheap[0]["price"] = f"{0.2 * rng.uniform(0.15, 0.9):.3f}"
    harm["spec"] = harm.get("spec", {}) | ({"instanceTypes": cheap} if "instanceTypes" in document["spec"] else {})
    candidates = [{"name": "sound"}, {"name": "harmed", **harm}]
    document["spec"] |= {"duration": "18m", "settle": "3m", "seed": seed, "seeds": 1, "candidates": candidates}
    for baseline in ("sound", "harmed"):
        document["spec"]["baseline"] = baseline
        verdict = compare(plan_of(write(tmp_path, document)), str(tmp_path / "out"), InProcess()).verdict
        assert verdict.recommended == "sound", verdict.summary
