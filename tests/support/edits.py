"""A small cluster for tests of --set and --patch."""

from copy import deepcopy

from stowplan_operator.planning.proposal.change import Proposal, ProposedChange, storable
from support.pull_requests import HPA, workload

POD = "spec.template.spec"
SPREAD = {
    "maxSkew": 1,
    "topologyKey": "zone",
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": {"matchLabels": {"app": "web"}},
}


def _metric(name, percent):
    target = {"type": "Utilization", "averageUtilization": percent}
    return {"type": "Resource", "resource": {"name": name, "target": target}}


def _object(version, kind, name, **spec):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def built_in(namespace="shop"):
    web = workload(sidecar=True, replicas=2)
    web["spec"]["template"]["metadata"]["annotations"] = {"karpenter.sh/do-not-disrupt": "true"}
    pod = web["spec"]["template"]["spec"]
    pod["containers"][0] |= {"args": ["--password=hunter2"], "ports": [{"containerPort": 80}]}
    pod |= {"topologySpreadConstraints": [SPREAD], "tolerations": [{"key": "a", "operator": "Exists"}]}
    hpa = {**HPA, "spec": {**HPA["spec"], "metrics": [_metric("cpu", 50), _metric("memory", 80)]}}
    budget = _object("policy/v1", "PodDisruptionBudget", "web", maxUnavailable="10%", selector=SPREAD["labelSelector"])
    quota = _object("v1", "ResourceQuota", "team", hard={"requests.cpu": "10"})
    return _within(namespace, [web, workload("api", replicas=2), hpa, budget, quota])


def custom(namespace="shop"):
    rules = [{"key": "karpenter.k8s.aws/instance-family", "operator": "In", "values": ["c5"]}]
    pool = _object("karpenter.sh/v1", "NodePool", "default", template={"spec": {"requirements": rules}})
    trigger = {"type": "prometheus", "metadata": {"query": "hunter2", "threshold": "5"}}
    scaler = _object("keda.sh/v1alpha1", "ScaledObject", "canary", triggers=[trigger])
    scaler["spec"]["scaleTargetRef"] = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "name": "canary"}
    rollout = workload("canary", "Rollout") | {"apiVersion": "argoproj.io/v1alpha1"}
    rollout["spec"]["template"]["spec"]["containers"][0]["args"] = ["hunter2"]
    return [pool, *_within(namespace, [scaler, rollout])]


def _within(namespace, objects):
    return [{**deepcopy(value), "metadata": {**value["metadata"], "namespace": namespace}} for value in objects]


def snapshot_of(objects):
    return storable([{**deepcopy(value), "metadata": {"uid": "u", **value["metadata"]}} for value in objects])


def proposed(objects, **options):
    """Return the proposal after it met a snapshot of the objects, and its change."""
    proposal = ProposedChange(Proposal(**options), {})
    return proposal, proposal.against(snapshot_of(objects))
