"""Removes from an object what may hold a secret. Nothing that is removed has an effect on a simulation."""

from __future__ import annotations

import re
from typing import Any, Final

from stowplan_autoscaling.inputs.annotations import is_in_snapshots
from stowplan_autoscaling.loading.autoscaler_flags import autoscaler_arguments, is_autoscaler_image

Object = dict[str, Any]

_SECRET_KEY: Final = re.compile(r"password|secret|token|credential|key$|connection|header|auth|dsn", re.IGNORECASE)
_URL: Final = re.compile(r"([a-z][a-z0-9+.-]*://)(?:.*@)?([^?\s]*).*", re.IGNORECASE | re.DOTALL)

_HANDLERS: Final = ("livenessProbe", "readinessProbe", "startupProbe")
_SPEC_FIELDS: Final = {
    "Service": ("selector",),
    "EC2NodeClass": ("amiFamily", "amiSelectorTerms", "kubelet", "blockDeviceMappings", "instanceStorePolicy"),
    "MachineSet": ("replicas",),
    "MachineDeployment": ("replicas",),
    "MachinePool": ("replicas",),
}
"""Kinds of whose spec only these fields are kept."""


def redact(value: Object) -> Object:
    """Changes an object in place, and returns it."""
    kind, spec = value["kind"], value.get("spec") or {}
    _metadata(value)
    if kind in _SPEC_FIELDS:
        value["spec"] = {name: spec[name] for name in _SPEC_FIELDS[kind] if name in spec}
    if kind == "Pod":
        _pod_spec(spec)
        _pod_status(value.get("status") or {})
    elif kind == "StorageClass":
        value.pop("parameters", None)
        value.pop("mountOptions", None)
    elif kind == "PersistentVolume":
        spec.pop("mountOptions", None)
        _volume(spec)
    elif kind in {"DeviceClass", "ResourceClaim", "ResourceClaimTemplate"}:
        _devices(spec, value.get("status") or {})
    elif kind == "Rollout":
        # Analysis steps carry arguments in plain text.
        spec.pop("strategy", None)
    _templates(spec)
    for trigger in _each(spec.get("triggers")):
        trigger["metadata"] = _trigger_metadata(trigger.get("metadata") or {})
    return value


def _each(values: Any) -> list[Object]:
    """The mappings of a list. The schema of a custom resource may allow anything."""
    return [each for each in values if isinstance(each, dict)] if isinstance(values, list) else []


def _metadata(value: Object) -> None:
    meta = value.get("metadata")
    if not isinstance(meta, dict):
        return
    meta.pop("managedFields", None)
    annotations = meta.pop("annotations", None) or {}
    kept = {key: text for key, text in annotations.items() if is_in_snapshots(key)}
    if kept:
        meta["annotations"] = kept


def _templates(spec: Object) -> None:
    """The templates of pods, Jobs and claims, at any depth."""
    for template in _each([spec.get("template"), spec.get("jobTemplate"), *_each(spec.get("volumeClaimTemplates"))]):
        _metadata(template)
        for inner in _each([template.get("spec")]):
            _pod_spec(inner)
            _templates(inner)
    for job in _each([spec.get("jobTargetRef")]):
        _templates(job)


def _devices(spec: Object, status: Object) -> None:
    """The parameters of drivers, and what they report about allocated devices."""
    _metadata(spec)
    allocation = status.get("allocation") or {}
    for part in _each([spec, spec.get("devices"), (spec.get("spec") or {}).get("devices"), allocation.get("devices")]):
        part.pop("config", None)
    for device in _each(status.get("devices")):
        device.pop("data", None)
        device.pop("networkData", None)


def _pod_spec(spec: Object) -> None:
    spec.pop("ephemeralContainers", None)
    for container in (*_each(spec.get("containers")), *_each(spec.get("initContainers"))):
        _container(container)
    for volume in _each(spec.get("volumes")):
        _volume(volume)


def _container(container: Object) -> None:
    arguments = autoscaler_arguments(container) if is_autoscaler_image(str(container.get("image"))) else []
    for name in ("envFrom", "command", "args"):
        container.pop(name, None)
    if "env" in container:
        container["env"] = [{"name": each.get("name")} for each in _each(container["env"])]
    if arguments:
        container["args"] = arguments
    hooks = container.get("lifecycle") or {}
    for handler in _each([*map(container.get, _HANDLERS), *hooks.values()]):
        if "exec" in handler:
            handler["exec"] = {"command": ["true"]}
        for request in _each([handler.get("httpGet")]):
            request.pop("httpHeaders", None)
            request["path"] = "/"


def _volume(volume: Object) -> None:
    for source, field in (("csi", "volumeAttributes"), ("flexVolume", "options"), ("gitRepo", "repository")):
        for each in _each([volume.get(source)]):
            each.pop(field, None)


def _pod_status(status: Object) -> None:
    """A termination message is the end of a container's log, or whatever else it wrote."""
    status.pop("ephemeralContainerStatuses", None)
    for container in (*_each(status.get("containerStatuses")), *_each(status.get("initContainerStatuses"))):
        for states in _each([container.get("state"), container.get("lastState")]):
            for state in _each(list(states.values())):
                state.pop("message", None)


def _trigger_metadata(metadata: dict[str, str]) -> dict[str, str]:
    """KEDA allows credentials inline. A URL keeps its scheme, which selects RabbitMQ's protocol."""
    return {
        key: "redacted" if _SECRET_KEY.search(key) else _URL.sub(r"\1\2", str(text)) for key, text in metadata.items()
    }
