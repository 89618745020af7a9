"""A finding carries the decision of the controller behind it, and applying its fix removes it."""

import json

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, play, scene, steps, visits
from autoscaling.cosim.loading.pools.objects import ON_DEMAND, TERMS, TYPE, ZONE, dumped, dumped_node, needs, node_pool
from support.pooled_scenes import pooled

STEP = steps(("0s", 20), ("2m", 300))
ONE_CORE = {"requests": {"cpu": "1"}, "limits": {"cpu": "1"}}
ALWAYS = {"nodes": "1"}


def sized(*counts, spot=False):
    """One instance type for each number of cores, at a price that grows with them."""
    return [
        {"name": f"t{at}", "capacity": {"cpu": str(cores), "memory": "64Gi"}, "price": f"{0.1 * cores:.2f}"}
        | ({"spotPrice": f"{0.03 * cores:.2f}"} if spot else {})
        for at, cores in enumerate(counts)
    ]


def with_objects(*objects, types, **spec):
    found = scene(*objects, instanceTypes=types, **spec)
    del found["spec"]["cluster"]
    return found


def job(annotations=None, **spec):
    template = deployment()["spec"]["template"]
    template = {"metadata": {"annotations": annotations or {}}, "spec": {**template["spec"], "restartPolicy": "Never"}}
    metadata = {"name": "export", "namespace": "shop"}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": metadata,
        "spec": {"backoffLimit": 0, "template": template, **spec},
    }


def with_job(export, pool):
    found = pooled(export, pool=pool, duration="6m")
    found["spec"]["workloads"]["tasks"] = [
        {"target": {"kind": "Job", "namespace": "shop", "name": "export"}, "runTime": {"median": "4m"}}
    ]
    return found


