"""Check a status, as the operator would send it, against the CRDs that are shipped."""

import re
from functools import cache
from pathlib import Path

import yaml

from stowplan_operator.handlers.names import PLURALS
from stowplan_operator.handlers.writing import without_empty_parts

_TYPES = {"object": dict, "array": list, "integer": int, "boolean": bool, "string": str}


def check_status(kind, status):
    _check(without_empty_parts(status), _schema_of(kind), "status")


@cache
def _schema_of(kind):
    text = (Path(__file__).parents[2] / "crds" / f"{PLURALS[kind]}.stowplan.io.yaml").read_text()
    (version,) = yaml.load(text, yaml.CSafeLoader)["spec"]["versions"]
    return version["schema"]["openAPIV3Schema"]["properties"]["status"]


def _check(value, schema, where):
    assert type(value) is _TYPES[schema["type"]], f"{where}: {value!r}"
    assert value in schema.get("enum", [value]), f"{where}: {value!r}"
    if isinstance(value, dict):
        assert value.keys() >= set(schema.get("required", ())), f"{where} lacks a required field"
        for name, part in value.items():
            declared = schema.get("properties", {}).get(name, schema.get("additionalProperties"))
            assert declared, f"{where}.{name} is not declared"
            _check(part, declared, f"{where}.{name}")
    elif isinstance(value, list):
        assert len(value) <= schema.get("maxItems", len(value)), f"{where} has too many items"
        for item in value:
            _check(item, schema["items"], f"{where}[]")
    elif isinstance(value, str):
        assert schema.get("minLength", 0) <= len(value) <= schema.get("maxLength", len(value)), f"{where}: {value!r}"
        assert re.search(schema.get("pattern", ""), value), f"{where}: {value!r}"
    else:
        assert value >= schema.get("minimum", value), f"{where}: {value!r}"
