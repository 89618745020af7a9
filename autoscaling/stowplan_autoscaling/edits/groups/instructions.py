"""Say how to make the edits of node groups and of the autoscaler's flags in the real cluster."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

import msgspec

from stowplan_autoscaling.ecosystem.clouds.azure import AKS
from stowplan_autoscaling.ecosystem.clouds.gcp import GKE
from stowplan_autoscaling.edits.edit import Object, ObjectEdit
from stowplan_autoscaling.edits.patches import Patch
from stowplan_autoscaling.kernel import MINUTE, SECOND
from stowplan_autoscaling.loading.pools.autoscaler_flags import is_repeatable
from stowplan_autoscaling.loading.pools.group_objects import AUTOSCALER, AutoscalerOrigin
from stowplan_autoscaling.supply.cluster_autoscaler.options import AutoscalingOptions

from .providers import group_steps
from .settings import changed_values, without_repeated_zones
from .steps import CLUSTER, RESOURCE_GROUP, Note, Step, command

APPENDS: Final = "The last value of a flag counts, so this appends. If a shell starts the autoscaler, edit its script."

_AKS_DURATIONS: Final = {
    **dict.fromkeys(("scan-interval", "new-pod-scale-up-delay", "scale-down-delay-after-delete"), ("s", SECOND)),
    **dict.fromkeys(
        "max-node-provision-time scale-down-delay-after-add scale-down-unneeded-time scale-down-unready-time".split(),
        ("m", MINUTE),
    ),
}
"""AKS takes each of these as a whole number of one unit."""
_AKS_OTHERS: Final = frozenset(
    "balance-similar-node-groups daemonset-eviction-for-empty-nodes daemonset-eviction-for-occupied-nodes "
    "ignore-daemonsets-utilization max-graceful-termination-sec max-total-unready-percentage ok-total-unready-count "
    "scale-down-utilization-threshold skip-nodes-with-local-storage skip-nodes-with-system-pods".split()
)
_AKS_EXPANDERS: Final = ("least-waste", "most-pods", "priority", "random")


@dataclass(slots=True)
class Instructions:
    """The steps for the provider, and each patch with the object that it is for."""

    steps: list[Step] = field(default_factory=list)
    patches: list[tuple[Object, Patch]] = field(default_factory=list)

    @property
    def limits(self) -> list[str]:
        """Return what the provider does not offer, and what is left to do by hand."""
        return list(dict.fromkeys(step.text for step in self.steps if isinstance(step, Note) and step.is_limit))


def instructions_for(edits: Sequence[ObjectEdit]) -> Instructions:
    """Return the instructions for edits that `group_edits_of` has accepted."""
    result = Instructions()
    # Removals come last, since their pods may need the room that the other edits make.
    for edit in sorted(without_repeated_zones(edits), key=lambda edit: changed_values(edit).get("max") == 0):
        if edit.target.kind != AUTOSCALER:
            result.steps += group_steps(edit)
            continue
        origin, flags = msgspec.convert(edit.latest["origin"], AutoscalerOrigin), changed_values(edit)
        if not origin.deployment:
            result.steps += _managed_steps(origin.service, flags)
            continue
        for flag in list(filter(is_repeatable, flags)):
            result.steps.append(
                Note(f"In the autoscaler's Deployment, give --{flag} once for each of: {flags.pop(flag) or 'none'}.")
            )
        if flags:
            result.patches.append(_patch(origin, flags))
    return result


def _patch(origin: AutoscalerOrigin, flags: Mapping[str, str]) -> tuple[Object, Patch]:
    """Return a patch that appends the flags, since a snapshot holds neither the other arguments nor their order."""
    container = f"/spec/template/spec/containers/{origin.index}"
    operations = [{"op": "test", "path": f"{container}/name", "value": origin.container}]
    for flag, text in flags.items():
        operations.append({"op": "add", "path": f"{container}/{origin.field}/-", "value": f"--{flag}={text}"})
    metadata = {"name": origin.deployment, "namespace": origin.namespace}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata}, Patch("json", operations)


def _managed_steps(service: str, flags: Mapping[str, str]) -> Iterator[Step]:
    profile = []
    for flag, text in flags.items():
        if service == GKE.name:
            yield Note(
                f"GKE does not offer --{flag}, only the profiles balanced and optimize-utilization.", is_limit=True
            )
        elif service != AKS.name:
            yield Note(f"Set --{flag}={text} where your provider or operator configures the Cluster Autoscaler.")
        elif setting := _aks_setting(flag, text):
            profile.append(setting)
        else:
            yield Note(f"AKS does not offer --{flag}={text}.", is_limit=True)
    if profile:
        cluster = ("--resource-group", RESOURCE_GROUP, "--name", CLUSTER)
        yield command("az aks update", *cluster, "--cluster-autoscaler-profile", ",".join(profile))


def _aks_setting(flag: str, text: str) -> str:
    """Return a flag as an entry of AKS's autoscaler profile, or "" if that cannot express it."""
    if flag in _AKS_DURATIONS:
        suffix, unit = _AKS_DURATIONS[flag]
        count, rest = divmod(getattr(AutoscalingOptions.from_flags({flag: text}), flag.replace("-", "_")), unit)
        return "" if rest else f"{flag}={count}{suffix}"
    if flag == "max-scale-down-parallelism":
        return f"max-empty-bulk-delete={text}"
    is_offered = flag in _AKS_OTHERS or (flag == "expander" and text in _AKS_EXPANDERS)
    return f"{flag}={text}" if is_offered else ""