def paused(fixed, key="paused", value="true"):
    trigger = {"type": "cpu", "metricType": "Utilization", "metadata": {"value": "50"}}
    metadata = {
        "name": "web",
        "namespace": "shop",
        "annotations": {} if fixed else {f"autoscaling.keda.sh/{key}": value},
    }
    spec = {"scaleTargetRef": {"name": "web"}, "minReplicaCount": 1, "triggers": [trigger]}
    scaler = {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": metadata, "spec": spec}
    return scene(deployment(resources=ONE_CORE), scaler, demand=[visits(STEP)], settle="1m", duration="5m")


def reset(fixed):
    manifest = deployment(replicas=1, resources=ONE_CORE)
    if fixed:
        del manifest["spec"]["replicas"]
    running = dumped(deployment(replicas=6, resources=ONE_CORE))
    demand = [visits({"constant": {"value": 300}})]
    return scene(
        running, hpa(), demand=demand, settle="1m", duration="3m", candidates=[{"name": "c", "objects": [manifest]}]
    )


def pulling(fixed):
    found = pooled(
        deployment(resources={"requests": {"cpu": "3"}, "limits": {"cpu": "3"}}),
        hpa(),
        demand=[visits(steps(("0s", 20), ("1m", 500)))],
        settle="5m",
        duration="8m",
    )
    found["spec"]["kubelet"]["images"] = [{"name": "web:1", "size": "50M" if fixed else "3G"}]
    return found


def launching(fixed):
    scaler = hpa()
    scaler["spec"]["minReplicas"] = 8 if fixed else 1
    return pooled(
        deployment(
            replicas=scaler["spec"]["minReplicas"], resources={"requests": {"cpu": "3"}, "limits": {"cpu": "3"}}
        ),
        scaler,
        demand=[visits(steps(("0s", 20), ("1m", 500)))],
        provider={"boot": {"median": "3m", "sigma": 0}},
        settle="5m",
        duration="8m",
    )


def unmatched(fixed):
    web = deployment()
    web["spec"]["template"]["spec"]["nodeSelector"] = {"disk": "ssd"}
    return pooled(web, pool={"labels": {"disk": "ssd" if fixed else "hdd"}}, duration="11m")


def replaced(fixed):
    export = job()
    spec = {"schedule": "*/2 * * * *", "concurrencyPolicy": "Forbid" if fixed else "Replace"}
    found = with_job({**export, "kind": "CronJob", "spec": spec | {"jobTemplate": {"spec": export["spec"]}}}, {})
    found["spec"]["workloads"]["tasks"][0]["target"]["kind"] = "CronJob"
    return found


def starting(fixed):
    web = deployment(resources=ONE_CORE, readinessProbe={"tcpSocket": {"port": 80}})
    found = scene(web, hpa(), demand=[visits(STEP)], settle="4m", duration="8m")
    found["spec"]["kubelet"]["startups"] = [
        {"target": {"namespace": "shop", "name": "web"}, "median": "2s" if fixed else "2m"}
    ]
    return found


def inflating(fixed):
    scaler = hpa(percent=70, most=20)
    scaler["spec"] |= {"minReplicas": 2} | (
        {"behavior": {"scaleUp": {"stabilizationWindowSeconds": 300}}} if fixed else {}
    )
    demand = [visits({"constant": {"value": 5}}, startup={"cpu": "1500m"})]
    found = scene(deployment(replicas=2, resources={"requests": {"cpu": "300m"}}), scaler, demand=demand, duration="6m")
    found["spec"]["kubelet"]["startups"] = [{"target": {"namespace": "shop", "name": "web"}, "median": "90s"}]
    return found


def min_values(fixed, **spec):
    pool = node_pool(needs(TYPE, "Exists", minValues=2 if fixed and not spec else 3), ON_DEMAND)
    big = deployment(resources={"requests": {"cpu": "7"}})
    return with_objects(pool, big, types=sized(2, 8, 16), duration="11m", settle="1m", **(spec if fixed else {}))


def limited(fixed, engine):
    pool = {"max": 3 if fixed else 1} if engine != "karpenter" else {"limits": {"cpu": "12" if fixed else "4"}}
    return pooled(deployment(replicas=7), engine=engine, pool=pool, duration="11m")


def sold_out(fixed, engine):
    provider = {"stockOuts": [{"at": "0s", "instanceType": "m4"}]}
    found = pooled(deployment(replicas=7), engine=engine, pool={"initial": 1}, provider=provider, duration="11m")
    found["spec"]["nodePools"] += [{"name": "other", "instanceTypes": ["m8"]}] * fixed
    return found


def idle(simulation):
    """Without load nothing fails, so no other finding carries the reason."""
    simulation["spec"] |= {"demand": [], "settle": "0s"}
    return simulation


def on_one_large_node(types, terms, *requirements, **spec):
    large = dumped_node(kind="t0", pods="110", **{TERMS: terms})
    large["status"]["capacity"] = large["status"]["allocatable"] = {"cpu": "16", "memory": "64Gi", "pods": "110"}
    pool = node_pool(needs(TERMS, "In", terms), *requirements)
    return with_objects(pool, large, deployment(), types=types, duration="3m", **spec)


def spot(is_on, choices):
    supply = {"karpenter": {"spotToSpotConsolidation": is_on}}
    return on_one_large_node(sized(16, *[2] * choices, spot=True), "spot", supply=supply)


def unbudgeted(*budgets):
    pool = {"initial": 4, "disruption": {"budgets": list(budgets)}}
    web = deployment(replicas=4, resources={"requests": {"cpu": "100m"}})
    return pooled(web, pool=pool, duration="2m", start="2026-01-05T10:00:00Z")


def forced(fixed):
    pool = {
        "disruption": {"terminationGracePeriod": "30m" if fixed else "1m"},
        "changes": [{"at": "1m", "labels": {"a": "b"}}],
    }
    return with_job(job({"karpenter.sh/do-not-disrupt": "true"}), pool)


def evicted(fixed):
    rules = [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]
    export = job(**({"podFailurePolicy": {"rules": rules}} if fixed else {}))
    return with_job(export, {"changes": [{"at": "1m", "labels": {"a": "b"}}]})


def skewed(fixed):
    """The ReplicaSet removes pods from the fullest node first, and that is all of zone c."""
    web = deployment(replicas=9)
    rule = {
        "maxSkew": 1,
        "topologyKey": ZONE,
        "whenUnsatisfiable": "DoNotSchedule",
        "matchLabelKeys": ["pod-template-hash"],
    }
    web["spec"]["template"]["spec"]["topologySpreadConstraints"] = [rule | {"labelSelector": web["spec"]["selector"]}]
    scaler = hpa()
    scaler["spec"] |= {"minReplicas": 4, "behavior": {"scaleDown": {"stabilizationWindowSeconds": 0}}}
    found = scene(web, scaler, demand=[visits({"constant": {"value": 1}})], settle="1m", duration="4m")
    found["spec"]["cluster"]["nodeGroups"] = [
        {"name": zone, "zones": [zone], "count": count, "capacity": {"cpu": cpu, "memory": "16Gi"}}
        for zone, count, cpu in (("a", 4, "1"), ("b", 4, "1"), ("c", 1, "4"))
    ]
    if fixed:
        found["spec"]["timeline"] = {"file": "../restart.json"}
    return found


NIGHT = {"nodes": "1", "schedule": "0 3 * * *", "duration": "4h"}
CASES = {
    "requests-failed/scaler-paused": (paused, "ScaledObject shop/web is paused"),
    "requests-failed/scaler-paused, scale-out": (lambda fixed: paused(fixed, "paused-scale-out"), "paused-scale-out"),
    "requests-failed/replicas-reset": (reset, "remove spec.replicas from the manifest"),
    "replicas-reset/": (reset, "from 6 to 1 replica; that happens whenever it is applied"),
    "requests-failed/image-pull": (pulling, "pulling their image"),
    "requests-failed/slow-start": (starting, "to become ready"),
    "requests-failed/node-launch": (launching, "for a node"),
    "no-ready-pod/selector-unmet": (unmatched, "disk=ssd of its nodeSelector, only hdd"),
    "jobs-failed/next-run": (replaced, "set concurrencyPolicy to Forbid"),
    "hpa-inflated/": (inflating, "where 2 would do"),
    "no-ready-pod/min-values": (min_values, "than minValues asks for"),
    "no-ready-pod/min-values, by policy": (
        lambda fixed: min_values(fixed, supply={"karpenter": {"minValuesPolicy": "BestEffort"}}),
        "than minValues asks for",
    ),
    "pods-pending/pool-limit": (lambda fixed: limited(fixed, "karpenter"), "limit of cpu 4"),
    "pods-pending/pool-limit, maximum": (lambda fixed: limited(fixed, "clusterAutoscaler"), "maximum size of 1"),
    "pods-pending/out-of-stock": (lambda fixed: sold_out(fixed, "karpenter"), "the provider had no capacity for m4"),
    "pods-pending/out-of-stock, backoff": (lambda fixed: sold_out(fixed, "clusterAutoscaler"), "no capacity for m4"),
    "scaler-paused/": (lambda fixed: idle(paused(fixed, "paused-replicas", "2")), "paused-replicas"),
    "slow-image-pull/": (lambda fixed: idle(pulling(fixed)), "on average pulling their image"),
    "node-kept/spot-to-spot-off": (lambda fixed: spot(fixed, 15), "costs 307 USD a month"),
    "node-kept/spot-too-few-types": (lambda fixed: spot(True, 14 + fixed), "NodePool apps allows 14"),
    "node-kept/min-values": (
        lambda fixed: on_one_large_node(sized(16, 2, 32), "on-demand", needs(TYPE, "Exists", minValues=2 - fixed)),
        "minValues of NodePool apps",
    ),
    "node-kept/static-pool": (
        lambda fixed: with_objects(
            node_pool(ON_DEMAND, replicas=2 - fixed), deployment(), types=sized(4), duration="1m"
        ),
        "a static pool of 2 nodes",
    ),
    "disruption-unbudgeted/schedule": (lambda fixed: unbudgeted(NIGHT, *[ALWAYS] * fixed), "3 nodes went at once"),
    "disruption-unbudgeted/reason": (
        lambda fixed: unbudgeted({"nodes": "1", "reasons": ["Empty"]}, *[ALWAYS] * fixed),
        "the reason Underutilized",
    ),
    "pods-force-deleted/": (forced, "1 protected pod of Job shop/export"),
    "jobs-failed/grace-period": (forced, "(Job shop/export); their pods were deleted when the terminationGracePeriod"),
    "jobs-failed/pods-evicted": (evicted, "evicted (drift)"),
    "jobs-failed/deadline": (lambda fixed: with_job(job(activeDeadlineSeconds=900 if fixed else 90), {}), "Deadline"),
    "spread-violated/": (skewed, "2, 2, 0 pods by topology.kubernetes.io/zone"),
}


@pytest.mark.parametrize("case", CASES)
def test_a_finding_names_the_decision_and_its_fix_removes_it(tmp_path, case):
    build, text = CASES[case]
    restart = {"op": "rollout", "at": 150, "workload": "Deployment shop/web"}
    (tmp_path / "restart.json").write_text(json.dumps({"start": "2026-01-05T00:00:00Z", "changes": [restart]}))
    code, _, why = case.partition(",")[0].partition("/")

    def named(folder, simulation):
        played = play(folder, simulation, "c" if "candidates" in simulation["spec"] else "")
        found = [each for each in played.found(code) if why in {each.cause, each.evidence.get("reason")}]
        return [f"{each.message}. Try: {each.fix}" for each in found], played.report.findings

    before, everything = named(tmp_path / "before", build(False))
    assert len(before) == 1, everything
    assert text in before[0]
    assert named(tmp_path / "after", build(True))[0] == []
