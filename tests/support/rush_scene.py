"""A Simulation whose load doubles at once. A node needs 90 s, and a pod 1 s."""

from autoscaling.cosim.engine.scenes import deployment, hpa, steps, visits
from support.pooled_scenes import pooled

BOOT = {"boot": {"median": "84s", "sigma": 0}}
ONE_POD_A_MINUTE = {"scaleUp": {"policies": [{"type": "Pods", "value": 1, "periodSeconds": 60}]}}


def autoscaler(**spec):
    own = hpa()
    own["spec"] |= {"minReplicas": 4, **spec}
    return own


def rush(*, nodes=1, kind="Deployment", container=None, **of_hpa):
    """Return a scene whose load asks for four replicas, which fill a node, and after three minutes for eight."""
    demand = visits(steps(("0s", 190), ("3m", 396)))
    demand["target"] = {"kind": kind, "namespace": "shop", "name": "web"}
    scaler = autoscaler(**of_hpa)
    scaler["spec"]["scaleTargetRef"]["kind"] = kind
    web = deployment(replicas=4, **container or {}) | {"kind": kind}
    pool = {"initial": nodes, "disruption": {"consolidateAfter": "1h"}}
    return pooled(web, scaler, demand=[demand], pool=pool, provider=BOOT)
