"""A change does not pass on a toleration that its pods need, and that admission may not give them."""

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from support.admitted_pods import ON_PAY, TAINT, Teams, merged
from support.eks_dump import workload

SELECTED = {"spec": {"nodeSelector": {"team": "pay"}}}
TOLERATED = {"spec": {"tolerations": [TAINT]}}


def blocked(tmp_path, cluster, *objects):
    written = [merged(found, {"metadata": {"uid": None, "creationTimestamp": None}}) for found in objects]
    candidates = [{"name": "current"}, {"name": "proposed", "objects": written}]
    loaded = load_simulation(cluster.write(tmp_path, candidates=candidates), candidate="proposed")
    gaps = (gap for gap in loaded.gaps if gap.code == "rule-uncertain" and gap.bears_on == "Always")
    return [name for gap in gaps for name in gap.workloads]


@pytest.mark.parametrize(
    ("written", "admitted", "namespace", "replicas", "is_blocked"),
    [
        (SELECTED, TOLERATED, "shop", 3, True),
        ({}, ON_PAY, "shop", 3, True),
        (SELECTED, TOLERATED, "data", 3, False),
        (SELECTED, TOLERATED, "shop", 2, False),
        ({}, TOLERATED, "shop", 3, False),
        (TOLERATED, SELECTED, "shop", 3, False),
    ],
)
def test_an_edit_of_the_namespace_may_end_the_toleration(tmp_path, written, admitted, namespace, replicas, is_blocked):
    cluster = Teams().deployment("ledger", 2).write_down("ledger", written).admit("ledger", admitted)
    relabelled = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace, "labels": {"a": "b"}}}
    scaled = merged(cluster.named("Deployment", "ledger"), {"spec": {"replicas": replicas}})
    assert blocked(tmp_path, cluster, relabelled, scaled) == ["Deployment shop/ledger"] * is_blocked


@pytest.mark.parametrize(
    ("part", "marks", "is_blocked"),
    [
        ("labels", {"owner": "ana"}, False),
        ("labels", {"helm.sh/chart": "shop-2"}, False),
        ("labels", {"helm.sh/chart": "shop-2", "tenant": "ml"}, True),
        ("labels", {"admission.gatekeeper.sh/ignore": "no-self-managing"}, True),
        ("labels", {"shared": "true"}, True),
        ("labels", {"policy-version": "2"}, True),
        ("annotations", {"example.com/tenant": "ml"}, True),
    ],
)
def test_a_new_plain_label_or_a_release_ends_no_toleration(tmp_path, part, marks, is_blocked):
    cluster = Teams().deployment("ledger", 2).admit("ledger", ON_PAY)
    labels = {"tenant": "pay", "helm.sh/chart": "shop-1", "policy-version": "1"}
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "labels": labels}}
    cluster.add(merged(namespace, {"metadata": {"uid": "shop", "creationTimestamp": "2026-01-01T00:00:00Z"}}))
    scaled = merged(cluster.named("Deployment", "ledger"), {"spec": {"replicas": 3}})
    assert bool(blocked(tmp_path, cluster, merged(namespace, {"metadata": {part: marks}}), scaled)) == is_blocked


@pytest.mark.parametrize(
    ("neighbours", "own", "is_blocked"),
    [
        (["ledger"], SELECTED["spec"], True),
        (["ledger", "web"], SELECTED["spec"], False),
        (["ledger"], ON_PAY["spec"], False),
        (["ledger"], {}, False),
    ],
)
def test_one_neighbour_does_not_prove_a_toleration(tmp_path, neighbours, own, is_blocked):
    cluster = Teams()
    for name in neighbours:
        cluster.deployment(name, 2).admit(name, ON_PAY)
    new = workload("Deployment", "portal", 1, **own)
    assert blocked(tmp_path, cluster, new) == ["Deployment shop/portal"] * is_blocked
