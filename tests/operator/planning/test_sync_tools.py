"""What a sync deletes or refuses depends on the tool that applies an object, and on how that tool reads it."""

from copy import deepcopy

import pytest

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.diff.manifests import Diff
from stowplan_autoscaling.questions.diff.pairs import changed_pairs
from stowplan_autoscaling.questions.diff.sync import Sync
from stowplan_autoscaling.questions.judge.checks.losses import losses_of
from stowplan_autoscaling.questions.judge.checks.updates import refused_update
from stowplan_operator.planning.proposal.mistakes import refuse_dropped_versions
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact
from support.eks_dump import autoscaler, workload
from support.syncs import bound_claim, in_git, manifest, reading

OPTIONS, POLICY, INSTANCE = "argocd.argoproj.io/sync-options", "helm.sh/resource-policy", "app.kubernetes.io/instance"
OF_FLUX = "kustomize.toolkit.fluxcd.io"
ARGO = {"annotations": {"argocd.argoproj.io/tracking-id": "apps:/PersistentVolumeClaim:shop/data"}}
FLUX = {"labels": {f"{OF_FLUX}/name": "apps", f"{OF_FLUX}/namespace": "shop"}}
HELM = {"annotations": {"meta.helm.sh/release-name": "apps"}}
RELEASED = {"labels": {"helm.toolkit.fluxcd.io/name": "apps", "helm.toolkit.fluxcd.io/namespace": "shop"}}
NO_PRUNING = {"annotations": {OPTIONS: "Prune=false"}}
FLUX_SPARES = {"annotations": {f"{OF_FLUX}/prune": "disabled"}}
HELM_KEEPS = {"annotations": {POLICY: "keep"}}
RELEASE = manifest("HelmRelease", "apps", "helm.toolkit.fluxcd.io/v2", spec={"chart": {"spec": {"chart": "shop"}}})
APPLICATION = manifest("Application", "apps", "argoproj.io/v1alpha1", "argocd", spec={})
APPLICATION["metadata"]["finalizers"] = ["resources-finalizer.argocd.argoproj.io"]
LOST = ["data-deleted"]
EXEMPTIONS = [
    (ARGO, NO_PRUNING, []),
    (ARGO, {"annotations": {OPTIONS: "Validate=false, Prune=false"}}, []),
    (ARGO, {"annotations": {OPTIONS: "prune=false"}}, LOST),
    (ARGO, {"annotations": {OPTIONS: "Validate=false Prune=false"}}, LOST),
    (ARGO, {"annotations": {OPTIONS: "Delete=false"}}, LOST),
    (ARGO, {"labels": {OPTIONS: "Prune=false"}}, LOST),
    (ARGO, FLUX_SPARES, LOST),
    (ARGO, HELM_KEEPS, LOST),
    ({"labels": {"argocd.argoproj.io/instance": "apps"}}, NO_PRUNING, []),
    ({"labels": {INSTANCE: "apps"}}, NO_PRUNING, []),
    (FLUX, FLUX_SPARES, []),
    (FLUX, {"labels": {f"{OF_FLUX}/prune": "Disabled"}}, []),
    (FLUX, {"annotations": {f"{OF_FLUX}/reconcile": "disabled"}}, []),
    (FLUX, {"annotations": {f"{OF_FLUX}/ssa": "Ignore"}}, []),
    (FLUX, {"annotations": {f"{OF_FLUX}/ssa": "IfNotPresent"}}, LOST),
    (FLUX, NO_PRUNING, LOST),
    (FLUX | ARGO, FLUX_SPARES, LOST),
    (HELM, HELM_KEEPS, []),
    (HELM, {"annotations": {POLICY: "Keep"}}, LOST),
    (HELM, {"labels": {POLICY: "keep"}}, LOST),
    (HELM | {"labels": {INSTANCE: "apps"}}, NO_PRUNING, LOST),
    (RELEASED, HELM_KEEPS, []),
    (RELEASED, FLUX_SPARES, LOST),
    ({}, NO_PRUNING, LOST),
    ({}, FLUX_SPARES, LOST),
]


def marked(value, *marks):
    value = deepcopy(value)
    for mark in marks:
        for part, pairs in mark.items():
            value["metadata"][part] = value["metadata"].get(part, {}) | pairs
    return value


def claim_with(*marks, policy="Delete"):
    claim, volume = bound_claim("data", policy)
    return [marked(claim, *marks), volume]


def sync_of(old, new, cluster):
    snapshot = [redact(deepcopy(value)) for value in cluster]
    return Sync(old=old, new=new, edits=changed_pairs({"": old}, {"": new}), cluster=snapshot)


