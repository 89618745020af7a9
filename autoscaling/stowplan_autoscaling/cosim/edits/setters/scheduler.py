"""Set the scoring strategy of a scheduler profile."""

from __future__ import annotations

import re
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.field_paths import assign
from stowplan_autoscaling.cosim.loading.changed_fields import SCHEDULER
from stowplan_autoscaling.cosim.loading.owners import at, entries, put
from stowplan_autoscaling.inputs.errors import FieldError, shown

from .common import Setter, check_choice

_PACKING_WEIGHT: Final = 10
"""With its default weight of 1, NodeResourcesFit loses against the plugins that spread pods."""


def setters_of(value: Object) -> dict[str, Setter]:
    """Return the short keys of a scheduler profile, and none for another object."""
    kind = value["kind"]
    setters: dict[str, Setter] = {}
    if kind == SCHEDULER:
        setters["scoring"] = _scoring
        setters["pack"] = _pack
    return setters


def _scoring(value: Object, _: str, text: str) -> None:
    check_choice(text, ("LeastAllocated", "MostAllocated"))
    _strategy(value, text)


def _pack(value: Object, _: str, text: str) -> None:
    """Prefer the nodes on which an extended resource is most in use. It weighs more than CPU and memory together."""
    if not re.fullmatch(r"[a-z0-9.-]+/[\w.-]+", text):
        raise FieldError("", f"{shown(text)} must be an extended resource such as nvidia.com/gpu")
    weights = {text: 5, "cpu": 1, "memory": 1}
    _strategy(value, "MostAllocated")["resources"] = [
        {"name": name, "weight": weight} for name, weight in weights.items()
    ]
    scoring, everywhere = (entries(at(value, "spec", "plugins", point), "enabled") for point in ("score", "multiPoint"))
    fit = next((plugin for plugin in (*scoring, *everywhere) if plugin.get("name") == "NodeResourcesFit"), None)
    if fit is None:
        fit = {"name": "NodeResourcesFit"}
        value["spec"] = put(value["spec"], ("plugins", "multiPoint", "enabled"), [*everywhere, fit])
    fit["weight"] = max(fit.get("weight") or 0, _PACKING_WEIGHT)


def _strategy(value: Object, text: str) -> Object:
    """Set the type of a profile's scoring strategy, and return the strategy."""
    plugins = value["spec"].setdefault("pluginConfig", [])
    fit = next((plugin for plugin in plugins if plugin.get("name") == "NodeResourcesFit"), None)
    if fit is None:
        fit = {"name": "NodeResourcesFit"}
        plugins.append(fit)
    assign(fit, ("args", "scoringStrategy", "type"), text)
    strategy = at(fit, "args", "scoringStrategy")
    strategy.pop("requestedToCapacityRatio", None)
    return strategy
