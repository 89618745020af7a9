"""An undo takes out of a later cluster what its change put there, and names the rest."""

import json
import re

import pytest
import yaml

from stowplan_autoscaling.cosim.edits.setters import set_key
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.inputs import config_maps
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.patches.undo import edits_since, record_of
from stowplan_operator.planning.proposal.change import Proposal, ProposedChange
from stowplan_operator.resources.documents import configuration_of
from support.edits import POD, built_in, proposed, snapshot_of
from support.provider_settings import packing, scheduler_profile
from support.pull_requests import CONFIG
from support.undo_trials import write_manifest_undo

SNAPSHOT = {**CONFIG, "metadata": {"name": "stowplan-snapshot"}, "data": {"takenAt": "2026-01-04T12:00:00Z"}}


@pytest.fixture
def undo_of(tmp_path):
    def undo_of(*sets):
        proposed(built_in(), sets=sets)[0].write_patches(str(tmp_path))
        return tmp_path / "undo/proposed"

    return undo_of


def planned(undo, web=(), hpa=()):
    """Plan an undo on the cluster with these settings. Return its report, and the specs that it runs by kind."""
    objects = json.loads(json.dumps(built_in()))
    for value, settings in ((objects[0], web), (objects[2], hpa)):
        for setting in settings:
            set_key(value, *setting.split("="))
    proposal, change = proposed(objects, patches=[str(undo)])
    return proposal.undone, {value["kind"]: value["spec"] for value in change.objects}


def test_only_edits_that_the_cluster_still_has_are_undone(undo_of):
    undo = undo_of("deploy/web:cpu@app=5", "deploy/api:replicas=7", "hpa/web:target@cpu=70", "hpa/web:max=30")
    report, specs = planned(undo, web=["cpu@app=5"], hpa=["target@cpu=70", "max=40"])
    assert (report.undone, report.edits) == (2, 4)
    assert report.never_applied == ("Deployment shop/api: replicas is still 2",)
    assert report.changed_since == ("HorizontalPodAutoscaler shop/web: maxReplicas is 40, not 30",)
    assert specs["Deployment"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] == "1"
    assert specs["HorizontalPodAutoscaler"] == built_in()[2]["spec"] | {"maxReplicas": 40}


def test_a_request_stays_if_its_limit_was_changed_since(undo_of):
    """The old request could be above the new limit."""
    undo = undo_of("deploy/web:cpu@app=10m", "deploy/web:cpuLimit@app=30m")
    report, specs = planned(undo, web=["cpu@app=10m", "cpuLimit@app=20m"])
    assert (report.undone, len(report.changed_since), specs) == (0, 2, {})


def test_a_container_or_object_that_is_gone_was_changed_since(undo_of):
    undo = undo_of("deploy/web:cpu@proxy=3")
    assert "is unset, not 3" in planned(undo, web=[f"{POD}.containers[proxy]=null"])[0].changed_since[0]
    report = proposed(built_in("other"), patches=[str(undo)])[0].undone
    assert report.changed_since == ("Deployment shop/web is not in the cluster",)


def test_a_removed_container_is_not_restored_without_its_arguments(undo_of):
    undo = undo_of(f"deploy/web:{POD}.containers[app]=null")
    assert "Roll back by hand: Deployment shop/web" in (undo / "kustomization.yaml").read_text()
    assert not list(undo.glob("deployment*"))


def test_an_undo_survives_other_line_ends_but_an_edited_one_is_a_plain_patch(undo_of):
    undo = undo_of("hpa/web:max=50")
    file = undo / "horizontalpodautoscaler_shop_web.yaml"
    file.write_bytes(file.read_bytes().replace(b"\n", b"\r\n"))
    assert planned(undo, hpa=["max=50"])[0].undone == 1
    file.write_text(re.sub(r"maxReplicas: \d+", "maxReplicas: 33", file.read_text()))
    report, specs = planned(undo, hpa=["max=50"])
    assert (report, specs["HorizontalPodAutoscaler"]["maxReplicas"]) == (None, 33)


