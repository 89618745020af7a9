"""Complete a manifest with the fields that the control plane has set, so that leaving them out is no change.

`loading.changed_fields` knows the plain defaults of a pod. Those here are assigned, derived, or of a single kind.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from stowplan_autoscaling.fitting.snapshot import Object
from stowplan_autoscaling.inputs.shapes import WITHHELD, checksum
from stowplan_autoscaling.loading.owners import at

_ASSIGNED: Final = object()
"""The field keeps whatever value it has if a manifest leaves it out."""

_BY_PERCENT: Final = {"type": "Percent", "value": 100, "periodSeconds": 15}
_BY_PODS: Final = {"type": "Pods", "value": 4, "periodSeconds": 15}
_ON_CPU: Final = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 80}}


def _default_request(limits: Object) -> Object:
    return at(limits, "min") | at(limits, "max") | at(limits, "default")


_OF_ANY_KIND: Final[Mapping[str, object]] = {
    "metadata.finalizers": _ASSIGNED,
    # The API server copies serviceAccountName into this older field.
    "spec.template.spec.serviceAccount": _ASSIGNED,
    "spec.jobTemplate.spec.template.spec.serviceAccount": _ASSIGNED,
}
_BY_KIND: Final[Mapping[str, Mapping[str, object]]] = {
    "HorizontalPodAutoscaler": {
        "spec.minReplicas": 1,
        "spec.metrics": [{"type": "Resource", "resource": _ON_CPU}],
        "spec.behavior.scaleUp": {
            "stabilizationWindowSeconds": 0,
            "selectPolicy": "Max",
            "policies": [_BY_PODS, _BY_PERCENT],
        },
        "spec.behavior.scaleDown": {"selectPolicy": "Max", "policies": [_BY_PERCENT]},
    },
    "LimitRange": {
        "spec.limits.default": lambda limits: at(limits, "max"),
        "spec.limits.defaultRequest": _default_request,
    },
    "Namespace": {"spec": _ASSIGNED, "spec.finalizers": _ASSIGNED},
    "PersistentVolume": {"spec.claimRef": _ASSIGNED, "spec.persistentVolumeReclaimPolicy": "Retain"},
    "PersistentVolumeClaim": {"spec.storageClassName": _ASSIGNED, "spec.volumeName": _ASSIGNED},
    "PriorityClass": {"preemptionPolicy": "PreemptLowerPriority"},
    "Service": {
        "spec.allocateLoadBalancerNodePorts": True,
        "spec.clusterIP": _ASSIGNED,
        "spec.clusterIPs": _ASSIGNED,
        "spec.externalTrafficPolicy": "Cluster",
        "spec.healthCheckNodePort": _ASSIGNED,
        "spec.internalTrafficPolicy": "Cluster",
        "spec.ipFamilies": _ASSIGNED,
        "spec.ipFamilyPolicy": _ASSIGNED,
        "spec.ports.nodePort": _ASSIGNED,
        "spec.ports.targetPort": lambda port: port.get("port"),
        "spec.sessionAffinity": "None",
        "spec.type": "ClusterIP",
    },
    "StatefulSet": {"spec.volumeClaimTemplates.apiVersion": _ASSIGNED, "spec.volumeClaimTemplates.kind": _ASSIGNED},
    "StorageClass": {"reclaimPolicy": "Delete", "volumeBindingMode": "Immediate"},
}
"""The default of each field, or a function that derives it from the mapping that holds the field."""


def with_server_fields(live: Object, manifest: Object) -> Object:
    """Return a redacted manifest with those fields of the cluster's object that applying it would bring back."""
    checksums = dict(at(manifest, WITHHELD))
    for path, default in {**_OF_ANY_KIND, **_BY_KIND.get(live["kind"], {})}.items():
        stored = at(live, WITHHELD).get(path)
        if stored is None:
            manifest = _completed(live, manifest, path.split("."), default)
        elif default is _ASSIGNED or stored == checksum([default]):
            checksums.setdefault(path, stored)
    return {**manifest, WITHHELD: checksums} if checksums else manifest


def _completed(live: Any, own: Any, path: list[str], default: object) -> Any:
    if isinstance(live, list) and isinstance(own, list):
        pairs = zip(live, own, strict=False)
        return [*(_completed(there, item, path, default) for there, item in pairs), *own[len(live) :]]
    name, *rest = path
    if not isinstance(own, dict) or name not in at(live):
        return own
    given = own.get(name)
    if rest:
        return own if given is None else {**own, name: _completed(live[name], given, rest, default)}
    if default is _ASSIGNED:
        return {**own, name: live[name]} if given is None else own
    applied = default(own) if callable(default) else default
    if given is not None:
        applied = applied | given if isinstance(applied, dict) and isinstance(given, dict) else given
    return {**own, name: applied} if applied else own
