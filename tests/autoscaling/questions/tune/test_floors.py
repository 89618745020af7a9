"""Advice that would save something in the simulation, and hurt in a cluster."""

import pytest

from support.recorded_cluster import Life, RecordedCluster, container, hpa
from support.tuning import deployment, searched, simulation, usage

pytestmark = pytest.mark.slow

MI = 2**20
PER_POD = {"type": "AverageValue", "averageValue": "100m"}


def visits(name, rate, **web):
    entry = {**usage(name, rate), "web": web}
    del entry["usage"]
    return entry


def scaled_object(name, most):
    trigger = {"type": "cpu", "metricType": "AverageValue", "metadata": {"value": "100m"}}
    spec = {"scaleTargetRef": {"name": name}, "minReplicaCount": 1, "maxReplicaCount": most, "triggers": [trigger]}
    meta = {"name": name, "namespace": "shop"}
    return {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": meta, "spec": spec}


@pytest.fixture(scope="module")
def search(tmp_path_factory):
    spike = [{"at": at, "value": str(size * MI)} for at, size in (("0s", 200), ("602s", 700), ("612s", 200))]
    proxied = deployment("proxied")
    proxied["spec"]["template"]["spec"]["containers"].append({"name": "proxy", "image": "proxy"})
    per_pod = [{"type": "Resource", "resource": {"name": "cpu", "target": PER_POD}}]
    objects = [
        *(deployment("spike"), deployment("unknown"), proxied),
        *(deployment("busy", "1", "4Gi", replicas=8), hpa("busy", 50, minReplicas=8)),
        *(deployment("full", "2"), hpa("full", metrics=per_pod, maxReplicas=2)),
        *(deployment("keda", "2"), scaled_object("keda", 2)),
        *(deployment("roomy", "2"), scaled_object("roomy", 8)),
    ]
    demand = [
        usage("spike", 0.4, memorySeries={"steps": {"points": spike}}),
        visits("unknown", 20, cpuPerRequest="20m", memoryPerRequest="1Mi"),
        # As `fit` writes it if only the sidecar's memory was recorded.
        usage("proxied", 0.4, memory="65537Ki", sidecars=[{"name": "proxy", "memory": "64Mi"}]),
        visits("busy", 100, cpuPerRequest="2m", waitPerRequest="1s", memory="100Mi", memoryPerRequest="20Mi"),
        *(usage("full", 1), usage("keda", 1), usage("roomy", 0.2)),
    ]
    return searched(tmp_path_factory.mktemp("floors"), simulation(objects, demand), trials=0)


def setting(search, name):
    name = f"Deployment shop/{name}"
    return search.confirmed.advice.settings.get(name, search.inventory.workloads[name].today)


def test_a_memory_peak_between_two_samples_counts(search):
    assert setting(search, "spike").memory == 816 * MI


@pytest.mark.parametrize("name", ["unknown", "proxied"])
def test_memory_stays_where_the_working_set_is_not_known(search, name):
    assert setting(search, name).memory == 1024 * MI


def test_memory_covers_the_requests_in_flight_of_the_advised_replicas(search):
    """100 are in flight at any time."""
    found = setting(search, "busy")
    assert 1.15 * (100 + 20 * 100 / found.minimum) * MI <= found.memory < 4096 * MI


def test_a_workload_at_the_maximum_of_any_autoscaler_is_not_shrunk(search):
    assert search.inventory.left_alone.keys() == {"Deployment shop/full", "Deployment shop/keda"}
    assert [setting(search, name).cpu < 2000 for name in ("full", "keda", "roomy")] == [False, False, True]


def test_requests_stay_within_a_limit_range(tmp_path):
    """The running pods of a dump keep serving while admission refuses their replacements, so no outcome shows it."""
    cluster = RecordedCluster(1800)
    cluster.node("node-0", cpu=32)
    app = {**container(), "resources": {"requests": {"cpu": "2", "memory": "1900Mi"}, "limits": {"memory": "2Gi"}}}
    cluster.workload("web", [Life()] * 8, 0.2, containers=[app])
    cluster.add(hpa("web", minReplicas=8))
    bounds = {"type": "Container", "min": {"cpu": "800m"}, "maxLimitRequestRatio": {"memory": "4"}}
    meta = {"name": "all", "namespace": "shop"}
    cluster.add({"apiVersion": "v1", "kind": "LimitRange", "metadata": meta, "spec": {"limits": [bounds]}})
    cluster.write(tmp_path)
    document = simulation([], [usage("web", 0.3)], cluster={"snapshot": "cluster.json"})
    found = setting(searched(tmp_path, document, trials=0), "web")
    assert (found.cpu, found.memory, found.minimum) == (800, 512 * MI, 2)
