"""The fixes of drills spare a provider's add-ons, are no larger than needed, and address the binding cause."""

import json

import pytest

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.drills import Rehearsal, Settings
from stowplan_autoscaling.questions.drill.runs import Runs
from stowplan_autoscaling.questions.patches.component import components_of
from support.drill_clusters import ZONE, Cluster
from support.eks_dump import workload
from support.faults import controller, labelled, play

GKE = {"cloud.google.com/gke-nodepool": "web"}
AKS = {"kubernetes.azure.com/agentpool": "web"}
EKS = {"eks.amazonaws.com/nodegroup": "web"}
WEB = {"kind": "Deployment", "namespace": "shop", "name": "web"}
ZONE_B = {"zoneLost": {"zone": "b"}}


def drills(folder, cluster, kind, spec=None, **settings):
    runs = Runs(source=cluster.write(folder, **(spec or {})), results=str(folder / "out"))
    return Rehearsal(runs, Settings(kinds=[kind], **settings)).run().drills


def with_add_on(labels, namespace="kube-system", name="metrics", **spec):
    """Its only pod is in zone b."""
    cluster, add_on = labelled(Cluster(), labels), workload("Deployment", name, 1, **spec)
    add_on["metadata"]["labels"] = {"addonmanager.kubernetes.io/mode": "Reconcile"}
    cluster.running(add_on)
    for item in cluster.items[3:]:
        item["metadata"]["namespace"] = namespace
    return cluster


def confirmed_edits(drill):
    return {edit.key: edit.value for fix in drill.fixes if fix.confirmed for edit in fix.edits}


def usage(cores):
    return {"demand": [{"name": "web", "target": WEB, "series": {"constant": {"value": cores}}, "usage": {}}]}


@pytest.mark.parametrize(
    ("cluster", "status", "is_edited"),
    [
        (with_add_on(GKE), "passed", False),
        (with_add_on(AKS, "tigera-operator"), "passed", False),
        (with_add_on(GKE, name="kube-dns"), "degraded", False),
        (with_add_on(GKE, nodeSelector={ZONE: "b"}), "failed", False),
        (with_add_on(GKE, "logging"), "degraded", True),
        (with_add_on(EKS), "degraded", True),
    ],
)
def test_a_providers_add_on_gets_no_edit_and_counts_only_if_it_is_vital_or_stays_down(
    tmp_path, cluster, status, is_edited
):
    drill = drills(tmp_path, cluster, "zone", tries_fixes=False)[1]
    assert (drill.status, any(fix.change for fix in drill.fixes)) == (status, is_edited)
    assert [harm.down_seconds > 60 for harm in drill.add_ons] == [True] * (status == "passed")


@pytest.mark.parametrize(("labels", "is_undone"), [(GKE, True), (EKS, False)])
def test_the_patch_of_an_add_on_has_no_command(labels, is_undone):
    cluster = with_add_on(labels)
    [old] = cluster.of("Deployment")
    files = components_of([ObjectEdit("", old, put(old, ("spec", "replicas"), 2))], [], [], objects=cluster.items)
    patch = files.patches["deployment_kube-system_metrics.yaml"].decode()
    assert ("settings of the add-on" in patch, "kubectl" in patch) == (is_undone, not is_undone)


@pytest.mark.slow
def test_five_replicas_in_three_zones_become_eight(tmp_path):
    """The load needs 4.25 pods of half a core."""
    found = drills(tmp_path, Cluster().deployment("web", 5), "zone", usage(2.125))
    [edits] = filter(None, map(confirmed_edits, found))
    assert edits["replicas"] == "8"
    assert [rule["topologyKey"] for rule in json.loads(edits["spec.template.spec.topologySpreadConstraints"])] == [ZONE]


@pytest.mark.slow
def test_a_limit_that_is_raised_again_is_one_fix(tmp_path):
    """Four times 1.4 cores need twelve pods of half a core."""
    cluster = Cluster().deployment("web", 4).hpa("web", 4, "350m", most=4)
    [drill] = drills(tmp_path, cluster, "traffic", usage(1.4), factor=4)
    assert [fix.text for fix in drill.fixes if fix.confirmed] == [
        "raise maxReplicas from 4 to 16 in HorizontalPodAutoscaler shop/web"
    ]


def test_an_outage_names_its_longest_stage(tmp_path):
    drill = play(tmp_path, Cluster().deployment("login", 1), ZONE_B)
    assert drill.harms[0].stages["toleration"] == pytest.approx(300, abs=30)
    assert "The longest stage was tolerationSeconds" in " ".join(drill.findings[0].why)


def test_a_slow_start_is_the_longest_stage(tmp_path):
    cluster = Cluster().deployment("login", 1, ready_after=600)
    [drill] = [drill for drill in drills(tmp_path, cluster, "zone", tries_fixes=False) if drill.harms]
    assert "the start of the new pod" in " ".join(drill.findings[0].why)


def test_an_autoscaler_without_room_gets_a_priority(tmp_path):
    cluster = labelled(Cluster(), GKE)
    cluster.running(controller("cluster-autoscaler:1", {"resources": {"requests": {"cpu": "500m"}}}))
    drill = drills(tmp_path, cluster.deployment("web", 2, "3800m"), "zone", tries_fixes=False)[1]
    assert [edit.value for fix in drill.fixes for edit in fix.edits] == ["system-cluster-critical"]
