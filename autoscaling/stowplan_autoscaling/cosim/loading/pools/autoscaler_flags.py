"""The Cluster Autoscaler's settings, from the arguments of its Deployment. The Simulation's own come first."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from pydantic import ValidationError
from pydantic.alias_generators import to_camel

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import entries, pod_spec_in
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.spec.errors import field_error, near
from stowplan_autoscaling.inputs.spec.supply import ClusterAutoscalerSpec
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_autoscaling.supply.cluster_autoscaler.earlier_defaults import earlier_defaults, later_flags
from stowplan_autoscaling.supply.cluster_autoscaler.options import FLAGS, AutoscalingOptions, FlagError, default_flags

_IMAGE: Final = re.compile(r"(^|/)cluster-autoscaler(?!-operator)(-\w+)?([:@]|$)")
_QUOTES: Final = "'\""
_RENAMED: Final = {"ignore-taint": "startup-taint", "max-empty-bulk-delete": "max-scale-down-parallelism"}
_REPEATABLE: Final = re.compile(r"nodes|gpu-total|.*-(label|taint|prefix)")
_NOT_MODELLED: Final = frozenset(
    "gpu-total drain-priority-config enable-proactive-scaleup enable-provisioning-requests "
    "capacity-buffer-pod-injection-enabled capacity-quotas-enabled bypassed-scheduler-names".split()
)
"""Flags that change decisions and have no counterpart here."""

_FIELDS: Final = {
    "max-graceful-termination-sec" if name == "max_graceful_termination" else name.replace("_", "-"): name
    for name in ClusterAutoscalerSpec.model_fields
    if name not in {"termination_handler", "flags"}
}
"""The flags that are fields of spec.supply.clusterAutoscaler."""


def is_autoscaler_image(image: str) -> bool:
    """Whether a container image is the Cluster Autoscaler's, from any registry."""
    return bool(_IMAGE.search(image))


def is_autoscaler(container: Mapping[str, Any]) -> bool:
    """Return whether a container runs the Cluster Autoscaler. OpenShift's images have no telling names."""
    return container.get("name") == "cluster-autoscaler" or is_autoscaler_image(str(container.get("image")))


def words_of(arguments: Any) -> list[str]:
    """Return the words of a command line. Splitting also finds the flags of `sh -c "./cluster-autoscaler ..."`."""
    if not isinstance(arguments, list | tuple):
        return []
    return [word.strip(_QUOTES) for argument in arguments for word in str(argument).split()]


def is_read_flag(name: str) -> bool:
    """Return whether a flag is known to change decisions, so that snapshots keep it."""
    return name in FLAGS or name in _RENAMED or name in _NOT_MODELLED or name == "nodes"


def autoscaler_arguments(container: Mapping[str, Any]) -> list[str]:
    """The flags of a container that change decisions, each as --name=value."""
    words = words_of(container.get("command")) + words_of(container.get("args"))
    found = []
    for word, following in zip(words, [*words[1:], "-"], strict=False):
        name, equals, text = word.lstrip("-").partition("=")
        name = _RENAMED.get(name, name)
        if word.startswith("-") and is_read_flag(name):
            if not equals:
                text = "true" if FLAGS.get(name, name != "nodes") else following
            found.append(f"--{name}={text.strip(_QUOTES)}")
    return found


def running_flags(objects: Sequence[Manifest]) -> dict[str, str] | None:
    """Return the flags of the Cluster Autoscaler among the objects, or None if none runs.

    Repeated flags are joined by commas. Where its image has another default than today's, that counts as a flag.
    """
    container = _running_container(objects)
    return None if container is None else earlier_defaults(str(container.get("image"))) | autoscaler_flags(container)


def running_defaults(objects: Sequence[Manifest]) -> dict[str, str]:
    """Return the flags whose default in the image of the running Cluster Autoscaler is not today's."""
    return earlier_defaults(str((_running_container(objects) or {}).get("image")))


def check_flags_exist(flags: Mapping[str, str], objects: Sequence[Manifest]) -> None:
    """Raise FieldError for a flag that the running Cluster Autoscaler is too old to have."""
    for flag, release in later_flags(str((_running_container(objects) or {}).get("image"))).items():
        if flag in flags:
            message = f"needs Cluster Autoscaler {release} or newer: the one that runs would not start with it"
            raise FieldError(f"--{flag}", message)


def premature_flags(container: Mapping[str, Any]) -> dict[str, str]:
    """Return the flags of a Cluster Autoscaler's container that its image lacks, each with its first release."""
    words = words_of(container.get("command")) + words_of(container.get("args"))
    names = {word.lstrip("-").partition("=")[0] for word in words if word.startswith("-")}
    return {flag: release for flag, release in later_flags(str(container.get("image"))).items() if flag in names}


