"""A change is judged, and its patches are written, by what the API server makes of the merged object."""

from copy import deepcopy

import pytest
import yaml

from stowplan_autoscaling.cosim.loading.workloads.keda_triggers import broken_triggers
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.patches.component import manifest_of
from stowplan_operator.planning.proposal.change import Proposal, ProposedChange
from stowplan_operator.sources.snapshot.redaction import redact
from support.drill_clusters import Cluster
from support.edits import built_in, custom, proposed
from support.eks_dump import stored, workload
from support.priced_clusters import plan
from support.pull_requests import HPA
from support.undo_trials import trigger, write_manifest_undo

ROLLING = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 2, "maxUnavailable": 0}}
RECREATE = "deploy/web:spec.strategy.type=Recreate"


def web(strategy=None, sleep=None, **pod):
    value = built_in()[0]
    value["spec"] |= {"strategy": strategy} if strategy else {}
    value["spec"]["template"]["spec"] |= pod
    if sleep:
        value["spec"]["template"]["spec"]["containers"][0]["lifecycle"] = {"preStop": {"sleep": {"seconds": sleep}}}
    return value


def written(folder, name, value):
    (folder / name).write_text(yaml.safe_dump(value))
    return [str(folder / name)]


def patches(folder, live, sets, part="patches"):
    proposed([live], sets=sets)[0].write_patches(str(folder))
    return [yaml.safe_load(file.read_text()) for file in sorted((folder / part / "proposed").glob("*_*.yaml"))]


@pytest.mark.parametrize("more", [[], ["deploy/web:spec.strategy.rollingUpdate=null"]])
def test_recreate_takes_the_rolling_update_away_and_its_undo_puts_it_back(tmp_path, more):
    (change,), (undo,) = (patches(tmp_path, web(ROLLING), [RECREATE, *more], part) for part in ("patches", "undo"))
    assert change["spec"] == {"strategy": {"type": "Recreate", "rollingUpdate": None}}
    assert undo["spec"] == {"strategy": ROLLING}


def test_the_undo_of_a_rolling_update_removes_the_servers_default(tmp_path):
    (undo,) = patches(tmp_path, web({"type": "Recreate"}), ["deploy/web:spec.strategy.type=RollingUpdate"], "undo")
    assert undo["spec"] == {"strategy": {"type": "Recreate", "rollingUpdate": None}}


def test_a_surge_beside_recreate_is_refused():
    with pytest.raises(InputError, match="only with the type RollingUpdate"):
        proposed([web({"type": "Recreate"})], sets=["deploy/web:spec.strategy.rollingUpdate.maxSurge=1"])


def test_a_patch_that_sets_only_the_type_is_planned(tmp_path):
    patch = {**web(), "spec": {"strategy": {"type": "Recreate"}}}
    _, change = proposed([web(ROLLING)], patches=written(tmp_path, "patch.yaml", patch))
    assert change.objects[0]["spec"]["strategy"] == {"type": "Recreate"}


def test_a_patch_edits_the_right_one_of_two_triggers_that_look_alike(tmp_path):
    scaler = custom()[1]
    scaler["spec"]["triggers"] = [trigger("first", "5"), trigger("second", "5")]
    (patch,) = patches(tmp_path, scaler, ["so/canary:spec.triggers[0].metadata.threshold=7"])
    assert patch[-1] == {"op": "add", "path": "/spec/triggers/0/metadata/threshold", "value": "7"}


def test_the_undo_names_an_empty_list_that_kustomize_keeps(tmp_path):
    written(tmp_path, "new.yaml", web(tolerations=[]))
    undo = write_manifest_undo([web()], tmp_path / "new.yaml")
    assert "first delete the empty list tolerations" in (undo / "kustomization.yaml").read_text()


@pytest.mark.parametrize(("in_git", "in_cluster", "is_refused"), [(30, 90, False), (30, 40, True), (90, 30, True)])
def test_a_sleep_is_judged_by_the_clusters_grace_period(tmp_path, in_git, in_cluster, is_refused):
    old, new = (web(sleep=sleep, terminationGracePeriodSeconds=in_git) for sleep in (None, 45))
    sides = {"base": written(tmp_path, "old.yaml", old), "files": written(tmp_path, "new.yaml", new)}
    cluster = [web(terminationGracePeriodSeconds=in_cluster)]
    if is_refused:
        with pytest.raises(InputError, match=rf"terminationGracePeriodSeconds \({in_cluster}\)"):
            proposed(cluster, **sides)
    else:
        assert not proposed(cluster, **sides)[0].ends_at_diff


