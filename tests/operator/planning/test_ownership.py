"""A HelmRelease or an operator's object is judged by what it owns in the cluster."""

import pytest

from stowplan_autoscaling.cosim.loading.changed_fields import rolls_out
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.diff.manifests import Diff
from stowplan_operator.planning import plan, prepared
from support.pull_requests import CHART, HPA, NODE, workload

FLUX = {"helm.toolkit.fluxcd.io/name": "db"}
SERVER = workload("server", cpu="500m", replicas=2, labels=FLUX)
AGENT = workload("agent", cpu="100m", replicas=1, labels=FLUX)
SCALER = put(put(HPA, ("metadata", "labels"), FLUX), ("spec", "scaleTargetRef", "name"), "server")


def cpu(amount, **limits):
    return {"resources": {"requests": {"cpu": amount}, "limits": limits}}


def release(values):
    return CHART | {"spec": {"values": values}}


def custom(kind, name="db", group="example.com", **spec):
    return {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def owned_by(kind, name="server"):
    owner = {"apiVersion": "example.com/v1", "kind": kind, "name": "db"}
    return put(workload(name, cpu="500m"), ("metadata", "ownerReferences"), [owner])


def bearings(cluster, old, new):
    return {entry.change.name: entry.change.bearing for entry in Diff({"": old}, {"": new}, cluster).entries}


INFERRED, UNKNOWN = {"server": "capacity"}, {"db": "unknown"}


@pytest.mark.parametrize(
    ("cluster", "old", "new", "expected"),
    [
        ([SERVER, AGENT], cpu(0.5), cpu("1"), INFERRED),
        ([SERVER, AGENT], cpu("500m"), cpu("500m", memory="1Gi"), INFERRED),
        ([SERVER, AGENT], {"replicaCount": 2}, {"replicaCount": 3}, INFERRED),
        ([SERVER, SCALER], {"maxReplicas": 9}, {"maxReplicas": 3}, {"web": "capacity"}),
        ([SERVER], cpu("500m"), cpu("1") | {"mode": "ha"}, INFERRED | UNKNOWN),
        ([], cpu("500m"), cpu("1"), UNKNOWN),
        ([workload("server", cpu="500m")], cpu("500m"), cpu("1"), UNKNOWN),
        ([SERVER], cpu("400m"), cpu("1"), UNKNOWN),
        ([SERVER], {}, cpu("1"), UNKNOWN),
        ([SERVER], cpu("500m"), cpu("${CPU}"), UNKNOWN),
        ([SERVER], cpu("500m"), {"resources": {"requests": {"memory": "1Gi"}}}, UNKNOWN),
        ([SERVER, workload("twin", cpu="500m", labels=FLUX)], cpu("500m"), cpu("1"), UNKNOWN),
        ([SERVER], {"a": cpu("500m"), "b": cpu("500m")}, {"a": cpu("500m"), "b": cpu("1")}, UNKNOWN),
        ([SERVER], {"ui": {"enabled": False, "replicas": 2}}, {"ui": {"enabled": False, "replicas": 0}}, UNKNOWN),
        ([SERVER], {"ui": {"enabled": True, "replicas": 2}}, {"ui": {"enabled": True, "replicas": 0}}, INFERRED),
        ([SERVER, AGENT, SCALER], {"replicaCount": 1}, {"replicaCount": 3}, UNKNOWN),
    ],
)
def test_values_are_carried_over_only_to_a_single_match(cluster, old, new, expected):
    assert bearings(cluster, [release(old)], [release(new)]) == expected


def test_an_operator_is_found_by_its_owner_reference():
    old, new = ([custom("Cache", **cpu(amount))] for amount in ("500m", "1"))
    assert bearings([owned_by("Cache")], old, new) == INFERRED
    assert bearings([owned_by("Other")], old, new) == UNKNOWN


def test_init_containers_of_the_same_size_follow_the_main_one():
    init = [{"name": "setup", **cpu("500m")}, {"name": "wait", **cpu("10m")}]
    server = put(SERVER, ("spec", "template", "spec", "initContainers"), init)
    (entry,) = Diff({"": [release(cpu("500m"))]}, {"": [release(cpu("1"))]}, [server]).entries
    pod = entry.pair.new["spec"]["template"]["spec"]
    containers = pod["containers"] + pod["initContainers"]
    assert [container["resources"]["requests"]["cpu"] for container in containers] == ["1", "1", "10m"]


def test_an_operator_replaces_the_pods_of_its_on_delete_stateful_set(write):
    server = put(owned_by("Cache"), ("spec", "updateStrategy"), {"type": "OnDelete"}) | {"kind": "StatefulSet"}
    server["metadata"]["ownerReferences"][0] |= {"uid": "cache", "controller": True}
    old, new = ([custom("Cache", **cpu(amount))] for amount in ("500m", "1"))
    with prepared(*write([server], old, new)) as written:
        _, after = plan_of(written.source).loaded.values()
    assert [rolls_out(manifest) for manifest in after.of("StatefulSet")] == [True]
    assert [len(change.fields) for change in written.change.diff] == [1]


def test_an_application_is_found_by_its_tracking_annotation():
    def application(count):
        helm = {"parameters": [{"name": "server.replicas", "value": count}]}
        return [custom("Application", group="argoproj.io", source={"helm": helm})]

    tracking = {"argocd.argoproj.io/tracking-id": "db:apps/Deployment:default/server"}
    tracked = put(workload("server", replicas=2), ("metadata", "annotations"), tracking)
    assert bearings([tracked], application("2"), application("3")) == INFERRED


@pytest.mark.parametrize(
    ("cluster", "peer", "bearing"),
    [
        ([NODE], custom("Topic", partitions=3, replicas=3), "none"),
        ([], custom("Topic", partitions=3), "unknown"),
        ([owned_by("Topic")], custom("Topic", partitions=3), "unknown"),
        ([owned_by("PodSet", "kafka-db-0")], custom("Brokers", replicas=3), "unknown"),
        ([workload("db")], custom("Postgres", team="a"), "unknown"),
        ([NODE], custom("Task", steps=[{"image": "a"}]), "unknown"),
        ([NODE], custom("Sleeper", target={"kind": "Deployment"}), "unknown"),
        ([NODE], custom("NodeGroup", zone="a"), "unknown"),
        ([NODE], custom("LocalQueue", group="kueue.x-k8s.io"), "unknown"),
        ([NODE], custom("SleepInfo", group="kube-green.com", weekdays="1-5", sleepAt="20:00"), "unknown"),
        ([NODE], custom("Subscription", group="operators.coreos.com", channel="stable"), "unknown"),
        ([NODE], CHART, "unknown"),
    ],
)
def test_a_second_object_passes_if_its_kind_has_no_pods(cluster, peer, bearing):
    second = put(peer, ("metadata", "name"), "second")
    assert bearings(cluster, [peer], [peer, second]) == {"second": bearing}
    assert bearings(cluster, [], [second]) == {"second": "unknown"}


@pytest.mark.slow
def test_an_inferred_change_is_checked_and_names_its_origin(write):
    review = plan(*write([SERVER], [release(cpu("500m"))], [release(cpu("9"))]), seeds=1).review
    assert [(change.name, change.inferred_from) for change in review.diff] == [("server", "HelmRelease db")]
    assert [(finding.workload, finding.check) for finding in review.findings] == [("Deployment default/server", "fit")]
