"""Advice that init containers limit or that no patch reaches, and the rows of `tune -o csv` that have no patch."""

import csv
import io
from copy import deepcopy

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.questions.fitting.lookback.records import (
    DAY,
    ContainerUse,
    Lookback,
    ResourceUse,
    WorkloadUse,
)
from stowplan_autoscaling.questions.tune.containers import csv_of, present_requests
from stowplan_autoscaling.questions.tune.result import Note
from stowplan_autoscaling.questions.tune.sizing import sizing_of
from stowplan_autoscaling.questions.tune.unpatched import operator_notes
from stowplan_autoscaling.tuning import Rules
from stowplan_operator.planning import Tuning, tune
from support.recorded_cluster import container, hpa
from support.simulations import write
from support.tuning import Here, deployment, prepared, simulation, usage

from .inventories import MI, WEB, cluster_of, inventory_of

RULES = Rules(margin=0.15)
KINDS = "Deployment", "ReplicaSet"
BURSTABLE = {"resources": {"requests": {"cpu": "1", "memory": "512Mi"}, "limits": {"memory": "512Mi"}}}


def used(*containers, kills=0):
    own = ContainerUse(cpu=ResourceUse(level=0.1, peak=0.1), memory=ResourceUse(level=500 * MI, strain=kills))
    return WorkloadUse(seconds=14 * DAY, peak_cores=0.2, containers=dict.fromkeys(containers, own))


def lookback_of(name, use):
    return Lookback(seconds=14 * DAY, workloads={name: use})


def box(name, cpu, **fields):
    return {"name": name, "image": name, "resources": {"requests": {"cpu": cpu}}, **fields}


def web_with(init, others=()):
    web = deployment("web", "1")
    pod = web["spec"]["template"]["spec"]
    pod["initContainers"], pod["containers"] = init, [*pod["containers"], *others]
    return web


def quick(folder, objects, demand):
    tuning = Tuning(file=write(folder, simulation(objects, demand)), rules=RULES, quick=True, with_report=False)
    return tune(tuning, str(folder / "out"), executor=Here())


PROXY = box("proxy", "1", restartPolicy="Always")


@pytest.mark.parametrize(
    ("init", "others", "requests"),
    [
        ([box("migrate", "1")], [], {"app": 1000}),
        ([box("migrate", "600m")], [], {"app": 600}),
        ([box("migrate", "50m")], [], {"app": 115}),
        ([box("migrate", "800m")], [box("proxy", "1")], {"app": 115, "proxy": 685}),
        ([box("migrate", "800m"), PROXY], [], {"app": 115, "proxy": 685}),
        ([PROXY, box("migrate", "800m")], [], {"app": 800, "proxy": 115}),
    ],
)
def test_no_request_is_cut_below_what_an_init_container_keeps(tmp_path, init, others, requests):
    workload = prepared(tmp_path, simulation([web_with(init, others)], [usage("web", 0.2)])).inventory.workloads[WEB]
    sizing = sizing_of(workload, used(*requests), RULES)
    assert {size.container: size.cpu.request for size in sizing.sized.sizes} == requests
    assert ("init container migrate" in "".join(sizing.floored)) == (max(requests.values()) > 115)


@pytest.mark.slow
def test_an_init_container_also_keeps_the_cpu_request_under_an_hpa(tmp_path):
    report = quick(tmp_path, [web_with([box("migrate", "1")]), hpa("web")], [usage("web", 0.1)])
    assert [row.cpu.advised_request for row in report.containers] == [1000]
    assert "init container migrate" in report.left_alone[0].reason


@pytest.mark.parametrize(
    ("policy", "advice"),
    [
        ({"controlledValues": "RequestsOnly"}, "set memory limit 512Mi -> 768Mi for its pods"),
        ({"controlledResources": ["cpu"]}, "set memory limit 512Mi -> 768Mi for its pods"),
        ({}, None),
    ],
)
def test_a_limit_that_a_vpa_leaves_alone_is_raised_by_hand(tmp_path, policy, advice):
    cluster = cluster_of(BURSTABLE)
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    spec = {"targetRef": target, "resourcePolicy": {"containerPolicies": [{"containerName": "*", **policy}]}}
    vpa = {"apiVersion": "autoscaling.k8s.io/v1", "kind": "VerticalPodAutoscaler", "spec": spec}
    cluster.objects.append(vpa | {"metadata": {"name": "web", "namespace": "shop"}})
    notes = list(operator_notes(inventory_of(tmp_path, cluster), lookback_of(WEB, used("app", kills=3)), RULES))
    assert [advice in note.reason and "OOM-killed 3 times" in note.reason for note in notes] == [True] * bool(advice)


@pytest.mark.parametrize("holder", ["web", "pods"])
def test_a_rollout_with_a_workload_ref_gets_values_for_that_deployment(tmp_path, holder):
    cluster = cluster_of({"resources": container()["resources"] | {"requests": {"cpu": "1"}, "limits": {}}})
    template, replica_set = (next(each for each in cluster.objects if each["kind"] == kind) for kind in KINDS)
    rollout = deepcopy(template) | {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout"}
    rollout["spec"] = {"replicas": 1, "workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": holder}}
    replica_set["metadata"]["ownerReferences"][0] |= {"apiVersion": rollout["apiVersion"], "kind": "Rollout"}
    template["metadata"] |= {"name": holder, "uid": "holder"}
    template["spec"]["replicas"] = 0
    cluster.objects.append(rollout)
    inventory, lookback = inventory_of(tmp_path, cluster), lookback_of(WEB, used("app"))
    (note,) = operator_notes(inventory, lookback, RULES)
    assert note.subject.startswith(f"Deployment {holder} (the workloadRef of")
    assert "cpu 1 -> 115m" in note.reason
    rows = {row.workload: row.cpu_usage for row in present_requests(inventory, {}, lookback)}
    assert rows["Rollout shop/web"] == 100
    assert not any("web-deployment" in name for name in (*rows, *inventory.left_alone))


def test_the_csv_has_every_container_with_its_usage_and_why_it_stays(tmp_path):
    objects = [deployment("web"), deployment("fits", "70m", "240Mi"), deployment("unknown")]
    report = quick(tmp_path, objects, [usage("web", 0.1), usage("fits", 0.1)])
    formula = Note(subject="Deployment shop/unknown", reason='=HYPERLINK("x"), and\nmore')
    for shown, reason in ((report, "its load is not known"), (replace(report, left_alone=(formula,)), None)):
        rows = {row["workload"]: row for row in csv.DictReader(io.StringIO(csv_of(shown)))}
        assert {name: row["not_changed"] for name, row in rows.items()} == {
            "web": "",
            "fits": "no change that is allowed would free enough",
            "unknown": reason or f"'{formula.reason}",
        }
    fits = [rows["fits"][f"memory_{name}_bytes"] for name in ("request", "advised_request", "usage")]
    assert fits == [str(size * MI) for size in (240, 240, 200)]
