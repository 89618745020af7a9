"""The `patchMergeKey` tags of k8s.io/api. Custom resources have none, so a merge patch replaces their lists."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.keys import SERVICES

STRATEGIES: Final = ("strategy", "updateStrategy")
MERGE_KEYS: Final = {
    **dict.fromkeys(
        "containers initContainers env volumes imagePullSecrets resourceClaims schedulingGates webhooks".split(), "name"
    ),
    "hostAliases": "ip",
    "ports": "containerPort",
    "topologySpreadConstraints": "topologyKey",
    "volumeDevices": "devicePath",
    "volumeMounts": "mountPath",
}


def is_custom(value: Object) -> bool:
    """Return whether an object is a custom resource."""
    group = str(value["apiVersion"]).rpartition("/")[0]
    return "." in group and (not group.endswith(".k8s.io") or group == "autoscaling.k8s.io")


def merge_keys(value: Object) -> Mapping[str, str]:
    """Return the field that identifies an item, for each list of the object that is merged."""
    if is_custom(value):
        return {}
    return {"ports": "port"} if value["kind"] == "Service" else MERGE_KEYS


def stops_rolling(value: Object, strategy: str) -> bool:
    """Return whether one of the STRATEGIES has a type beside which the API server refuses rollingUpdate."""
    is_strict = value["kind"] in SERVICES and not is_custom(value)
    return is_strict and at(value, "spec", strategy).get("type") in ("Recreate", "OnDelete")
