"""Set the instance types, capacity types and consolidation of a Karpenter NodePool."""

from __future__ import annotations

import re
from functools import partial
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.field_paths import NULL, assign, words_of
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.supply.pools import CAPACITY_TYPE_LABEL, INSTANCE_TYPE_LABEL

from .common import Setter, check_choice

_NARROWS_TYPES: Final = re.compile(r"[^/]+/(instance|sku)-(category|family|generation|size|cpu|memory|name|version)")


def setters_of(value: Object) -> dict[str, Setter]:
    """Return the short keys of a Karpenter NodePool, and none for another object."""
    kind = value["kind"]
    setters: dict[str, Setter] = {}
    if kind == "NodePool" and value["apiVersion"].startswith("karpenter.sh/"):
        setters["instanceTypes"] = _instance_types
        setters["capacityType"] = _capacity_type
        setters["consolidationPolicy"] = partial(_disruption, "consolidationPolicy")
        setters["consolidateAfter"] = partial(_disruption, "consolidateAfter")
    return setters


def _instance_types(value: Object, _: str, text: str) -> None:
    spec = _require(value, INSTANCE_TYPE_LABEL, text)
    # A requirement on the family or the size would rule out some of the types that were asked for.
    spec["requirements"] = [rule for rule in spec["requirements"] if not _NARROWS_TYPES.fullmatch(str(rule.get("key")))]


def _capacity_type(value: Object, _: str, text: str) -> None:
    for word in words_of(text):
        check_choice(word, ("on-demand", "spot", "reserved"))
    _require(value, CAPACITY_TYPE_LABEL, text)


def _require(pool: Object, label: str, text: str) -> Object:
    """Replace a NodePool's requirements on a label, and return the mapping that holds them."""
    spec = at(pool, "spec", "template", "spec")
    rules = entries(spec, "requirements")
    index = next((index for index, rule in enumerate(rules) if rule.get("key") == label), len(rules))
    spec["requirements"] = [rule for rule in rules if rule.get("key") != label]
    if text != NULL:
        spec["requirements"].insert(index, {"key": label, "operator": "In", "values": words_of(text)})
    return spec


def _disruption(field: str, value: Object, _: str, text: str) -> None:
    assign(value, ("spec", "disruption", field), text)