@pytest.mark.parametrize(("good", "bad"), [("{", "<<<<<<< HEAD"), ("undo/v1", "undo/v9"), ('"spec","replicas"', "")])
def test_a_damaged_record_is_one_clear_error(undo_of, good, bad):
    file = undo_of("deploy/api:replicas=5") / "edits.json"
    file.write_text("".join(file.read_text().split()).replace(good, bad))
    with pytest.raises(InputError, match=r"edits\.json: is not the record of an undo"):
        planned(file.parent)


def test_an_undo_that_the_user_has_taken_over_stays_with_its_patches(undo_of, tmp_path):
    file = undo_of("deploy/web:replicas=5") / "kustomization.yaml"
    file.write_text(file.read_text().partition("\n")[2])
    with pytest.raises(InputError, match="would be overwritten"):
        undo_of("deploy/web:replicas=6")
    assert "replicas: 5" in (tmp_path / "patches/proposed/deployment_shop_web.yaml").read_text()


def manifest_undo(tmp_path, objects, *manifests):
    (tmp_path / "new.yaml").write_text(yaml.safe_dump_all(manifests))
    return write_manifest_undo([*objects, SNAPSHOT], tmp_path / "new.yaml")


def report_of(objects, undo):
    return proposed(objects, patches=[str(undo)])[0].undone


def with_replicas(workload, replicas):
    return put(workload, ("spec", "replicas"), replicas)


def as_of_earlier_release(undo, name, patch):
    """Put the patch that version 0.15 wrote in the place of an undo's own."""
    (undo / name).write_text(yaml.safe_dump(patch))
    record = json.loads((undo / "edits.json").read_text())
    files = {file.name: file.read_bytes() for file in undo.glob("*.yaml")}
    record["digest"] = json.loads(record_of([], files, [], None))["digest"]
    (undo / "edits.json").write_text(json.dumps(record))


def test_files_that_would_overwrite_a_later_value_are_a_conflict(undo_of):
    undo = undo_of("deploy/api:replicas=7", "hpa/web:max=30")
    assert planned(undo, hpa=["max=30"])[0].conflicts == ()
    (conflict,) = planned(undo, hpa=["max=40"])[0].conflicts
    assert conflict.startswith("HorizontalPodAutoscaler shop/web: maxReplicas would become ")


def test_an_earlier_undo_conflicts_only_once_it_would_delete_a_later_entry(undo_of):
    window = "spec.behavior.scaleDown.stabilizationWindowSeconds=60"
    undo = undo_of(f"hpa/web:{window}")
    patch = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "web"}}
    as_of_earlier_release(undo, "horizontalpodautoscaler_shop_web.yaml", patch | {"spec": {"behavior": None}})
    assert planned(undo, hpa=[window, "spec.behavior.scaleUp.selectPolicy=Max"])[0].conflicts == ()
    report, _ = planned(undo, hpa=[window, "spec.behavior.scaleUp.selectPolicy=Min"])
    assert report.undone == 1
    assert report.conflicts == ("HorizontalPodAutoscaler shop/web: behavior.scaleUp.selectPolicy would become Max",)


def test_a_record_without_its_files_has_no_conflict(undo_of):
    texts = {"patches": (undo_of("hpa/web:max=30") / "edits.json").read_text()}
    proposal = ProposedChange(Proposal(patches=["patches"]), {}, texts)
    objects = built_in()
    set_key(objects[2], "max", "40")
    proposal.against(snapshot_of(objects))
    assert (len(proposal.undone.changed_since), proposal.undone.conflicts) == (1, ())


