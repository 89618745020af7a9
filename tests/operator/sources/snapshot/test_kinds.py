"""Listing, RBAC, redaction and loading agree, because all follow from the table of kinds."""

import json
import runpy
from pathlib import Path

import pytest
import yaml

from stowplan_autoscaling.cosim.loading.schema.kinds import KINDS, Role, kind_of, withheld_changes
from stowplan_autoscaling.cosim.loading.validation.api_fields import check_fields
from stowplan_autoscaling.inputs.decode import KINDS as DECODED
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_operator.sources.snapshot.redaction import redact

SECRET = "hunter2"


def deployment(**container):
    template = {"spec": {"containers": [{"name": "app", "image": "app:1", **container}]}}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {"template": template}}


def test_the_shipped_rbac_rules_are_those_of_the_table():
    """If this fails, run `make crds`."""
    script = runpy.run_path(str(Path(__file__).parents[4] / "deploy/snapshot_rules.py"))
    assert script["EXAMPLE"].read_text() == script["role"](), "run `make crds`"
    assert script["FILE"].read_text() == script["rendered"]()


def test_the_role_for_ci_has_the_rules_of_the_chart_under_another_name(repository):
    for_ci = yaml.safe_load((repository / "examples/ci/role.yaml").read_text())
    of_chart, *_ = yaml.safe_load_all(
        (repository / "deploy/kustomize/components/live-simulations/rbac.yaml").read_text()
    )
    assert for_ci["rules"] == of_chart["rules"]
    assert (for_ci["metadata"]["name"], of_chart["metadata"]["name"]) == ("stowplan-ci-reader", "stowplan-snapshots")


def test_every_kind_that_a_scheduler_reads_has_a_row():
    rows = {row.key for row in KINDS if row.role is Role.SCHEDULER}
    assert rows == {(kind.group, name) for name, kind in DECODED.items()}


def test_a_namesake_has_no_row():
    assert kind_of("Service", "serving.knative.dev/v1") is None
    assert kind_of("Deployment", "extensions/v1beta1").group == "apps"
    assert kind_of("NodePool", "stowplan.io/v1alpha1").group == "stowplan.io"


@pytest.mark.parametrize("kind", ["Secret", "ConfigMap", "HelmRelease"])
def test_of_another_kind_only_the_name_is_kept(kind):
    meta = {"name": "db", "namespace": "shop"}
    value = {"apiVersion": "v1", "kind": kind, "metadata": {**meta, "labels": {"a": SECRET}}, "data": {"a": SECRET}}
    assert redact(value) == {"apiVersion": "v1", "kind": kind, "metadata": meta}


@pytest.mark.parametrize("row", KINDS, ids=lambda row: row.resource)
def test_a_field_that_nobody_listed_is_withheld_and_its_change_is_seen(row):
    def stored(text):
        head = {"apiVersion": row.api_version(row.versions[0]), "kind": row.kind}
        return redact({**head, "metadata": {"name": row.name or "x"}, "novel": {"setting": text}})

    assert SECRET not in json.dumps(stored(SECRET))
    assert withheld_changes(stored(SECRET), stored("other")) == ["novel"]
    assert withheld_changes(stored(SECRET), redact(stored(SECRET))) == []


def test_a_changed_argument_is_seen_and_a_password_leaves_no_checksum():
    def stored(argument, password):
        return redact(deployment(args=[argument], env=[{"name": "DB_PASSWORD", "value": password}]))

    assert withheld_changes(stored("-a", "x"), stored("-b", "x")) == ["spec.template.spec.containers.args"]
    assert stored("-a", "x") == stored("-a", "y")


def test_a_malformed_field_leaks_nothing():
    assert SECRET not in json.dumps(redact(deployment(env=[f"PASSWORD={SECRET}"])))


def test_a_misspelt_field_is_still_refused():
    check_fields("Deployment", redact(deployment(args=[SECRET])))
    with pytest.raises(FieldError, match="did you mean resources"):
        check_fields("Deployment", redact(deployment(resourcse={"requests": {"cpu": "1"}})))
