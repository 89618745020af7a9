"""This module reads Karpenter's settings from its Deployment's environment and arguments. The Simulation's own win.

The names and defaults follow pkg/operator/options/options.go of Karpenter core and of its AWS provider.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from pydantic import ValidationError
from pydantic.alias_generators import to_camel

from stowplan_autoscaling.base.text.terms import field_advice
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_autoscaling.inputs.spec.gaps import Notices, new_gap
from stowplan_autoscaling.inputs.spec.supply import KarpenterSpec

_IMAGE: Final = re.compile(r"(^|/)karpenter(/controller|-provider-\w+(/\w+)?|-\w*controller)?([:@]|$)")
GATES: Final = "feature-gates"
_FIELDS: Final = ("batch-idle-duration", "batch-max-duration", "preference-policy", "min-values-policy")
_NOT_MODELLED: Final = {"reserved-enis": "0", "vm-memory-overhead-percent": "0.075", "ignore-dra-requests": "true"}
"""These flags, given with their defaults, change decisions and are not simulated."""
_SPOT_TO_SPOT: Final = "SpotToSpotConsolidation"
_QUEUE: Final = "interruption-queue"
_FLAGS: Final = (GATES, *_FIELDS, *_NOT_MODELLED)


def is_karpenter(container: Mapping[str, Any]) -> bool:
    """Return whether a container is Karpenter. A mirror may rename the image, but the chart sets KARPENTER_SERVICE."""
    names = (each.get("name") for each in entries(container, "env"))
    return bool(_IMAGE.search(str(container.get("image")))) or "KARPENTER_SERVICE" in names


def karpenter_arguments(container: Mapping[str, Any]) -> list[str]:
    """Return the settings of a Karpenter container that change decisions, each as --name=value."""
    if not is_karpenter(container):
        return []
    found = {flag_of_variable(str(each.get("name"))): each.get("value") for each in entries(container, "env")}
    words = [str(each) for part in map(container.get, ("command", "args")) if isinstance(part, list) for each in part]
    for word, following in zip(words, [*words[1:], ""], strict=False):
        if word.startswith("-"):
            name, equals, text = word.lstrip("-").partition("=")
            found[name] = text if equals else following
    arguments = [f"--{name}={found[name]}" for name in _FLAGS if found.get(name)]
    if any(_QUEUE in word for word in words) and found.get(_QUEUE):
        arguments.append(f"--{_QUEUE}=redacted")
    return arguments


def flag_of_variable(name: str) -> str:
    """Return the name of the flag for which an environment variable stands."""
    return name.lower().replace("_", "-")


def karpenter_flags(container: Mapping[str, Any]) -> dict[str, str]:
    """Return the settings of a Karpenter container whose values a snapshot keeps."""
    pairs = (argument[2:].partition("=") for argument in karpenter_arguments(container))
    return {name: text for name, _, text in pairs if name != _QUEUE}


def gates_in(gates: str) -> dict[str, bool]:
    """Return whether each gate in a value of --feature-gates is on."""
    pairs = (each.partition("=") for each in gates.split(",") if each)
    return {name.strip(): text.strip().lower() in {"true", "t", "1"} for name, _, text in pairs}


def is_karpenter_flag_in_force(spec: KarpenterSpec, flag: str, text: str | None) -> bool:
    """Return whether a run with these settings follows a flag or a gate. A `text` of None stands for its absence."""
    if flag == _SPOT_TO_SPOT:
        return spec.spot_to_spot_consolidation == (text == "true")
    if flag not in _FIELDS:
        return flag in _NOT_MODELLED and text in (None, _NOT_MODELLED[flag])
    name = flag.replace("-", "_")
    try:
        wanted = KarpenterSpec.model_validate({} if text is None else {to_camel(name): text})
    except ValidationError:
        return False
    return bool(getattr(spec, name) == getattr(wanted, name))


def lacks_interruption_queue(karpenter: Manifest) -> bool:
    """Return whether Karpenter's Deployment shows its settings, and the AWS interruption queue is not among them."""
    container = next(filter(is_karpenter, entries(karpenter.pod_spec, "containers")))
    names = {each.get("name") for each in entries(container, "env")}
    has_more = container.get("envFrom") or any(path.endswith("envFrom") for path in at(karpenter.value, WITHHELD))
    # CLUSTER_NAME is required, so without it the settings come from elsewhere or were anonymized.
    if has_more or "CLUSTER_NAME" not in names:
        return False
    return "INTERRUPTION_QUEUE" not in names and f"--{_QUEUE}=redacted" not in karpenter_arguments(container)


def _running_containers(objects: Sequence[Manifest]) -> list[dict[str, Any]]:
    running = (each for each in objects if each.kind == "Deployment" and at(each.value, "spec").get("replicas") != 0)
    containers = (each for one in running for each in entries(one.pod_spec, "containers"))
    return list(filter(is_karpenter, containers))


def karpenter_image(objects: Sequence[Manifest]) -> str:
    """Return the image of the Karpenter that runs among the objects, or an empty text."""
    return next((str(container.get("image")) for container in _running_containers(objects)), "")


class KarpenterFlags:
    """These are the flags of the Karpenter among the objects. A managed one, as in EKS Auto Mode, shows none."""

    def __init__(self, objects: Sequence[Manifest]) -> None:
        own = _running_containers(objects)
        arguments = next(filter(None, map(karpenter_arguments, own)), [])
        self._names_gates = any(entry.get("name") == "FEATURE_GATES" for each in own for entry in entries(each, "env"))
        self._flags = {name: text for name, _, text in (each[2:].partition("=") for each in arguments)}
        self._gates = gates_in(self._flags.get(GATES, ""))

    def allows(self, gate: str) -> bool:
        """Return whether a feature is on. If the gates are not known, a feature that is used counts as on."""
        return self._gates.get(gate, not self._gates or gate == "ReservedCapacity")

    def applied_to(self, own: KarpenterSpec, notices: Notices) -> KarpenterSpec:
        """Return the settings with the flags that they do not set themselves."""
        changes: dict[str, Any] = {"spot_to_spot_consolidation": self._gates.get(_SPOT_TO_SPOT, False)}
        ignored = [name for name, usual in _NOT_MODELLED.items() if self._flags.get(name, usual) != usual]
        for flag in filter(self._flags.get, _FIELDS):
            name = flag.replace("-", "_")
            try:
                changes[name] = getattr(KarpenterSpec.model_validate({to_camel(name): self._flags[flag]}), name)
            except ValidationError:
                ignored.append(flag)
        changes = {name: value for name, value in changes.items() if name not in own.model_fields_set}
        self._report(ignored, notices)
        return own.model_copy(update=changes)

    def _report(self, ignored: Sequence[str], notices: Notices) -> None:
        names = [f"--{name}={self._flags[name]}" for name in ignored]
        names += ["the feature gate NodeRepair"] * self._gates.get("NodeRepair", False)
        if self._names_gates and not self._gates:
            notices.warn(
                "Karpenter's FEATURE_GATES is not in the snapshot, so SpotToSpotConsolidation is taken to be "
                "off: take a new snapshot" + field_advice(", or set spec.supply.karpenter")
            )
        if names:
            reason = f"Karpenter runs with {', '.join(names)}, which cannot be simulated: the default is used"
            notices.gap(new_gap("karpenter-settings", reason))