def gaps(old, new, cluster):
    found = losses_of(sync_of(old, new, cluster), "proposed")
    assert not found.harms
    return [gap.code for gap in found.gaps]


@pytest.mark.parametrize(("tool", "exemption", "expected"), EXEMPTIONS)
def test_an_exemption_counts_only_as_the_tool_of_the_claim_reads_it(tool, exemption, expected):
    cluster = claim_with(tool, exemption)
    old = [marked(in_git(cluster[0]), exemption)]
    assert gaps(old, [], cluster) == expected
    assert gaps(old, [], claim_with(tool, exemption, policy="Retain")) == []


@pytest.mark.parametrize(("tool", "exemption", "expected"), EXEMPTIONS)
def test_an_anonymized_snapshot_keeps_tools_and_exemptions_but_no_name(tool, exemption, expected):
    names = Anonymizer()
    cluster = [names.object(redact(value)) for value in claim_with(tool, exemption)]
    assert gaps([in_git(cluster[0])], [], cluster) == expected
    assert "apps" not in str(cluster[0]["metadata"])


def test_an_exemption_that_has_not_reached_the_cluster_spares_no_data():
    cluster = claim_with(ARGO)
    web = reading(volume={"persistentVolumeClaim": {"claimName": "data"}})
    assert gaps([web, marked(in_git(cluster[0]), NO_PRUNING)], [web], [web, *cluster]) == LOST


def test_a_charts_own_instance_label_shows_argo_cd_only_where_that_is_in_use():
    marks = NO_PRUNING, {"labels": {INSTANCE: "apps"}}
    cluster = claim_with(*marks)
    old = marked(in_git(cluster[0]), *marks)
    assert gaps([old], [], cluster) == LOST
    assert gaps([old, APPLICATION], [APPLICATION], cluster) == []
    assert gaps([old], [], [*cluster, running("quay.io/argoproj/argocd:v2.14.1")]) == []


@pytest.mark.parametrize(("tool", "expected"), [(ARGO, []), ({}, []), (FLUX, ["object-removed"])])
def test_the_other_objects_show_the_tool_of_one_that_a_snapshot_lacks(tool, expected):
    web, settings = reading(volume={"configMap": {"name": "settings"}}), manifest("ConfigMap", "settings")
    assert gaps([web, marked(settings, NO_PRUNING)], [web], [marked(web, tool)]) == expected
    assert gaps([web, marked(settings, NO_PRUNING)], [web], [marked(web, tool), marked(settings, tool)]) == expected


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({"storageNamespace": "flux-system"}, LOST),
        ({"releaseName": "other"}, LOST),
        ({"targetNamespace": "shop"}, LOST),
        ({"chart": {"spec": {"chart": "other"}}}, LOST),
        ({"chart": {"spec": {"chart": "other"}}, "upgrade": {"chartNameChangeStrategy": "InPlaceUpdate"}}, []),
        ({"chart": {"spec": {"chart": "./charts/shop", "version": "2.0.0"}}}, []),
        ({"releaseName": "apps", "targetNamespace": "shop", "storageNamespace": "shop"}, []),
    ],
)
def test_flux_uninstalls_a_release_whose_target_changes(spec, expected):
    new = RELEASE | {"spec": RELEASE["spec"] | spec}
    assert gaps([RELEASE], [new], claim_with(RELEASED, FLUX_SPARES)) == expected
    assert gaps([RELEASE], [new], claim_with(RELEASED, HELM_KEEPS)) == []
    [entry] = Diff({"": [RELEASE]}, {"": [new]}).entries
    assert ("uninstall" in entry.change.remedy) == bool(expected)


