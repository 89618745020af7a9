"""No request or limit goes below a heap, or below what a start needs."""

import json
from copy import deepcopy

import pytest

from stowplan_autoscaling.cosim.loading.workloads.heaps import Heap, heaps_of
from stowplan_autoscaling.questions.fitting.lookback.records import (
    DAY,
    ContainerUse,
    Lookback,
    ResourceUse,
    WorkloadUse,
)
from stowplan_autoscaling.questions.tune.floors import limit_floors, request_floors
from stowplan_autoscaling.questions.tune.unpatched import operator_notes
from stowplan_autoscaling.tuning import Rules
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact
from support.tuning import deployment, usage

from .inventories import GI, MI, WEB, cluster_of, inventory_of

PROBE = {"tcpSocket": {"port": 80}}


def env(**values):
    return {"env": [{"name": name, "value": value} for name, value in values.items()]}


@pytest.mark.parametrize(
    ("fields", "heap"),
    [
        (env(JAVA_TOOL_OPTIONS="-Ddb=hunter2 -Xmx4g"), {"size": 4 * GI}),
        (env(ES_JAVA_OPTS="-Xms512M\n-Xmx1024M"), {"size": GI}),
        ({"command": ["sh", "-c", "exec java -XX:MaxHeapSize=2147483648 -jar hunter2.jar"]}, {"size": 2 * GI}),
        (env(JDK_JAVA_OPTIONS="-XX:MaxRAMPercentage=75.0"), {"share": 0.75}),
        (env(JAVA_OPTS="-Ddb=hunter2"), {"share": 0.25}),
        (env(NODE_OPTIONS="--max_old_space_size=3072"), {"size": 3 * GI}),
        (env(NODE_OPTIONS="--enable-source-maps"), {}),
        (env(MAX_HEAP_SIZE="8G"), {"size": 8 * GI}),
        (env(GOMEMLIMIT="900MiB"), {"soft_limit": 900 * MI}),
        ({"args": ["--maxmemory", "2gb"]}, {"size": 2 * GI}),
        (env(JAVA_OPTS="-Xmx$(SIZE)"), {"is_unknown": True}),
        (env(DOTNET_GCHeapHardLimit="0xC800000"), {"is_unknown": True}),
        ({"env": [{"name": "NODE_OPTIONS", "valueFrom": {"configMapKeyRef": {"key": "a"}}}]}, {"is_unknown": True}),
        pytest.param({"env": [{"name": "NODE_OPTIONS"}]}, {"is_unknown": True}, id="an earlier snapshot"),
        (env(MODE="hunter2", CHEAP="yes", PASSWORD="-Xmx123"), None),
        ({"env": ["A=b"], "args": 7}, None),
    ],
)
def test_a_snapshot_keeps_the_heap_size_and_no_text(fields, heap):
    value = deployment("web", kind="Rollout")
    value["metadata"]["uid"] = "1"
    value["spec"]["template"]["spec"]["containers"][0] |= fields
    stored = redact(redact(deepcopy(value)))
    assert heaps_of(value) == heaps_of(stored) == ([] if heap is None else [Heap(name="app", **heap)])
    assert not any(text in json.dumps(stored) for text in ("hunter2", "-X", "--", '"value"'))
    renamed = Anonymizer().object(stored)
    assert all(each.name == renamed["spec"]["template"]["spec"]["containers"][0]["name"] for each in heaps_of(renamed))


@pytest.mark.parametrize(
    ("fields", "request_floor", "limit_floor"),
    [
        ({}, 0, 1280),
        (env(JAVA_OPTS="-Xmx4g"), 5120, 5120),
        (env(JAVA_OPTS="-XX:MaxRAMPercentage=50"), 3840, 6144),
        (env(JAVA_OPTS="-Xmx$(SIZE)"), 6144, 6144),
        (env(GOMEMLIMIT="2GiB"), 0, 2560),
    ],
)
def test_memory_stays_above_the_heap_and_the_evidence(tmp_path, fields, request_floor, limit_floor):
    found = inventory_of(tmp_path, cluster_of(fields), [usage("web", 0.1)])
    own = found.workloads[WEB], found.pods[WEB]
    assert sum(each.amount for each in request_floors(*own).values()) == request_floor * MI
    limits = limit_floors(*own, lambda _, __, limit: "it peaked at 1Gi" if limit < GI else None)
    assert limits["app", "memory"].amount == limit_floor * MI


@pytest.mark.parametrize(
    ("probes", "millicores"),
    [
        ({"readinessProbe": PROBE}, 750),
        ({"readinessProbe": PROBE, "livenessProbe": PROBE | {"initialDelaySeconds": 60}}, 940),
        ({"readinessProbe": PROBE, "livenessProbe": PROBE | {"failureThreshold": 1}}, 1500),
        ({"startupProbe": PROBE | {"failureThreshold": 30}, "livenessProbe": PROBE}, 750),
        ({"livenessProbe": PROBE | {"initialDelaySeconds": 600}}, 1500),
    ],
)
def test_a_cpu_limit_lets_a_start_end_before_a_probe_kills_it(tmp_path, probes, millicores):
    found = inventory_of(tmp_path, cluster_of(probes), [usage("web", 0.1)])
    assert limit_floors(found.workloads[WEB], found.pods[WEB], lambda *_: None)["app", "cpu"].amount == millicores


@pytest.mark.parametrize("owned", ["Pod", "Deployment"])
@pytest.mark.parametrize(
    ("fields", "rules", "advice"),
    [
        ({"resources": {"requests": {"cpu": "1", "memory": "1Gi"}}}, {}, "set memory 1Gi -> 3456Mi"),
        ({"resources": {"requests": {"cpu": "1", "memory": "1Gi"}}}, {"skip": ["shop"]}, None),
        ({"resources": {"requests": {"cpu": "1", "memory": "8Gi"}}, "args": ["-Xmx4g"]}, {}, "set memory 8Gi -> 5Gi"),
        pytest.param({}, {}, None, id="Guaranteed"),
    ],
)
def test_the_pods_of_an_operator_get_advice_for_its_resource(tmp_path, owned, fields, rules, advice):
    cluster = cluster_of(fields)
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": "db", "uid": "db", "controller": True}
    next(each for each in cluster.objects if each["kind"] == owned)["metadata"]["ownerReferences"] = [owner]
    app = ContainerUse(memory=ResourceUse(level=3000 * MI, peak=3000 * MI))
    use = WorkloadUse(seconds=7 * DAY, peak_cores=0, containers={"app": app})
    lookback = Lookback(seconds=7 * DAY, workloads={"Database shop/db" if owned == "Pod" else WEB: use})
    notes = list(operator_notes(inventory_of(tmp_path, cluster, **rules), lookback, Rules()))
    assert [each.subject for each in notes] == (["Database shop/db"] if advice else [])
    assert all(advice in each.reason for each in notes)
