"""Who manages the fields of an object after a scaling test."""

import pytest

from stowplan_operator.cli.scaling_tests.cluster import MANAGER
from stowplan_operator.cli.scaling_tests.leftovers import Touched

CPU, MEMORY = {"f:cpu": {}}, {"f:memory": {}}


def entry(manager, limits, operation="Apply"):
    fields = {"f:spec": {"f:containers": {'k:{"name":"app"}': {"f:limits": limits}}}}
    return {"manager": manager, "operation": operation, "apiVersion": "v1", "fieldsV1": fields}


def pod(cpu, *managers):
    containers = [{"name": "proxy", "limits": {"cpu": "9"}}, {"name": "app", "limits": {"cpu": cpu, "memory": "1Gi"}}]
    return {"metadata": {"managedFields": list(managers)}, "spec": {"containers": containers}}


@pytest.mark.parametrize(("cpu", "limits"), [("1", CPU | MEMORY), ("2", MEMORY)])
def test_only_a_field_with_its_earlier_value_returns_to_its_manager(cpu, limits):
    touched = Touched({}, pod("1", entry("helm", CPU | MEMORY)))
    now = pod(cpu, entry("helm", MEMORY), entry(MANAGER, CPU, "Update"))
    assert touched.other_managers(now) == [entry("helm", limits)]


def test_a_manager_that_lost_all_its_fields_returns():
    managers = [entry("helm", MEMORY), entry("kubectl-edit", CPU, "Update")]
    now = pod("1", managers[0], entry(MANAGER, CPU, "Update"))
    assert Touched({}, pod("1", *managers)).other_managers(now) == managers


def test_a_field_that_another_manager_took_meanwhile_stays_with_it():
    now = pod("1", entry("resizer", CPU, "Update"), entry(MANAGER, MEMORY, "Update"))
    managers = Touched({}, pod("1", entry("helm", CPU | MEMORY))).other_managers(now)
    assert managers == [entry("resizer", CPU, "Update"), entry("helm", MEMORY)]