@pytest.mark.parametrize(
    ("api", "kind", "gained", "is_edit"),
    [
        ("karpenter.sh/v1", "NodePool", {"disruption": {"consolidateAfter": "0s"}}, False),
        ("karpenter.sh/v1", "NodePool", {"limits": {"cpu": "8"}}, True),
        ("karpenter.k8s.aws/v1", "EC2NodeClass", {"metadataOptions": {"httpTokens": "required"}}, False),
        ("stowplan.io/v1alpha1", "SchedulerProfile", {"rollout": {"mode": "Active"}}, False),
        ("keda.sh/v1alpha1", "ScaledObject", {"minReplicaCount": 2}, True),
    ],
)
def test_the_defaults_of_a_crd_are_no_edit_of_an_added_object(api, kind, gained, is_edit):
    manifest = {"apiVersion": api, "kind": kind, "metadata": {"name": "new"}, "spec": {}}
    assert bool(edits_since(manifest, manifest | {"spec": gained})) == is_edit


def test_an_added_object_is_deleted_only_while_it_has_the_fields_that_were_written(tmp_path):
    budget = built_in()[3]
    undo = manifest_undo(tmp_path, [], budget)
    synced = put(budget, ("metadata", "labels"), {"kustomize.toolkit.fluxcd.io/name": "apps", "team": "shop"})
    report = report_of([synced], undo)
    assert (report.deletions, report.conflicts) == (("PodDisruptionBudget shop/web",), ())

    owner = {"apiVersion": "example.com/v1", "kind": "Shop", "name": "main", "uid": "1", "controller": True}
    for path, value, said in (
        (("spec", "unhealthyPodEvictionPolicy"), "IfHealthyBudget", "unhealthyPodEvictionPolicy is IfHealthyBudget"),
        (("metadata", "annotations"), {"meta.helm.sh/release-name": "shop"}, "belongs to Helm release shop"),
        (("metadata", "ownerReferences"), [owner], "belongs to Shop main"),
    ):
        report = report_of([put(budget, path, value)], undo)
        assert said in report.changed_since[0]
        assert (report.deletions, report.conflicts) == ((), ("PodDisruptionBudget shop/web would be deleted",))

    adopted = put(budget, ("spec", "maxUnavailable"), "25%")
    report = report_of([adopted], undo)
    assert report.changed_since == ("PodDisruptionBudget shop/web: spec.maxUnavailable is 25%, not 10%",)
    assert (report.undone, report.conflicts) == (0, ("PodDisruptionBudget shop/web would be deleted",))

    record = json.loads((undo / "edits.json").read_text())
    del record["objects"][0]["manifest"]
    (undo / "edits.json").write_text(json.dumps(record))
    assert "later edits of the object cannot be seen" in report_of([adopted], undo).deletions[0]


def test_the_record_of_an_added_object_has_no_secret(tmp_path):
    web = built_in()[0]
    undo = manifest_undo(tmp_path, [], web)
    assert not any("hunter2" in file.read_text() for file in undo.iterdir())
    assert report_of([web], undo).deletions == ("Deployment shop/web",)


def test_no_undo_deletes_a_profile(tmp_path):
    undo = manifest_undo(tmp_path, built_in(), scheduler_profile())
    assert sorted(file.name for file in undo.iterdir()) == ["edits.json", "kustomization.yaml"]
    assert "Roll back by hand: SchedulerProfile" in (undo / "kustomization.yaml").read_text()


@pytest.mark.parametrize(("replicas", "by_hand"), [(5, 0), (0, 1)])
def test_an_undo_leaves_the_replicas_to_an_autoscaler_that_stays(undo_of, replicas, by_hand):
    undo = undo_of(f"deploy/web:replicas={replicas}", "deploy/web:cpu@app=2")
    assert "replicas" not in yaml.safe_load((undo / "deployment_shop_web.yaml").read_text())["spec"]
    report, _ = planned(undo, web=["replicas=20", "cpu@app=2"])
    assert (report.undone, report.edits, report.conflicts, len(report.by_hand)) == (1, 1, (), by_hand)


