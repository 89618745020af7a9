"""A pod pays for the size and the use that it had itself. Amounts are mean cores, or units of 4 GiB."""

import json
import math
from collections import defaultdict

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting.output import timestamp
from support.commands import invoke
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import START, Life, RecordedCluster, without_honor_labels

pytestmark = pytest.mark.slow

LENGTH = 7200
HALF = LENGTH // 2
UNITS = {"cpu": 1, "memory": 2**32}
OVERHEAD = {"cpu": "kube_pod_overhead_cpu_cores", "memory": "kube_pod_overhead_memory_bytes"}


def steps(*amounts):
    """Return a function of times that has each amount for an equal part of the window."""
    return lambda times: np.array(amounts)[(times * len(amounts) // LENGTH).clip(0, len(amounts) - 1)]


def stated(amount):
    return {resource: str(amount * unit) for resource, unit in UNITS.items()}


def box(name, amount, **more):
    return {"name": name, "image": name, "resources": {"requests": stated(amount)}, **more}


def add_pod(
    cluster, namespace, size, *, used=0.1, since=-3600, until=math.inf, kind="", init=0, sidecar=0, overhead=0,
    spec=None, team="",
):  # fmt: skip
    """Record a pod of a fixed name. It is in the dump only if it has a `spec`."""
    span = {"since": since, "until": until, "namespace": namespace, "pod": "main-0"}
    pod = span | {"uid": f"{namespace}{since}"}

    def over_time(amount):
        return amount(cluster.times) if callable(amount) else np.full(len(cluster.times), amount)

    cluster.series("kube_pod_owner", 1, **pod, **({"owner_kind": kind, "owner_name": "main"} if kind else {}))
    cluster.series("kube_pod_info", 1, node="node-0", **pod)
    cluster.series("kube_pod_created", START + since, **pod)
    cluster.series("kube_pod_status_scheduled_time", START + since, **pod)
    if team:
        cluster.series("kube_pod_labels", 1, label_team=team, **pod)
    if sidecar:
        cluster.series("kube_pod_init_container_info", 1, container="proxy", restart_policy="Always", **pod)
    for resource, unit in UNITS.items():
        for prefix, name, amount in (("", "app", size), ("init_", "fetch", init), ("init_", "proxy", sidecar)):
            if amount:
                series = f"kube_pod_{prefix}container_resource_requests"
                cluster.series(series, over_time(amount) * unit, container=name, resource=resource, **pod)
        if overhead:
            cluster.series(OVERHEAD[resource], overhead * unit, **pod)
    for name, amount in {"app": used, **({"proxy": 0.01} if sidecar else {})}.items():
        seconds = np.cumsum(over_time(amount) * (cluster.times > since)) * 30
        container = span | {"container": name, "id": f"/{pod['uid']}/{name}"}
        cluster.series("container_cpu_usage_seconds_total", seconds.round(3), **container)
        cluster.series("container_memory_working_set_bytes", over_time(amount) * UNITS["memory"], **container)
    if spec:
        metadata = {"name": "main-0", "namespace": namespace, "creationTimestamp": timestamp(START + since)}
        value = {"metadata": metadata, "spec": spec | {"nodeName": "node-0"}, "status": {"phase": "Running"}}
        cluster.objects.append({"apiVersion": "v1", "kind": "Pod", **value})


def record_cluster():
    cluster = RecordedCluster(LENGTH)
    cluster.node("node-0", cpu=128)
    cluster.workload("web", [Life()], 0.1)
    add_pod(cluster, "shrunk", steps(6, 1), kind="Cluster")
    add_pod(cluster, "grown", steps(1, 5))
    add_pod(cluster, "resized-often", steps(1, 6, 2, 3), kind="Job")
    add_pod(cluster, "resized-with-use", steps(6, 1), used=steps(5, 0.2))
    add_pod(cluster, "resized-sidecar", 1, sidecar=steps(3, 1))
    add_pod(cluster, "resized-below-init", steps(6, 1), init=2)
    with_overhead = {"containers": [box("app", 5)], "overhead": stated(1)}
    add_pod(cluster, "grown-with-overhead", steps(1, 5), overhead=1, spec=with_overhead)
    for kind in ("Job", "StatefulSet"):
        add_pod(cluster, f"{kind.lower()}-init", 1, until=HALF, kind=kind, init=6, sidecar=1, overhead=1)
        add_pod(cluster, f"{kind.lower()}-small-init", 2, until=HALF, kind=kind, init=3, sidecar=2)
    add_pod(cluster, "init-removed", 1, until=HALF, kind="StatefulSet", init=5)
    add_pod(cluster, "init-removed", 1, since=HALF, kind="StatefulSet")
    ordered = [box("proxy", 1, restartPolicy="Always"), box("fetch", 4)]
    spec = {"containers": [box("app", 1)], "initContainers": ordered}
    add_pod(cluster, "init-after-sidecar", 1, init=4, sidecar=1, spec=spec)
    for namespace, kind in (("reused", ""), ("reused-replica", "StatefulSet")):
        add_pod(cluster, namespace, 1, used=5, until=HALF, kind=kind, team="busy")
        add_pod(cluster, namespace, 2, since=HALF, kind=kind, team="idle")
    add_pod(cluster, "reused-then-large", 1, until=HALF)
    spec = {"containers": [box("app", 1)], "resources": {"requests": stated(5)}}
    add_pod(cluster, "reused-then-large", 1, since=HALF, spec=spec)
    return cluster


REQUESTED = {
    "shrunk": 3.5,
    "grown": 3,
    "resized-often": 3,
    "resized-with-use": 3.5,
    "resized-sidecar": 3,
    "resized-below-init": 4,
    "grown-with-overhead": 4,
    "job-init": 3.5,
    "statefulset-init": 3.5,
    "job-small-init": 2,
    "statefulset-small-init": 2,
    "init-removed": 3,
    "init-after-sidecar": 5,
    "reused": 1.5,
    "reused-replica": 1.5,
    "reused-then-large": 3,
}
HELD = REQUESTED | {"reused": 3.5, "reused-replica": 3.5}


@pytest.mark.every_case
@pytest.mark.parametrize(("store", "is_exported"), [(PROMETHEUS, False), (VICTORIA, False), (PROMETHEUS, True)])
def test_a_pod_pays_for_its_own_size_at_each_time(store, is_exported, tmp_path):
    cluster = record_cluster()
    if is_exported:
        cluster.lines = list(map(without_honor_labels, cluster.lines))
    dump, history = cluster.write(tmp_path)
    (tmp_path / "prices.csv").write_text("type,price\nsize-128,12.8\n")
    with serving(history, tmp_path / "store", store) as url:
        invoke("snapshot", "--snapshot", dump, "--prometheus-url", url, *cluster.window, tmp_path / "all.stowplan")
    options = ["--snapshot", tmp_path / "all.stowplan", "--prices", tmp_path / "prices.csv"]
    invoke("plan", "--no-replay", "-j1", "-q", "--no-report", "--results", tmp_path / "results", *options)
    entries = json.loads((tmp_path / "results/data/ledger.json").read_text())["entries"]

    def by_namespace(figure, unit):
        totals = defaultdict(float)
        for share in (entry["share"] for entry in entries):
            totals[share["name"].split()[1].partition("/")[0]] += share[figure] / unit
        return {namespace: totals[namespace] for namespace in HELD}

    for resource, unit in UNITS.items():
        # Long-running pods are sampled every five minutes, so a change may seem that much later.
        assert by_namespace(f"{resource}Held", unit) == pytest.approx(HELD, rel=0.07)
        assert by_namespace(f"{resource}Requested", unit) == pytest.approx(REQUESTED, rel=0.07)
    reused = (entry for entry in entries if entry["share"]["name"].startswith("Pod reused/"))
    by_team = {entry["labels"]["team"]: entry["share"]["cpuHeld"] for entry in reused}
    assert by_team == pytest.approx({"busy": 2.5, "idle": 1}, rel=0.03)