def test_without_a_cluster_a_sleep_is_judged_by_its_manifest(tmp_path):
    sides = {"base": written(tmp_path, "old.yaml", web()), "files": written(tmp_path, "new.yaml", web(sleep=45))}
    with pytest.raises(InputError, match=r"terminationGracePeriodSeconds \(30\)"):
        ProposedChange(Proposal(**sides), {}).check_merged(())


def test_a_whole_hpa_in_version_one_replaces_the_cpu_target(tmp_path):
    live = built_in()[2]
    new = {**live, "apiVersion": "autoscaling/v1", "spec": {**HPA["spec"], "targetCPUUtilizationPercentage": 70}}
    _, change = proposed([live], files=written(tmp_path, "hpa.yaml", new))
    (metric,) = change.objects[0]["spec"]["metrics"]
    assert metric["resource"]["target"]["averageUtilization"] == 70


@pytest.mark.parametrize(("minimum", "is_short"), [(2, False), (4, True)])
def test_a_minimum_above_the_replicas_of_a_gang_is_a_caution(tmp_path, minimum, is_short):
    def pod_group(members):
        metadata = stored("Pod", "serve", {})["metadata"]
        version = "scheduling.x-k8s.io/v1alpha1"
        return {"apiVersion": version, "kind": "PodGroup", "metadata": metadata, "spec": {"minMember": members}}

    serve = workload("Deployment", "serve", 3)
    serve["spec"]["template"]["metadata"]["labels"]["scheduling.x-k8s.io/pod-group"] = "serve"
    cluster = Cluster(3)
    cluster.running(serve)
    cluster.add(pod_group(3))
    text = plan(tmp_path, cluster, "-q", "-f", *written(tmp_path, "group.yaml", pod_group(minimum)))
    assert text.startswith("Caution" if is_short else "No harm found")
    assert ("PodGroup shop/serve unable to start" in " ".join(text.split())) == is_short


@pytest.mark.parametrize("has_formula", [False, True])
def test_a_threshold_of_zero_breaks_a_trigger_unless_a_formula_has_the_target(has_formula):
    scaler = custom()[1]
    scaler["spec"]["triggers"] = [trigger("up", "0")]
    if has_formula:
        scaler["spec"]["advanced"] = {"scalingModifiers": {"formula": "up", "target": "1"}}
    assert len(list(broken_triggers(manifest_of(scaler), ()))) == (not has_formula)


AWS_CLASS = {"apiVersion": "karpenter.k8s.aws/v1", "kind": "EC2NodeClass", "spec": {"amiFamily": "AL2023"}}
AZURE_CLASS = {"apiVersion": "karpenter.azure.com/v1beta1", "kind": "AKSNodeClass", "spec": {"osDiskSizeGB": 64}}
CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
}


def listed_paths(folder, manifest, live_annotations):
    """Return the changed fields of a manifest whose object in the cluster differs only by its annotations."""
    metadata = {"name": "main"} | ({"namespace": "shop"} if manifest is CLAIM else {})
    live = redact(deepcopy(manifest) | {"metadata": metadata | {"annotations": dict.fromkeys(live_annotations, "x")}})
    proposal = ProposedChange(Proposal(files=written(folder, "new.yaml", manifest | {"metadata": metadata})), {})
    proposal.against([live])
    return [field.path for change in proposal._changes() for field in change.fields]


@pytest.mark.parametrize(
    ("manifest", "annotations"),
    [
        (CLAIM, ["volume.kubernetes.io/storage-provisioner", "volume.kubernetes.io/storage-resizer"]),
        (AWS_CLASS, ["karpenter.k8s.aws/ec2nodeclass-hash", "karpenter.k8s.aws/ec2nodeclass-hash-version"]),
        (AZURE_CLASS, ["karpenter.azure.com/aksnodeclass-hash", "karpenter.azure.com/aksnodeclass-hash-version"]),
    ],
)
def test_an_annotation_that_a_controller_wrote_is_no_change(tmp_path, manifest, annotations):
    assert listed_paths(tmp_path, manifest, annotations) == []


def test_an_annotation_that_a_user_removes_is_a_change(tmp_path):
    annotations = ["volume.kubernetes.io/storage-provisioner", "resize.topolvm.io/threshold"]
    assert listed_paths(tmp_path, CLAIM, annotations) == ["metadata.annotations.resize.topolvm.io/threshold"]
