"""Candidates that apply whole objects, or point workloads at a second scheduler."""

from __future__ import annotations

import json

import pytest

from autoscaling.cosim.engine.scenes import daemon_set, deployment, hpa, play, rollout, scene
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.questions.judge.plan import plan_of
from stowplan_autoscaling.results import PodRecord
from support.eks_dump import Dump, workload
from support.simulations import write


def from_git(kind="Deployment", **container):
    """The dumped workload `web` as its owner keeps it: no defaults, no replicas, and what snapshots leave out."""
    found = {**deployment(), "kind": kind}
    if kind == "Rollout":
        found["apiVersion"] = "argoproj.io/v1alpha1"
    del found["spec"]["replicas"]
    found["spec"]["template"]["metadata"]["annotations"] = {"checksum/config": "1f"}
    found["spec"]["template"]["spec"]["containers"] = [
        {
            "name": "app",
            "image": "example/web:1",
            "env": [{"name": "MODE", "value": "fast"}],
            "ports": [{"containerPort": 8080}],
            "readinessProbe": {"tcpSocket": {"port": 8080}},
            "resources": {"requests": {"cpu": 0.5, "memory": "1024Mi"}},
            **container,
        }
    ]
    return found


def applying(*objects, kind="Deployment", **candidate):
    dump = Dump(1)
    dump.running(workload(kind, "web", 3))
    return dump.simulation(duration="3m", candidates=[{"name": "x", "objects": list(objects), **candidate}])


@pytest.mark.parametrize("kind", ["Deployment", "Rollout"])
@pytest.mark.parametrize(
    ("change", "deleted"),
    [
        ({}, 0),
        ({"image": "example/web:2"}, 3),
        ({"resources": {"requests": {"cpu": "400m", "memory": "1Gi"}}}, 3),
        ({"readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 2}}, 3),
        ({"env": [{"name": "OTHER", "value": "1"}]}, 3),
    ],
)
def test_a_workload_keeps_its_replicas_and_rolls_out_only_if_it_differs(tmp_path, kind, change, deleted):
    ends = [row.end for row in play(tmp_path, applying(from_git(kind, **change), kind=kind), "x").rows(PodRecord)]
    assert ends == ["Deleted"] * deleted + ["Running"] * 3


def test_files_replace_objects_and_add_others(tmp_path):
    web = from_git()
    web["spec"]["replicas"] = 2
    write(tmp_path, {"apiVersion": "v1", "kind": "List", "items": [web, deployment("new")]}, "change.yaml")
    report = play(tmp_path, applying(files=["change.yaml"]), "x").report
    assert {each.workload: each.ready.final for each in report.workloads} == {
        "Deployment shop/new": 1,
        "Deployment shop/web": 2,
    }


def test_a_budget_is_replaced_not_merged(tmp_path):
    budget = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "web"}}
    candidate = {"name": "x", "objects": [{**budget, "spec": {"maxUnavailable": 1}}]}
    document = scene({**budget, "spec": {"minAvailable": 2}}, candidates=[candidate])
    (found,) = load_simulation(write(tmp_path, document), candidate="x").of("PodDisruptionBudget")
    assert found.value["spec"] == {"maxUnavailable": 1}


def test_what_kubectl_would_refuse_is_an_error(tmp_path):
    moved = from_git()
    moved["spec"]["selector"]["matchLabels"] = moved["spec"]["template"]["metadata"]["labels"] = {"app": "other"}
    for change, message in ((from_git(imag="x"), "imag: unknown field"), (moved, r"spec\.selector: .* immutable")):
        with pytest.raises(InputError, match=message):
            load_simulation(write(tmp_path, applying(change)), candidate="x")


# ---- Argo Rollouts


def test_a_rollout_is_scaled_by_its_hpa_under_its_demand(tmp_path):
    scaler = hpa()
    scaler["spec"]["scaleTargetRef"] |= {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout"}
    target = {"kind": "Rollout", "namespace": "shop", "name": "web"}
    demand = [{"name": "web", "target": target, "series": {"constant": {"value": 2}}, "usage": {}}]
    report = play(tmp_path, scene(rollout(**deployment()["spec"]), scaler, demand=demand, duration="5m")).report
    assert [(each.workload, each.ready.final) for each in report.workloads] == [("Deployment shop/web", 4)]


@pytest.mark.parametrize(("scale_down", "beside"), [("never", 1), ("onsuccess", 0)])
def test_a_rollout_takes_its_template_from_its_workload_ref(tmp_path, scale_down, beside):
    ref = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "scaleDown": scale_down}
    report = play(tmp_path, scene(deployment(), rollout(workloadRef=ref), duration="1m")).report
    assert {each.workload: each.ready.final for each in report.workloads} == {
        "Deployment shop/web": 2,
        "Deployment shop/web-deployment": beside,
    }


def test_requests_of_a_dumped_rollout_change_in_its_workload_ref(tmp_path):
    dump = Dump(1)
    holder = dump.add(workload("Deployment", "pods", 0))
    spec = {"replicas": 2, "workloadRef": {"kind": "Deployment", "name": "pods"}}
    dump.running({**workload("Rollout", "web", 2), "spec": spec}, holder)
    requests = [{"target": {"kind": "Rollout", "namespace": "shop", "name": "web"}, "cpu": "100m"}]
    document = dump.simulation(duration="2m", candidates=[{"name": "x", "requests": requests}])
    assert [row.end for row in play(tmp_path, document).rows(PodRecord)] == ["Running"] * 2
    assert play(tmp_path, document, "x").run.assembly.book.workload("Deployment shop/web").cpu == 200


