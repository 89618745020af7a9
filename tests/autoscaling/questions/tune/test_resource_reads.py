"""A request or limit that a container reads through the downward API keeps its value."""

from copy import deepcopy
from dataclasses import replace

import pytest

from stowplan_autoscaling.cosim.loading.workloads.downward import read_gaps, reads_of
from stowplan_autoscaling.questions.fitting.lookback.records import DAY, ContainerUse, ResourceUse, WorkloadUse
from stowplan_autoscaling.questions.tune.floors import growth_floors
from stowplan_autoscaling.questions.tune.sizing import sizing_of
from stowplan_autoscaling.tuning import Rules
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact
from support.recorded_cluster import hpa
from support.tuning import deployment, searched, simulation, usage

from .inventories import GI, MI, WEB, cluster_of, inventory_of


def reading(resource, divisor="0", variable="WORKERS", cpu="4"):
    variables = [{"name": variable, "valueFrom": {"resourceFieldRef": {"resource": resource, "divisor": divisor}}}]
    return {"env": variables, "resources": {"requests": {"cpu": cpu, "memory": "1Gi"}, "limits": {"memory": "2Gi"}}}


def workload_of(folder, fields):
    return inventory_of(folder, cluster_of(fields), [usage("web", 0.1)]).workloads[WEB]


def use_of(**resources):
    return WorkloadUse(seconds=7 * DAY, peak_cores=0, containers={"app": ContainerUse(**resources)})


@pytest.mark.parametrize(
    ("fields", "cores", "millicores"),
    [
        (reading("requests.cpu"), 0.1, 4000),
        (reading("requests.cpu"), 6, 4000),
        (reading("requests.cpu", "80m", cpu="400m"), 0.1, 400),
        (reading("requests.cpu", cpu="400m"), 0.1, 100),
        (reading("requests.cpu", cpu="400m"), 0.9, 900),
        (reading("limits.cpu"), 0.1, 100),
        (reading("requests.memory"), 0.1, 100),
    ],
)
def test_a_request_changes_only_if_the_container_gets_the_same_value(tmp_path, fields, cores, millicores):
    workload = workload_of(tmp_path, fields)
    sizing = sizing_of(workload, use_of(cpu=ResourceUse(level=cores, peak=cores)), Rules(margin=0))
    assert sizing.sized.cpu == millicores
    is_named = "WORKERS is set from requests.cpu" in "".join(sizing.floored + sizing.unrepaired)
    assert is_named == (millicores == workload.today.cpu)


@pytest.mark.parametrize(
    ("fields", "amounts"),
    [
        (reading("limits.memory", variable="GOMEMLIMIT"), (2 * GI, 3 * GI)),
        (reading("requests.memory"), (GI, 3 * GI)),
        (reading("limits.memory"), (GI, 2 * GI)),
    ],
)
def test_a_kill_is_repaired_as_far_as_the_program_stays_the_same(tmp_path, fields, amounts):
    killed = use_of(memory=ResourceUse(level=2 * GI, peak=2 * GI, strain=3))
    assert sizing_of(workload_of(tmp_path, fields), killed, Rules(margin=0)).sized.sizes[0].memory == amounts


@pytest.mark.parametrize(("grows", "size"), [(True, GI), (False, 128 * MI)])
def test_memory_that_still_grows_keeps_its_request(tmp_path, grows, size):
    workload = workload_of(tmp_path, reading("limits.cpu"))
    use = use_of(memory=ResourceUse(level=128 * MI, peak=128 * MI, still_grows=grows))
    assert sizing_of(replace(workload, floors=growth_floors(workload, use)), use, Rules(margin=0)).sized.memory == size


@pytest.mark.slow
def test_the_search_keeps_such_a_request_under_an_hpa(tmp_path):
    web = deployment("web", replicas=6)
    web["spec"]["template"]["spec"]["containers"][0] |= reading("requests.cpu")
    search = searched(tmp_path, simulation([web, hpa("web", minReplicas=6)], [usage("web", 0.3)]), trials=0)
    assert search.confirmed.advice.settings[WEB].cpu == 4000


def test_an_anonymized_snapshot_keeps_the_references_of_volumes():
    value = deployment("web")
    value["metadata"]["uid"] = "1"
    item = {"path": "cpu", "resourceFieldRef": {"containerName": "app", "resource": "requests.cpu", "divisor": "1m"}}
    volume = {"name": "info", "projected": {"sources": [{"downwardAPI": {"items": [item]}}]}}
    value["spec"]["template"]["spec"]["volumes"] = [volume]
    stored = Anonymizer().object(redact(redact(value)))
    (read,) = reads_of(stored)
    name = stored["spec"]["template"]["spec"]["containers"][0]["name"]
    assert (read.container, read.resource_name, read.divisor) == (name, "requests.cpu", 1)


@pytest.mark.parametrize(
    ("fields", "change", "is_gap"),
    [
        (reading("requests.cpu"), {"resources": {"requests": {"cpu": "3"}}}, True),
        (reading("requests.cpu"), {"resources": {"requests": {"cpu": "3100m"}}}, False),
        (reading("requests.cpu"), {"resources": {"requests": {"cpu": "6"}}}, False),
        (reading("requests.cpu"), {"resources": {"requests": {"cpu": "1"}}, "env": []}, False),
        (reading("limits.cpu"), {"resources": {"limits": {"cpu": "4"}}}, True),
        (reading("limits.memory"), {"resources": {}}, False),
        (reading("limits.memory", variable="GOMEMLIMIT"), {"resources": {"limits": {"memory": "1Gi"}}}, False),
    ],
)
def test_a_plan_that_lowers_the_value_has_a_gap(tmp_path, fields, change, is_gap):
    old = workload_of(tmp_path, fields).manifest
    value = deepcopy(old.value)
    value["spec"]["template"]["spec"]["containers"][0] |= change
    assert bool(list(read_gaps(old, replace(old, value=value)))) == is_gap