def _running_container(objects: Sequence[Manifest]) -> Mapping[str, Any] | None:
    for each in objects:
        spec = each.value.get("spec") or {}
        if each.kind != "Deployment" or spec.get("replicas") == 0:
            continue
        for container in entries(pod_spec_in(each.value), "containers"):
            if is_autoscaler(container):
                return container
    return None


def autoscaler_flags(container: Mapping[str, Any]) -> dict[str, str]:
    """Return the flags of a container that change decisions, with repeated ones joined by commas."""
    flags: dict[str, str] = {}
    for argument in autoscaler_arguments(container):
        name, _, text = argument[2:].partition("=")
        flags[name] = f"{flags[name]},{text}" if name in flags and is_repeatable(name) else text
    return flags


def is_autoscaler_flag_in_force(spec: ClusterAutoscalerSpec, flag: str, text: str | None) -> bool:
    """Return whether a run with these settings follows a flag. A `text` of None stands for its absence."""
    wanted, warnings = with_flags(ClusterAutoscalerSpec(), {} if text is None else {flag: text})
    if warnings or not is_read_flag(flag):
        return False
    if flag in _FIELDS:
        return bool(getattr(spec, _FIELDS[flag]) == getattr(wanted, _FIELDS[flag]))
    return spec.flags.get(flag) == wanted.flags.get(flag)


def with_flags(own: ClusterAutoscalerSpec, flags: Mapping[str, str]) -> tuple[ClusterAutoscalerSpec, list[str]]:
    """`own` with the flags that it does not set itself, and warnings. Raises FieldError for its own `flags`."""
    _check(own.flags)
    changes: dict[str, Any] = {}
    further: dict[str, str] = {}
    ignored: list[str] = []
    for name, text in flags.items():
        if name == "nodes" or (name in _NOT_MODELLED and text == "false"):
            continue
        try:
            options = AutoscalingOptions.from_flags({**further, name: text})
            if name in _FIELDS:
                changes |= _field(name, text, options)
            else:
                further[name] = text
        except (FlagError, ValidationError):
            ignored.append(f"--{name}={text}")
    changes = {name: value for name, value in changes.items() if name not in own.model_fields_set}
    found = own.model_copy(update={**changes, "flags": {**further, **own.flags}})
    return found, list(_ignored(ignored))


def is_repeatable(flag: str) -> bool:
    """Return whether the values of a repeated flag add up. Of any other flag, the last value counts."""
    return flag != "node-delete-delay-after-taint" and bool(_REPEATABLE.fullmatch(flag))


def check_new_flags(flags: Mapping[str, str], present: Mapping[str, str]) -> None:
    """Raise FieldError unless a run can use these flags beside the `present` ones."""
    exclusive = {name: text for name, text in {**present, **flags}.items() if name.startswith("balancing-")}
    for name, text in flags.items():
        try:
            options = AutoscalingOptions.from_flags({**exclusive, name: text})
            if name in _FIELDS:
                _field(name, text, options)
        except FlagError as error:
            example = default_flags().get(name)
            message = f"{shown(text)} is not a value such as {example}" if example else str(error)
            raise FieldError(f"--{name}", message) from None
        except ValidationError as error:
            raise FieldError(f"--{name}", field_error(error, ClusterAutoscalerSpec).message) from None


def _field(flag: str, text: str, options: AutoscalingOptions) -> dict[str, Any]:
    """The field's value, checked as if the user had written it. Raises ValidationError."""
    name = _FIELDS[flag]
    given: Any = getattr(options, flag.replace("-", "_"))
    if name == "max_graceful_termination":
        given = f"{given}s"
    elif isinstance(given, float):
        given = text
    elif isinstance(ClusterAutoscalerSpec.model_fields[name].default, str):
        given = format_duration(given)
    return {name: getattr(ClusterAutoscalerSpec.model_validate({to_camel(name): given}), name)}


def _check(flags: Mapping[str, str]) -> None:
    for name, text in flags.items():
        field = f"spec.supply.clusterAutoscaler.flags.{name}"
        if name in _FIELDS:
            raise FieldError(field, f"has a field of its own: set {to_camel(_FIELDS[name])}")
        if name not in FLAGS:
            raise FieldError(field, f"no such flag is simulated{near(name.lstrip('-'), sorted(FLAGS))}")
        try:
            AutoscalingOptions.from_flags({name: text})
        except FlagError as error:
            raise FieldError(field, f"{shown(text)}: {str(error).rpartition(': ')[2]}") from None


def _ignored(flags: Sequence[str]) -> Iterator[str]:
    if flags:
        yield f"Cluster Autoscaler: {', '.join(flags)} cannot be simulated, so the default is used"
