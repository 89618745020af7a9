"""Small dumps with broken objects and their Events, taken at noon."""

NOON = "2026-03-02T12:00:00Z"
MORNING = "2026-03-02T08:00:00Z"


def dumped(kind, name, api_version="v1", namespace="shop", owner=None, labels=None, **parts):
    metadata = {"name": name, "uid": f"uid-{kind}-{name}", "creationTimestamp": MORNING, "labels": labels or {}}
    if namespace:
        metadata["namespace"] = namespace
    if owner:
        reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True}
        metadata["ownerReferences"] = [reference | {key: owner["metadata"][key] for key in ("name", "uid")}]
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **parts}


def condition(name, status, reason="", message=""):
    return {"type": name, "status": status, "reason": reason, "message": message, "lastTransitionTime": MORNING}


def node(name="a", labels=None):
    amounts = {"cpu": "4", "memory": "16Gi", "pods": "110"}
    ready = condition("Ready", "True") | {"lastHeartbeatTime": NOON}
    status = {"capacity": amounts, "allocatable": amounts, "conditions": [ready]}
    labels = {"kubernetes.io/hostname": name, **(labels or {})}
    return dumped("Node", name, namespace="", labels=labels, spec={}, status=status)


def workload(status, name="api", node_name="a", pods=1, **pod_spec):
    """Return a Deployment, its ReplicaSet and its pods, which have this status."""
    container = {"name": "app", "image": "api:1", "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}}}
    labels, pod_spec = {"app": name}, {"containers": [container], **pod_spec}
    template = {"metadata": {"labels": labels}, "spec": pod_spec}
    spec = {"replicas": pods, "selector": {"matchLabels": labels}, "template": template}
    deployment = dumped("Deployment", name, "apps/v1", spec=spec)
    replica_set = dumped("ReplicaSet", f"{name}-5d8f7c", "apps/v1", owner=deployment, labels=labels, spec=spec)
    bound = pod_spec | ({"nodeName": node_name} if node_name else {})
    names = (f"{name}-5d8f7c-p{number}" for number in range(pods))
    found = [dumped("Pod", pod, owner=replica_set, labels=labels, spec=bound, status=status) for pod in names]
    return [deployment, replica_set, *found]


def failing(waits="CrashLoopBackOff", phase="Running", restarts=63, **last_state):
    """Return the status of a pod whose container waits."""
    container = {"name": "app", "ready": False, "restartCount": restarts, "state": {"waiting": {"reason": waits}}}
    if restarts:
        ended = {"exitCode": 137, "reason": "Error", "finishedAt": "2026-03-02T11:58:00Z", **last_state}
        container["lastState"] = {"terminated": ended}
    unready = condition("Ready", "False", "ContainersNotReady", "containers with unready status: [app]")
    return {"phase": phase, "conditions": [unready], "containerStatuses": [container]}


def pending(message=""):
    return {"phase": "Pending", "conditions": [condition("PodScheduled", "False", "Unschedulable", message)]}


def event(about, reason, message, at="11:58", kind="Warning", **more):
    """Return a core/v1 Event."""
    reference = {key: text for key, text in about["metadata"].items() if key in {"name", "namespace", "uid"}}
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": f"{reference['name']}.{reason}", "namespace": reference.get("namespace", "default")},
        "involvedObject": {"kind": about["kind"], **reference},
        "type": kind,
        "reason": reason,
        "message": message,
        "lastTimestamp": f"2026-03-02T{at}:00Z",
        **more,
    }
