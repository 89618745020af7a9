"""Writing down a default, or removing it, is no change. Any other value is one."""

import pytest

from stowplan_autoscaling.cosim.loading.changed_fields import changed_fields
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS


def changes(old, new):
    """Return the changed paths, which are the same in both directions."""
    paths = [leaf.path for leaf in changed_fields(old, new)]
    assert [leaf.path for leaf in changed_fields(new, old)] == paths
    return paths


def with_value(kind, path, value):
    return put({"kind": kind}, tuple(path.split(".")), value)


@pytest.mark.parametrize(
    ("kind", "path", "default", "other"),
    [
        ("ScaledObject", "spec.cooldownPeriod", 300, 30),
        ("ScaledObject", "spec.pollingInterval", 30, 300),
        ("ScaledObject", "spec.initialCooldownPeriod", 0, 60),
        ("ScaledObject", "spec.minReplicaCount", 0, 1),
        ("ScaledObject", "spec.maxReplicaCount", 100, 10),
        ("ScaledObject", "spec.scaleTargetRef.kind", "Deployment", "StatefulSet"),
        ("HorizontalPodAutoscaler", "spec.minReplicas", 1, 0),
        ("Deployment", "spec.strategy.rollingUpdate.maxUnavailable", "25%", 1),
        ("Rollout", "spec.progressDeadlineSeconds", 600, 60),
        ("DaemonSet", "spec.updateStrategy.rollingUpdate.maxSurge", 0, "25%"),
        ("StatefulSet", "spec.podManagementPolicy", "OrderedReady", "Parallel"),
        ("Job", "spec.backoffLimit", 6, 0),
        ("CronJob", "spec.jobTemplate.spec.backoffLimit", 6, 0),
        ("CronJob", "spec.suspend", False, True),
        ("Pod", "spec.restartPolicy", "Always", "Never"),
        ("Service", "spec.type", "ClusterIP", "LoadBalancer"),
        ("PriorityClass", "preemptionPolicy", "PreemptLowerPriority", "Never"),
    ],
)
def test_a_default_is_no_change_and_another_value_is_one(kind, path, default, other):
    assert changes({"kind": kind}, with_value(kind, path, default)) == []
    assert changes({"kind": kind}, with_value(kind, path, other)) == [path]
    assert changes(with_value(kind, path, default), with_value(kind, path, other)) == [path]


@pytest.mark.parametrize("kind", WORKLOAD_KINDS.values(), ids=WORKLOAD_KINDS)
def test_the_defaults_of_a_pod_are_no_change_except_in_a_scaled_job(kind):
    def workload(container, **fields):
        return put({"kind": kind.name}, (*kind.template_path, "spec"), {"containers": [container], **fields})

    bare = workload({"name": "app", "ports": [{"containerPort": 80}]})
    served = {"name": "app", "ports": [{"containerPort": 80, "protocol": "TCP"}]}
    assert changes(bare, workload(served)) == []
    assert len(changes(bare, workload(served, terminationGracePeriodSeconds=30))) == (kind.name == "ScaledJob")


@pytest.mark.parametrize(
    ("kind", "path", "value"),
    [
        ("ScaledJob", "spec.pollingInterval", 30),
        ("ScaledJob", "spec.maxReplicaCount", 100),
        ("ScaledJob", "spec.successfulJobsHistoryLimit", 3),
        ("ScaledJob", "spec.jobTargetRef.backoffLimit", 6),
        ("ScaledObject", "spec.fallback.failureThreshold", 3),
        ("Deployment", "spec.replicas", 1),
        ("Deployment", "spec.template.metadata.labels.protocol", "TCP"),
        ("HorizontalPodAutoscaler", "spec.behavior.scaleUp.selectPolicy", "Max"),
    ],
)
def test_what_only_looks_like_a_default_is_a_change(kind, path, value):
    assert changes({"kind": kind}, with_value(kind, path, value)) == [path]


@pytest.mark.parametrize(
    ("kind", "path", "item", "field", "is_change"),
    [
        ("ScaledObject", "spec.triggers", {"type": "kafka"}, {"metricType": "AverageValue"}, False),
        ("ScaledObject", "spec.triggers", {"type": "cpu"}, {"metricType": "AverageValue"}, True),
        ("Service", "spec.ports", {"port": 80}, {"targetPort": 80}, False),
        ("Service", "spec.ports", {"port": 80}, {"targetPort": 8080}, True),
    ],
)
def test_a_default_may_depend_on_the_fields_beside_it(kind, path, item, field, is_change):
    assert len(changes(with_value(kind, path, [item]), with_value(kind, path, [item | field]))) == is_change


def test_a_job_with_a_limit_for_each_index_has_no_default_limit_of_six():
    indexed = with_value("Job", "spec.backoffLimitPerIndex", 1)
    assert changes(indexed, put(indexed, ("spec", "backoffLimit"), 6)) == ["spec.backoffLimit"]


def test_a_new_autoscaler_shows_its_bounds():
    added = with_value("HorizontalPodAutoscaler", "spec.minReplicas", 1)
    assert [leaf.path for leaf in changed_fields(None, added)] == ["spec.minReplicas"]
