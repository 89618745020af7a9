"""Find the names, labels and annotation keys that the API server refuses.

Follows ValidateObjectMeta, and the rules for each kind's name in pkg/apis of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final, TypeGuard

from stowplan_autoscaling.cosim.loading.owners import at, template_path
from stowplan_autoscaling.cosim.loading.schema.kinds import kind_of
from stowplan_autoscaling.inputs.decode import field_path
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_scheduler.names import is_dns_label, label_key_errors, label_value_errors, subdomain_errors

_BUILT_IN: Final = ("v1", "networking.k8s.io/v1")
"""The kinds of these versions are checked although no run reads them. Any other may be the file of another tool."""
_WITHOUT_DOTS: Final = ("Namespace", "Service", "StatefulSet")
_ANY_NAME: Final = ("Event", "IPAddress", "PodDisruptionBudget")
_LONGEST: Final = {"CronJob": 52, "Job": 63}
"""A Job's name becomes a label of its pods, and a CronJob adds 11 characters to the names of its Jobs."""
_ENDS: Final = "with a letter or digit at both ends"
_LABEL_RULE: Final = f"must be at most 63 lower-case letters, digits and '-', {_ENDS}"
_KEY_RULE: Final = f"must be at most 63 letters, digits, '-', '_' and '.', {_ENDS}"


def refused_names(manifest: Mapping[str, Any]) -> Iterator[FieldError]:
    """Yield an error for each name, label and annotation key of a manifest that the API server would refuse."""
    kind, version = manifest["kind"], str(manifest["apiVersion"])
    if version not in _BUILT_IN and kind_of(kind, version) is None:
        return
    name, namespace = (at(manifest, "metadata").get(field) for field in ("name", "namespace"))
    if _is_final(name) and (rule := _broken_rule(kind, name)):
        yield FieldError("metadata.name", f"{shown(name)}: {rule}")
    if _is_final(namespace) and not is_dns_label(namespace):
        yield FieldError("metadata.namespace", f"{shown(namespace)}: {_LABEL_RULE}")
    for path in dict.fromkeys([(), ("spec", "jobTemplate"), template_path(manifest)]):
        metadata, field = at(manifest, *path, "metadata"), ".".join((*path, "metadata"))
        yield from _refused_labels(at(metadata, "labels"), f"{field}.labels")
        for key in at(metadata, "annotations"):
            if _is_final(key) and label_key_errors(key.lower()):
                yield _refused_key(key, f"{field}.annotations")
    if kind == "Service":
        yield from _refused_labels(at(manifest, "spec", "selector"), "spec.selector")


def _is_final(text: object) -> TypeGuard[str]:
    """Return whether a text is set, and has no variable that Flux, Kustomize or a template still replaces."""
    return isinstance(text, str) and bool(text) and "$" not in text and "{{" not in text


def _broken_rule(kind: str, name: str) -> str:
    if kind in _ANY_NAME:
        return ""
    if kind in _WITHOUT_DOTS:
        return "" if is_dns_label(name) else _LABEL_RULE
    longest = _LONGEST.get(kind, 253)
    if subdomain_errors(name) or len(name) > longest:
        return f"must be at most {longest} lower-case letters, digits, '-' and '.', {_ENDS}"
    return ""


def _refused_labels(labels: Mapping[str, Any], field: str) -> Iterator[FieldError]:
    for key, value in labels.items():
        if _is_final(key) and label_key_errors(key):
            yield _refused_key(key, field)
        elif _is_final(value) and label_value_errors(value):
            yield FieldError(field_path(field, str(key)), f"{shown(value)}: {_KEY_RULE}")


def _refused_key(key: str, field: str) -> FieldError:
    return FieldError(field_path(field, key), f"the key {_KEY_RULE}, after an optional prefix such as example.com/")
