"""Which workloads may change, and in what."""

import pytest

from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.questions.tune.document import relocated
from support.recorded_cluster import hpa
from support.tuning import deployment, prepared, simulation, usage

WEB = "Deployment shop/web"
ALL = {"cpu", "memory", "hpa"}


def on(resource, **target):
    return {"type": "Resource", "resource": {"name": resource, "target": target}}


CPU, MEMORY = (on(name, type="Utilization", averageUtilization=70) for name in ("cpu", "memory"))


def limit_range(**default):
    spec = {"limits": [{"type": "Container", "default": default}]}
    return {"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "all", "namespace": "shop"}, "spec": spec}


def inventory(folder, *objects, demand=None, **rules):
    return prepared(
        folder, simulation(list(objects), [usage("web", 1)] if demand is None else demand), **rules
    ).inventory


@pytest.mark.parametrize(
    ("objects", "free"),
    [
        ([deployment("web"), hpa("web")], ALL),
        ([deployment("web")], {"cpu", "memory"}),
        ([deployment("web", kind="Rollout")], {"cpu", "memory"}),
        ([deployment("web"), hpa("web", metrics=[MEMORY])], {"cpu", "hpa"}),
        ([deployment("web"), hpa("web", metrics=[CPU, MEMORY])], {"hpa"}),
        (
            [deployment("web"), hpa("web", metrics=[on("cpu", type="AverageValue", averageValue="300m")])],
            ALL,
        ),
        ([deployment("web", limits={"cpu": "500m", "memory": "1Gi"}), hpa("web")], ALL),
    ],
)
def test_a_request_changes_only_where_its_effect_is_understood(objects, free, tmp_path):
    found = inventory(tmp_path, *objects)
    assert (found.workloads[WEB].free if found.workloads else set()) == free
    assert (WEB in found.left_alone) == (not {"cpu", "memory"} <= free)


@pytest.mark.parametrize(
    ("objects", "is_guaranteed"),
    [
        ([deployment("web"), limit_range(cpu="500m", memory="1Gi")], True),
        ([deployment("web"), limit_range(cpu="1", memory="1Gi")], False),
        ([deployment("web", requests={"cpu": "1"}, limits={"cpu": "1", "memory": "1Gi"})], True),
    ],
)
def test_defaults_count_for_the_qos_class(objects, is_guaranteed, tmp_path):
    assert inventory(tmp_path, *objects).workloads[WEB].is_guaranteed == is_guaranteed


@pytest.mark.parametrize(("mode", "is_tuned"), [("Off", True), ("Initial", False)])
def test_no_advice_is_given_that_a_vpa_would_overwrite(mode, is_tuned, tmp_path):
    spec = {"targetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}
    vpa = {"apiVersion": "autoscaling.k8s.io/v1", "kind": "VerticalPodAutoscaler"}
    vpa |= {"metadata": {"name": "web", "namespace": "shop"}, "spec": spec | {"updatePolicy": {"updateMode": mode}}}
    assert (WEB in inventory(tmp_path, deployment("web"), vpa).workloads) == is_tuned


def test_a_workload_of_unknown_demand_is_left_alone(tmp_path):
    found = inventory(tmp_path, deployment("web"), demand=[])
    assert found.workloads == {}
    assert "not known" in found.left_alone[WEB]


@pytest.mark.parametrize(
    ("budget", "fewest"), [({"minAvailable": 4}, 5), ({"minAvailable": "70%"}, 4), ({"maxUnavailable": 1}, 2)]
)
def test_the_minimum_leaves_room_for_an_eviction(budget, fewest, tmp_path):
    spec = {"selector": {"matchLabels": {"app": "web"}}, **budget}
    meta = {"name": "web", "namespace": "shop"}
    pdb = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": meta, "spec": spec}
    assert inventory(tmp_path, deployment("web"), hpa("web", minReplicas=8), pdb).workloads[WEB].fewest == fewest


@pytest.mark.parametrize(
    ("kind", "spec"),
    [
        ("Deployment", {"paused": True}),
        ("StatefulSet", {"updateStrategy": {"type": "OnDelete"}}),
        ("StatefulSet", {"updateStrategy": {"rollingUpdate": {"partition": 1}}}),
    ],
)
def test_requests_that_would_not_roll_out_cannot_be_validated(kind, spec, tmp_path):
    web, demand = deployment("web", kind=kind), usage("web", 1)
    web["spec"] |= spec
    demand["target"]["kind"] = kind
    found = inventory(tmp_path, web, demand=[demand])
    assert found.workloads == {}
    assert "roll out" in found.left_alone[f"{kind} shop/web"]


def test_the_minimum_of_a_stateful_set_stays(tmp_path):
    target = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "web"}
    demand = usage("web", 1)
    demand["target"]["kind"] = "StatefulSet"
    objects = deployment("web", kind="StatefulSet"), hpa("web", minReplicas=5, scaleTargetRef=target)
    assert inventory(tmp_path, *objects, demand=[demand]).workloads["StatefulSet shop/web"].fewest == 5


@pytest.mark.parametrize(
    ("rules", "names"),
    [({}, {"web"}), ({"skip": ["shop/web"]}, set()), ({"only": ["kube-system"]}, {"dns"}), ({"keep": ALL}, set())],
)
def test_only_skip_and_keep_select(rules, names, tmp_path):
    objects = [deployment("web"), deployment("dns", namespace="kube-system")]
    found = inventory(tmp_path, *objects, demand=[usage("web", 1), usage("dns", 1, "kube-system")], **rules)
    assert {each.manifest.name for each in found.workloads.values()} == names


def test_a_misspelt_workload_is_refused(tmp_path):
    with pytest.raises(InputError, match=r"--skip: .*shop/wbe.*shop/web"):
        inventory(tmp_path, deployment("web"), skip=["shop/wbe"])


def test_a_short_history_is_refused(tmp_path):
    with pytest.raises(InputError, match="10m is too short"):
        prepared(tmp_path, simulation([deployment("web")], [], duration="10m"))


def test_files_are_named_from_the_results_directory(tmp_path):
    demand = [{"series": {"csv": {"file": "load.csv"}}, "usage": {"memorySeries": {"csv": {"file": "/data/m.csv"}}}}]
    document = {"spec": {"cluster": {"files": ["nodes/*.yaml"]}, "demand": demand, "baseline": "old", "prices": None}}
    spec = relocated(document, str(tmp_path / "in[1]" / "simulation.yaml"), str(tmp_path / "out"))["spec"]
    assert spec["cluster"] == {"files": ["../in[[]1]/nodes/*.yaml"]}
    assert spec["demand"][0]["series"]["csv"]["file"] == "../in[1]/load.csv"
    assert spec["demand"][0]["usage"] == demand[0]["usage"]
    assert spec.keys() == {"cluster", "demand", "candidates"}
