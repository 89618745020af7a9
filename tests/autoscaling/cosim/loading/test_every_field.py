"""No field is called simulated while its reader drops it."""

import gzip
import re

import msgspec
import pytest
import yaml
from kubernetes import client
from pydantic import ValidationError

from stowplan_autoscaling.cluster.kubelet.application import probe_of
from stowplan_autoscaling.cosim.loading.readers import is_kept
from stowplan_autoscaling.cosim.loading.schema.fields import RULES, Use, use_of
from stowplan_autoscaling.cosim.loading.schema.kinds import KINDS, kind_of
from stowplan_autoscaling.cosim.loading.typed import TYPES
from stowplan_autoscaling.demand.hpa.objects import HorizontalPodAutoscaler
from stowplan_autoscaling.inputs import decode
from stowplan_autoscaling.inputs.spec.karpenter import ClassSpec, PoolSpec

READERS = {**{name: kind.type for name, kind in decode.KINDS.items()}, **TYPES}
READERS["HorizontalPodAutoscaler"] = HorizontalPodAutoscaler
LIST = object()
"""In a path, this stands for an item of a list."""
INVALID = object()
"""No field takes this value, so a reader that does not complain has not looked at the field."""


def model_of(kind):
    return getattr(client, f"V2{kind}", None) or getattr(client, f"V1{kind}", None)


def fields_of_model(model, path=()):
    for attribute, name in model.attribute_map.items():
        item = re.fullmatch(r"[Ll]ist\[(.*)\]", model.openapi_types[attribute])
        inner = getattr(client, item[1] if item else model.openapi_types[attribute], None)
        if name == "metadata" or (name == "status" and model is not client.V1Node):
            continue
        if inner is None:
            yield (*path, name)
        else:
            yield from fields_of_model(inner, (*path, name, LIST) if item else (*path, name))


def fields_of_schema(schema, path):
    if "properties" in schema.get("items", {}):
        schema, path = schema["items"], (*path, LIST)
    if "properties" not in schema:
        yield path
    for name, inner in schema.get("properties", {}).items():
        yield from fields_of_schema(inner, (*path, name))


def keys_of(path):
    return tuple(step for step in path if step is not LIST)


def with_invalid(path):
    value = INVALID
    for step in reversed(path):
        value = [value] if step is LIST else {step: value}
    return value


def is_decoded(reader, path):
    if len(path) > 1 and str(path[-2]).endswith("Probe"):
        # The kubelet reads probes from the manifest.
        return probe_of({"exec": {}, path[-1]: 77}) != probe_of({"exec": {}})
    try:
        msgspec.convert(with_invalid(path), reader)
    except msgspec.ValidationError as error:
        return "missing required" not in str(error) and "unknown field" not in str(error)
    return False


def is_validated(reader, path):
    try:
        spec = reader.model_validate(with_invalid(path))
    except ValidationError as error:
        return any(found["input"] is INVALID and found["type"] != "extra_forbidden" for found in error.errors())
    return repr(INVALID) in repr(spec)


def is_called_simulated(row, keys):
    """Return whether an answer says that a run uses the value. For a rollout or a drift, only the change counts."""
    use = use_of(RULES[row.key], ".".join(keys))
    is_covered = ".".join(keys) in RULES[row.key] or is_kept(row, keys)
    return use.is_simulated and use not in {Use.ROLLOUT, Use.DRIFT} and is_covered


@pytest.mark.parametrize(
    "row",
    [row for row in KINDS if row.key in RULES and row.kind in READERS and model_of(row.kind)],
    ids=lambda row: row.kind,
)
def test_a_field_of_kubernetes_is_simulated_only_if_it_is_decoded(row):
    paths = list(fields_of_model(model_of(row.kind)))
    simulated = [path for path in paths if is_called_simulated(row, keys_of(path))]
    dropped = {".".join(keys_of(path)) for path in simulated if not is_decoded(READERS[row.kind], path)}
    assert paths
    assert dropped == set()


@pytest.mark.shared
@pytest.mark.parametrize(("kind", "reader"), [("NodePool", PoolSpec), ("EC2NodeClass", ClassSpec)])
def test_a_field_of_karpenter_is_simulated_only_if_it_is_decoded(shared_data, kind, reader):
    text = gzip.decompress(shared_data("crds/karpenter-aws.yaml.gz").read_bytes())
    crds = yaml.load_all(text, yaml.CSafeLoader)
    crd = next(crd["spec"] for crd in crds if crd and crd["spec"]["names"]["kind"] == kind)
    row = kind_of(kind, f"{crd['group']}/v1")
    paths = list(fields_of_schema(crd["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"], ()))
    simulated = [path for path in paths if is_called_simulated(row, ("spec", *keys_of(path)))]
    assert simulated
    assert [keys_of(path) for path in simulated if not is_validated(reader, path)] == []
    assert [
        path for path in paths if use_of(RULES[row.key], ".".join(("spec", *keys_of(path)))) is Use.NO_BEARING
    ] == []


@pytest.mark.parametrize("row", [row for row in KINDS if row.key in RULES], ids=lambda row: row.resource)
def test_a_field_of_the_next_release_is_not_simulated(row):
    if row.group != "stowplan.io":
        assert not is_called_simulated(row, ("spec", "nextRelease"))