def test_an_undo_that_removes_the_autoscaler_restores_or_lists_the_replicas(tmp_path):
    web, _, hpa, *_ = built_in()
    undo = manifest_undo(tmp_path, [web], with_replicas(web, 4), hpa)
    assert yaml.safe_load((undo / "deployment_shop_web.yaml").read_text())["spec"] == {"replicas": 2}
    report = report_of([with_replicas(web, 20), hpa], undo)
    assert (report.undone, report.conflicts, report.by_hand) == (2, (), ())

    report = report_of([with_replicas(web, 20), hpa], manifest_undo(tmp_path, [web], hpa))
    assert report.by_hand == ("the replicas of Deployment shop/web, which were 2 before the change",)


def test_replicas_conflict_with_an_autoscaler_that_came_later(tmp_path):
    web, _, hpa, *_ = built_in()
    undo = manifest_undo(tmp_path, [web], with_replicas(web, 4))
    assert report_of([with_replicas(web, 4)], undo).conflicts == ()
    conflicts = report_of([with_replicas(web, 4), hpa], undo).conflicts
    assert conflicts == ("Deployment shop/web: replicas would become 2",)


def test_a_restart_by_kubectl_is_no_part_of_a_change(tmp_path):
    api = built_in()[1]
    restarted = put(api, ("spec", "template", "metadata", "annotations"), {"kubectl.kubernetes.io/restartedAt": "1"})
    undo = manifest_undo(tmp_path, [restarted], with_replicas(api, 4))
    assert yaml.safe_load((undo / "deployment_shop_api.yaml").read_text())["spec"] == {"replicas": 2}


def test_a_profile_that_took_over_is_rolled_back_in_the_plan_and_left_to_the_user(tmp_path):
    profile = scheduler_profile(schedulerName="default-scheduler", takeOver=True)
    undo = manifest_undo(tmp_path, built_in(), profile)
    running = json.dumps(configuration_of([packing("default-scheduler")]))
    report = report_of([*built_in(), put(SNAPSHOT, ("data", config_maps.SCHEDULER_CONFIGURATION), running)], undo)
    assert (report.undone, report.edits, report.deletions, report.conflicts) == (2, 2, (), ())
    assert "Taking over default-scheduler" in report.by_hand[0]


def test_an_earlier_undo_that_deletes_a_profile_is_a_conflict(tmp_path):
    profile = scheduler_profile()
    name = profile["metadata"]["name"]
    undo = manifest_undo(tmp_path, built_in(), profile)
    component = yaml.safe_load((undo / "kustomization.yaml").read_text())
    component["patches"] = [{"path": "profile.yaml", "target": {"kind": "SchedulerProfile", "name": name}}]
    (undo / "kustomization.yaml").write_text(yaml.safe_dump(component))
    as_of_earlier_release(undo, "profile.yaml", {"$patch": "delete"})
    (conflict,) = report_of([*built_in(), profile], undo).conflicts
    assert conflict.startswith(f"SchedulerProfile {name} would be deleted")


@pytest.mark.parametrize(("limit", "undone"), [("500m", 0), ("1", 1)])
def test_an_old_request_above_a_later_limit_is_a_conflict_and_no_error(undo_of, limit, undone):
    report, _ = planned(undo_of("deploy/web:cpu@app=100m"), web=["cpu@app=100m", f"cpuLimit@app={limit}"])
    assert (report.undone, len(report.changed_since), len(report.conflicts)) == (undone, 1 - undone, 1 - undone)


def test_of_an_added_item_only_the_edited_part_is_named(tmp_path):
    api, path = built_in()[1], ("spec", "template", "spec", "tolerations")
    undo = manifest_undo(tmp_path, [api], put(api, path, [{"key": "b"}]))
    report = report_of([put(api, path, [{"key": "b", "effect": "NoSchedule"}])], undo)
    assert report.changed_since == ("Deployment shop/api: tolerations[b].effect is NoSchedule, not unset",)
