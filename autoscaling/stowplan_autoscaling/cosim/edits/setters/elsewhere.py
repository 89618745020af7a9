"""Say where a setting is, for a key that was given to an object that does not have it."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.loading.pools.group_objects import AUTOSCALER, VERSION

from . import node_groups

_HPA: Final = "hpa/NAMESPACE/NAME"
_WORKLOAD: Final = "deploy/NAMESPACE/NAME"
_OF_POD: Final = "affinity nodeSelector priorityClassName schedulerName tolerations topologySpreadConstraints"
_PLACES: Final = {
    **{key: f"{_HPA}:{key}" for key in ("target", "min", "max")},
    "minReplicas": f"{_HPA}:min",
    "maxReplicas": f"{_HPA}:max",
    "averageUtilization": f"{_HPA}:target",
    "tolerance": f"{_HPA}:spec.behavior.scaleUp.tolerance",
    "stabilizationWindowSeconds": f"{_HPA}:spec.behavior.scaleDown.stabilizationWindowSeconds",
    **{key: f"scaledobject/NAMESPACE/NAME:spec.{key}" for key in ("cooldownPeriod", "pollingInterval")},
    **{key: f"{_WORKLOAD}:{key}" for key in ("replicas", "cpu", "memory", "cpuLimit", "memoryLimit")},
    **{key: f"{_WORKLOAD}:spec.template.spec.{key}" for key in _OF_POD.split()},
    "maxSurge": f"{_WORKLOAD}:spec.strategy.rollingUpdate.maxSurge",
    "minAvailable": "pdb/NAMESPACE/NAME:spec.minAvailable",
    **{key: f"nodepool/NAME:{key}" for key in ("instanceTypes", "capacityType", "consolidationPolicy")},
    "consolidateAfter": "nodepool/NAME:consolidateAfter",
    "expireAfter": "nodepool/NAME:spec.template.spec.expireAfter",
    "minSize": "nodegroup/NAME:min",
    "maxSize": "nodegroup/NAME:max",
    "desiredSize": "nodegroup/NAME:size",
    **{key: f"scheduler/default:{key}" for key in ("scoring", "pack")},
}
"""The object and the key of --set, by the word that users know the setting by."""


def place_of(word: str) -> str:
    """Return the hint at the --set that has a setting, or "" if the word names none."""
    autoscaler: Object = {"apiVersion": VERSION, "kind": AUTOSCALER}
    if word in node_groups.setters_of(autoscaler):
        return f"that is a flag of the Cluster Autoscaler: use {Term.SET} autoscaler/default:{word}=VALUE"
    return f"use {Term.SET} {_PLACES[word]}=VALUE" if word in _PLACES else ""
