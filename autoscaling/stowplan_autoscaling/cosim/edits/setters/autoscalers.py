"""Set the target and the bounds of an HPA, a ScaledObject or a ScaledJob."""

from __future__ import annotations

import re
from functools import partial
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.field_paths import assign
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.demand.keda.triggers import target_key
from stowplan_autoscaling.inputs.errors import FieldError, shown

from .common import Setter, chosen, set_count

_TARGET_FIELDS: Final = {"AverageValue": "averageValue", "Value": "value"}


def setters_of(value: Object) -> dict[str, Setter]:
    """Return the short keys of an autoscaler, and none for another object."""
    kind = value["kind"]
    setters: dict[str, Setter] = {}
    if kind == "HorizontalPodAutoscaler":
        setters["target"] = _hpa_target
        setters["min"] = partial(set_count, "minReplicas")
        setters["max"] = partial(set_count, "maxReplicas")
    elif kind in {"ScaledObject", "ScaledJob"}:
        setters["target"] = _trigger_target
        setters["min"] = partial(set_count, "minReplicaCount")
        setters["max"] = partial(set_count, "maxReplicaCount")
    return setters


def _hpa_target(value: Object, name: str, text: str) -> None:
    if value["apiVersion"] == "autoscaling/v1":
        set_count("targetCPUUtilizationPercentage", value, name, text.removesuffix("%"))
        return
    metrics = entries(at(value, "spec"), "metrics")
    sources = [source for metric in metrics for source in metric.values() if at(source, "target")]
    names = [str(source.get("name") or at(source, "metric").get("name")) for source in sources]
    target = chosen("metric", sources, names, name)["target"]
    if target.get("type") != "Utilization":
        target[_TARGET_FIELDS.get(target.get("type"), "value")] = text
    elif re.fullmatch(r"[1-9][0-9]{0,5}%?", text):
        target["averageUtilization"] = int(text.removesuffix("%"))
    else:
        raise FieldError("", f"{shown(text)} must be a whole percentage above 0, such as 70")


def _trigger_target(value: Object, name: str, text: str) -> None:
    triggers = entries(at(value, "spec"), "triggers")
    names = [str(trigger.get("name") or trigger.get("type")) for trigger in triggers]
    trigger = chosen("trigger", triggers, names, name)
    key = target_key(str(trigger.get("type")), at(trigger, "metadata"))
    if key is None:
        path = f"spec.triggers[{triggers.index(trigger)}].metadata.KEY"
        raise FieldError("", f"the target of this trigger is not known: set {path}")
    assign(trigger, ("metadata", key), text.removesuffix("%"))
