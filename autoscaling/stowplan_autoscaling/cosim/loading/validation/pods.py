"""What an API server would refuse of a pod's specification as it stands in YAML: names and probes of its containers.

Follows pkg/apis/core/validation of Kubernetes v1.37.2 (validateContainers, validateProbe, ValidateVolumes).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_scheduler.names import is_dns_label

_CONTAINERS: Final = ("containers", "initContainers", "ephemeralContainers")
_PROBES: Final = ("startupProbe", "readinessProbe", "livenessProbe")
_ONCE: Final = ("startupProbe", "livenessProbe")
"""One success is enough for these, whatever is wished."""

_HANDLERS: Final = ("exec", "httpGet", "tcpSocket", "grpc")
_TIMES: Final = ("initialDelaySeconds", "periodSeconds", "timeoutSeconds", "successThreshold", "failureThreshold")


def check_pod(spec: Mapping[str, Any], field: str) -> None:
    """`field`: the path of the specification. Raises FieldError."""
    names: set[str] = set()
    for path, container in _entries(spec, field, *_CONTAINERS):
        _check_name(container, path, names)
        for probe in _PROBES:
            _check_probe(container.get(probe), f"{path}.{probe}", is_once=probe in _ONCE)
    volumes: set[str] = set()
    for path, volume in _entries(spec, field, "volumes"):
        _check_name(volume, path, volumes)


def _entries(spec: Mapping[str, Any], field: str, *lists: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """The entries of some lists with their paths; what has another form is reported by another check."""
    for name in lists:
        entries = spec.get(name)
        for index, entry in enumerate(entries if isinstance(entries, list) else ()):
            if isinstance(entry, dict):
                yield f"{field}.{name}[{index}]", entry


def _check_name(entry: Mapping[str, Any], field: str, names: set[str]) -> None:
    """`names`: those that others have; this one is added."""
    name = entry.get("name")
    if name is None or name == "":
        raise FieldError(f"{field}.name", "must be set")
    if not isinstance(name, str):
        raise FieldError(f"{field}.name", f"must be a string, got {shown(name)}")
    if not is_dns_label(name):
        message = "must be lower case letters, digits and '-', 63 at most, with a letter or digit at both ends"
        raise FieldError(f"{field}.name", f"{shown(name)}: {message}")
    if name in names:
        raise FieldError(f"{field}.name", f"{shown(name)}: occurs twice")
    names.add(name)


def _check_probe(probe: Any, field: str, *, is_once: bool) -> None:
    if probe is None:
        return
    if not isinstance(probe, dict):
        raise FieldError(field, f"must be a mapping, got {shown(probe)}")
    handlers = [name for name in _HANDLERS if probe.get(name) is not None]
    if len(handlers) != 1:
        found = f"has {' and '.join(handlers)}" if handlers else "has none"
        raise FieldError(field, f"{found}: must have one of {', '.join(_HANDLERS)}")
    for name in _TIMES:
        amount = probe.get(name, 0)
        if type(amount) is not int:
            raise FieldError(f"{field}.{name}", f"must be an integer, got {shown(amount)}")
        if amount < 0:
            raise FieldError(f"{field}.{name}", f"{amount}: must be at least 0")
    if is_once and probe.get("successThreshold", 1) not in {0, 1}:
        raise FieldError(f"{field}.successThreshold", f"{probe['successThreshold']}: must be 1")
