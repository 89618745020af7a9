"""A diff and a merge know the same item of a list in another place, and keep an order that has a meaning."""

import pytest

from stowplan_autoscaling.cosim.loading.changed_fields import changed_fields
from stowplan_autoscaling.cosim.loading.owners import pod_spec_in, put
from stowplan_operator.planning.proposal.base import rebased
from stowplan_operator.planning.proposal.server_fields import with_server_fields
from support.pull_requests import HPA, workload

ZONE = {"topologyKey": "topology.kubernetes.io/zone", "maxSkew": 1}
HOST = {"topologyKey": "kubernetes.io/hostname", "maxSkew": 1}
WIDER = HOST | {"maxSkew": 2}
FIRST, SECOND, INJECTED = ({"name": name, "image": name} for name in ("first", "second", "injected"))
SPOT, GPU = ({"key": key, "operator": "Exists"} for key in ("spot", "gpu"))
ROLLOUT = workload() | {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout"}


def hpa(**targets):
    metrics = [
        {"type": "Resource", "resource": {"name": name, "target": {"averageUtilization": percent}}}
        for name, percent in targets.items()
    ]
    return put(HPA, ("spec", "metrics"), metrics)


def with_list(field, items, value=None):
    return put(value or workload(), ("spec", "template", "spec", field), items)


def changes(old, new, **options):
    return [(leaf.shown.rpartition("spec.")[2], leaf.old, leaf.new) for leaf in changed_fields(old, new, **options)]


def merged(field, live, old, new, value=None):
    live, old, new = (with_list(field, items, value) for items in (live, old, new))
    return pod_spec_in(rebased({"new.yaml": [new]}, [old], [live], [])["new.yaml"][0])[field]


@pytest.mark.parametrize("ignores_order", [False, True])
def test_the_metrics_of_an_hpa_are_matched_by_what_they_measure(ignores_order):
    old, target = hpa(cpu=60, memory=80), "metrics[{}].resource.target.averageUtilization"
    assert changes(old, hpa(memory=80, cpu=60), ignores_order=ignores_order) == []
    swapped_targets = changes(old, hpa(memory=60, cpu=80), ignores_order=ignores_order)
    assert sorted(swapped_targets) == [(target.format(0), 60, 80), (target.format(1), 80, 60)]


def test_a_removed_metric_does_not_edit_the_next_one():
    removed = changes(hpa(cpu=60, memory=80), hpa(memory=80))
    assert [(old, new) for _, old, new in removed] == [("Resource", None), ("cpu", None), (60, None)]


def test_a_replaced_metric_is_an_edit():
    assert changes(hpa(cpu=60), hpa(memory=60)) == [("metrics[0].resource.name", "cpu", "memory")]


def test_the_order_of_an_hpas_policies_is_no_change():
    policies = [{"type": "Pods", "value": 4}, {"type": "Percent", "value": 50}]
    old, new = (put(HPA, ("spec", "behavior", "scaleUp", "policies"), items) for items in (policies, policies[::-1]))
    assert changes(old, new) == []


@pytest.mark.parametrize("ignores_order", [False, True])
@pytest.mark.parametrize(
    ("field", "old", "new"),
    [
        ("initContainers", [FIRST, SECOND], [SECOND, FIRST]),
        ("containers", [FIRST | {"args": ["a", "b"]}], [FIRST | {"args": ["b", "a"]}]),
    ],
)
def test_an_order_with_a_meaning_is_a_change(field, old, new, ignores_order):
    assert changes(with_list(field, old), with_list(field, new), ignores_order=ignores_order)


def test_the_cluster_may_keep_constraints_in_another_order_than_a_manifest():
    old, new = (with_list("topologySpreadConstraints", items) for items in ([ZONE, HOST], [WIDER, ZONE]))
    assert changes(old, new, ignores_order=True) == [("topologySpreadConstraints[1].maxSkew", 1, 2)]


def test_another_order_in_a_scaled_job_is_a_change():
    triggers = [{"name": "day", "type": "cron"}, {"name": "queue", "type": "kafka"}]
    old, new = ({"kind": "ScaledJob", "spec": {"triggers": items}} for items in (triggers, triggers[::-1]))
    assert changes(old, new, ignores_order=True)


@pytest.mark.parametrize(
    ("field", "live", "old", "new", "expected"),
    [
        ("topologySpreadConstraints", [ZONE, HOST], [HOST], [WIDER], [ZONE, WIDER]),
        ("topologySpreadConstraints", [ZONE, HOST], [ZONE, HOST], [HOST], [HOST]),
        ("initContainers", [INJECTED, FIRST, SECOND], [FIRST, SECOND], [SECOND, FIRST], [INJECTED, SECOND, FIRST]),
        ("initContainers", [SECOND], [SECOND], [FIRST, SECOND], [FIRST, SECOND]),
        ("initContainers", [INJECTED], [], [FIRST], [FIRST, INJECTED]),
        ("initContainers", [SECOND, INJECTED], [SECOND], [FIRST, SECOND], [FIRST, SECOND, INJECTED]),
        ("initContainers", [FIRST, INJECTED], [FIRST], [FIRST, SECOND], [FIRST, SECOND, INJECTED]),
        ("initContainers", [FIRST, INJECTED, SECOND], [FIRST, SECOND], [SECOND, FIRST], [INJECTED, SECOND, FIRST]),
        ("tolerations", [SPOT, GPU], [SPOT], [SPOT | {"effect": "NoSchedule"}], [SPOT | {"effect": "NoSchedule"}]),
        ("tolerations", [SPOT, GPU], [SPOT], [SPOT], [SPOT, GPU]),
    ],
)
def test_a_list_is_merged_by_its_key_and_replaced_without_one(field, live, old, new, expected):
    assert merged(field, live, old, new) == expected


def test_the_ports_of_a_container_are_merged_by_their_number():
    live, old, new = (
        [FIRST | {"ports": [{"containerPort": number} for number in numbers]}] for numbers in ([80, 9090], [80], [81])
    )
    assert merged("containers", live, old, new)[0]["ports"] == [{"containerPort": 9090}, {"containerPort": 81}]


def test_the_manifest_of_a_custom_resource_replaces_a_list_and_its_patch_does_not():
    edited = FIRST | {"image": "first:2"}
    lists = [FIRST, SECOND], [FIRST], [edited]
    assert merged("containers", *lists, ROLLOUT) == [edited]
    assert merged("containers", *lists, ROLLOUT | {"spec": {}}) == [edited, SECOND]


def test_a_replaced_list_keeps_the_clusters_value_of_an_unchanged_variable():
    def sized(cpu, memory):
        return FIRST | {"resources": {"requests": {"cpu": cpu, "memory": memory}}}

    live, old = [SECOND, sized("250m", "1Gi")], [sized("${CPU}", "1Gi")]
    assert merged("containers", live, old, [sized("${CPU}", "2Gi")], ROLLOUT) == [sized("250m", "2Gi")]
    assert merged("containers", live, old, [sized("${CORES}", "1Gi")], ROLLOUT) == [sized("${CORES}", "1Gi")]


def test_a_service_keeps_the_node_port_of_a_port_that_moves():
    http, grpc = {"name": "http", "port": 80}, {"name": "grpc", "port": 90}
    live = {"kind": "Service", "spec": {"ports": [http | {"nodePort": 30080}, grpc | {"nodePort": 30090}]}}
    completed = with_server_fields(live, {"kind": "Service", "spec": {"ports": [grpc, http]}})
    assert completed["spec"]["ports"] == live["spec"]["ports"][::-1]