@pytest.mark.parametrize(("when_deleted", "expected"), [("Delete", LOST), ("Retain", [])])
def test_the_claims_of_an_uninstalled_stateful_set_follow_its_retention_policy(when_deleted, expected):
    db = marked(workload("StatefulSet", "db", 1), RELEASED)
    db["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}}]
    db["spec"]["persistentVolumeClaimRetentionPolicy"] = {"whenDeleted": when_deleted}
    new = put(RELEASE, ("spec", "releaseName"), "other")
    assert gaps([RELEASE], [new], [db, *bound_claim("data-db-0", **RELEASED)]) == expected


@pytest.mark.parametrize(
    ("release", "marks", "expected"),
    [
        (RELEASE, [RELEASED], LOST),
        (RELEASE, [RELEASED, {"annotations": {OPTIONS: "Delete=false"}}], LOST),
        (RELEASE, [RELEASED, {"annotations": {POLICY: "Keep"}}], []),
        (marked(RELEASE, FLUX, FLUX_SPARES), [RELEASED], []),
        (marked(RELEASE, FLUX, NO_PRUNING), [RELEASED], LOST),
        (APPLICATION, [ARGO, NO_PRUNING], LOST),
        (APPLICATION, [ARGO, {"annotations": {OPTIONS: "Prune=false,Delete=false"}}], []),
        (APPLICATION, [ARGO, HELM_KEEPS], []),
        (put(APPLICATION, ("spec", "syncPolicy", "syncOptions"), ["Delete=false"]), [ARGO], []),
    ],
)
def test_a_deleted_release_takes_its_claim_even_if_plain_manifests_replace_it(release, marks, expected):
    cluster = claim_with(*marks)
    assert gaps([release], [in_git(cluster[0])], cluster) == expected


@pytest.mark.parametrize(("name", "force"), [("apps", True), ("apps", False), ("other", True)])
def test_a_kustomization_forces_the_objects_that_name_it(name, force):
    kustomization = manifest("Kustomization", name, f"{OF_FLUX}/v1", spec={"force": force})
    cluster = claim_with(FLUX)
    old = in_git(cluster[0])
    new = put(old, ("spec", "accessModes"), ["ReadWriteMany"])
    is_forced = force and name == "apps"
    assert gaps([kustomization, old], [kustomization, new], cluster) == (LOST if is_forced else [])
    sync = sync_of([kustomization, old], [kustomization, new], cluster)
    assert (refused_update(cluster[0], sync.with_force(sync.edits[0]).new, "proposed") is None) == is_forced


def test_argo_cd_replaces_a_claim_once_more_to_remove_that_option():
    replaced = {"annotations": {OPTIONS: "Force=true,Replace=true"}}
    cluster = claim_with(ARGO, replaced)
    new = in_git(cluster[0])
    assert gaps([marked(new, replaced)], [new], cluster) == LOST


def running(image):
    return put(workload("Deployment", "controller", 1), ("spec", "template", "spec", "containers"), [{"image": image}])


WEBHOOK = running("ghcr.io/kedacore/keda-admission-webhooks:2.21.2")
SCALED = manifest("ScaledObject", "web", "keda.sh/v1alpha1", spec={"scaleTargetRef": {"name": "web"}})
NAMED = put(SCALED, ("spec", "advanced", "horizontalPodAutoscalerConfig", "name"), "web")
TRANSFER = {"annotations": {"scaledobject.keda.sh/transfer-hpa-ownership": "true"}}


@pytest.mark.parametrize(
    ("marks", "scaled", "keda", "is_refused"),
    [
        (FLUX, SCALED, WEBHOOK, True),
        (HELM, NAMED, WEBHOOK, True),
        ({}, marked(SCALED, TRANSFER), WEBHOOK, True),
        (FLUX, marked(NAMED, TRANSFER), WEBHOOK, False),
        (ARGO, SCALED, WEBHOOK, False),
        ({"annotations": {"validations.keda.sh/hpa-ownership": "false"}}, SCALED, WEBHOOK, False),
        (FLUX, put(SCALED, ("spec", "scaleTargetRef", "name"), "other"), WEBHOOK, False),
        (FLUX, SCALED, running("ghcr.io/kedacore/keda:2.21.2"), False),
    ],
)
def test_keda_refuses_a_scaled_object_that_is_applied_before_the_hpa_is_pruned(marks, scaled, keda, is_refused):
    hpa = marked(autoscaler("web", 2), marks)
    assert gaps([in_git(hpa)], [scaled], [hpa, keda]) == (["scaler-refused"] if is_refused else [])
    assert gaps([], [scaled], [keda]) == []


def test_keda_refuses_a_scaled_object_beside_an_hpa_that_stays():
    hpa = marked(autoscaler("web", 2), ARGO)
    assert gaps([in_git(hpa)], [in_git(hpa), SCALED], [hpa, WEBHOOK]) == ["scaler-refused"]


def test_only_a_karpenter_that_has_dropped_a_version_refuses_it():
    pool = manifest("NodePool", "batch", "karpenter.sh/v1beta1", "")
    earlier, later = ([running(f"public.ecr.aws/karpenter/controller:{tag}")] for tag in ("1.0.8", "1.1.0"))
    refuse_dropped_versions([ObjectEdit("pool.yaml", None, pool)], earlier)
    refuse_dropped_versions([ObjectEdit("pool.yaml", pool, pool | {"spec": {}})], later)
    with pytest.raises(InputError, match="v1beta1 was removed in Karpenter"):
        refuse_dropped_versions([ObjectEdit("pool.yaml", None, pool)], later)