BLUE_GREEN = {"blueGreen": {"activeService": "web"}}


def test_blue_green_keeps_its_stable_pods_through_rollouts_that_find_no_room(tmp_path):
    """Five pods fit. The second rollout takes the place of the first, and the stable pods outlast both."""
    web = rollout(**deployment(replicas=3)["spec"], strategy=BLUE_GREEN)
    changes = [{"op": "rollout", "at": at, "workload": "Deployment shop/web"} for at in (60, 180)]
    (tmp_path / "day.json").write_text(json.dumps({"start": "2026-01-05T00:00:00Z", "changes": changes}))
    played = play(tmp_path, scene(web, cpu="5", duration="6m", timeline={"file": "day.json"}))
    ends = [row.end for row in played.pods("Deployment shop/web")]
    assert ends[:6] == ["Running"] * 3 + ["Deleted"] * 3
    assert sorted(ends[6:]) == ["Pending", "Running", "Running"]


@pytest.mark.parametrize("replicas", [2, 6, 20])
def test_a_dumped_blue_green_rollout_finishes_at_another_size_under_a_node_autoscaler(tmp_path, replicas):
    """Its ReplicaSet lacks the annotation by which the Deployment controller notices a scaling."""
    dump = Dump(1)
    live = workload("Rollout", "web", 6)
    live["spec"]["strategy"] = BLUE_GREEN
    dump.running(live)
    new = from_git("Rollout", image="example/web:2")
    new["spec"] |= {"replicas": replicas, "strategy": BLUE_GREEN}
    document = dump.simulation(duration="5m", candidates=[{"name": "x", "objects": [new]}])
    running = [row.pod for row in play(tmp_path, document, "x").rows(PodRecord) if row.end == "Running"]
    assert len(running) == replicas
    assert not any("7d9c" in name for name in running)


def test_a_deployment_cannot_ask_to_keep_its_old_pods(tmp_path):
    web = deployment()
    web["spec"]["strategy"] = {"keepsOldPods": True}
    with pytest.raises(InputError, match="keepsOldPods: unknown field"):
        load_simulation(write(tmp_path, scene(web)))


def test_a_rollout_in_a_manifest_is_checked_strictly(tmp_path):
    for spec, message in (({"replica": 2}, "spec.replica: unknown"), ({"workloadRef": {"name": "a"}}, "no Deployment")):
        with pytest.raises(InputError, match=f"Rollout shop/web: .*{message}"):
            load_simulation(write(tmp_path, scene(rollout(**spec))))


# ---- a second scheduler

FIT = {"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}
PACKER = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [
        {
            "schedulerName": "packer",
            "plugins": {"score": {"disabled": [{"name": "PodTopologySpread"}]}},
            "pluginConfig": [FIT],
        }
    ],
}


def packed(**candidate):
    candidates = [
        {"name": "today"},
        {"name": "x", "spec": {"schedulerProfiles": {"configuration": PACKER}}, **candidate},
    ]
    return scene(deployment(replicas=4), daemon_set(), nodes=4, duration="1m", candidates=candidates)


@pytest.mark.parametrize(("candidate", "in_use"), [({}, 4), ({"schedulerName": "packer"}, 1)])
def test_a_profile_with_its_own_name_runs_beside_the_default_one(tmp_path, candidate, in_use):
    report = play(tmp_path, packed(**candidate), "x").report
    assert [each.ready.final for each in report.workloads] == [4, 4]
    assert report.cluster.in_use.final == in_use
    assert any("`schedulerName: packer`" in each for each in report.warnings) == (not candidate)


def test_only_the_named_workloads_are_pointed_at_it(tmp_path):
    loaded = load_simulation(
        write(tmp_path, packed(schedulerName="packer", schedulerFor=["shop/agent"])), candidate="x"
    )
    names = [
        each.value["spec"]["template"]["spec"].get("schedulerName") for each in loaded.of("Deployment", "DaemonSet")
    ]
    assert names == [None, "packer"]


def test_pods_that_no_profile_takes_are_never_a_saving(tmp_path):
    patch = {"spec": {"template": {"spec": {"schedulerName": "paker"}}}}
    for candidate, message in (
        ({"schedulerName": "paker"}, "did you mean packer"),
        ({"schedulerName": "packer", "schedulerFor": ["shoq"]}, "did you mean shop"),
        (
            {"patches": [{"target": {"kind": "Deployment", "namespace": "shop", "name": "web"}, "patch": patch}]},
            "no profile has the schedulerName paker of Deployment shop/web",
        ),
    ):
        with pytest.raises(InputError, match=message):
            plan_of(write(tmp_path, packed(**candidate)))


def test_an_applied_node_pool_replaces_the_one_of_its_name(tmp_path):
    def pool(cores):
        template = {"spec": {"requirements": [], "nodeClassRef": {"group": "a.b", "kind": "XNodeClass", "name": "x"}}}
        spec = {"template": template, "limits": {"cpu": cores}}
        return {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "main"}, "spec": spec}

    document = scene(deployment(), pool("8"), candidates=[{"name": "x", "objects": [pool("16")]}])
    loaded = load_simulation(write(tmp_path, document), candidate="x")
    assert [str(each.spec.limits["cpu"]) for each in loaded.pools] == ["16"]
    assert not any("change nothing" in each for each in loaded.warnings)
