"""Tell the settings of node groups and of a managed autoscaler that the provider offers from those it refuses."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

import msgspec

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.pools.group_objects import AUTOSCALER, AutoscalerOrigin
from stowplan_autoscaling.inputs.ecosystem.clouds.azure import AKS
from stowplan_autoscaling.inputs.ecosystem.clouds.gcp import GKE
from stowplan_autoscaling.supply.cluster_autoscaler.options import AutoscalingOptions
from stowplan_autoscaling.supply.pools import SPOT

from .settings import changed_values, origin_of, removed_groups, without_repeated_zones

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


class Offer(NamedTuple):
    """The edits without the settings that the provider refuses, and the reason for each refusal."""

    edits: list[ObjectEdit]
    refusals: list[str]


def offer_for(edits: Sequence[ObjectEdit]) -> Offer:
    """Return what the provider makes of edits that `check_group_edits` has accepted."""
    edits = without_repeated_zones(edits)
    removed_systems = {origin.name for origin in removed_groups(edits) if origin.is_system}
    offered = []
    refusals: list[str] = []
    for edit in edits:
        is_of_flags = edit.target.kind == AUTOSCALER
        refused = dict(_refused_flags(edit) if is_of_flags else _refused_settings(edit, len(removed_systems)))
        old = edit.old["spec"] if edit.old else {}
        spec = {name: value for name, value in edit.latest["spec"].items() if name not in refused}
        spec |= {name: old[name] for name in refused if name in old}
        if spec != old:
            offered.append(edit._replace(new={**edit.latest, "spec": spec}))
        refusals += refused.values()
    return Offer(offered, list(dict.fromkeys(refusals)))


def _refused_settings(edit: ObjectEdit, removed_systems: int) -> Iterator[tuple[str, str]]:
    """Yield each refused setting of a node group, with the reason."""
    origin, changed = origin_of(edit), changed_values(edit)
    service, name = origin.service, origin.name
    if origin.is_one_zone:
        for setting in changed:
            yield setting, f"{service} does not offer settings for one zone of a node pool, only for nodepool/{name}"
    elif origin.is_system and changed.get("max") == 0:
        for setting in changed if removed_systems >= origin.system_groups else ():
            yield setting, f"{service} does not offer a cluster without a system node pool, such as {name}"
    elif origin.is_system:
        if changed.get("min") == 0:
            # The new maximum may be below the minimum that stays.
            for bound in ("min", "max"):
                yield bound, f"{service} does not offer a minimum of 0 for the system node pool {name}"
        if changed.get("capacityType") == SPOT:
            yield "capacityType", f"{service} does not offer spot nodes for the system node pool {name}"


def _refused_flags(edit: ObjectEdit) -> Iterator[tuple[str, str]]:
    origin = msgspec.convert(edit.latest["origin"], AutoscalerOrigin)
    for flag, text in changed_values(edit).items():
        if reason := _refusal_of_flag(origin, flag, text):
            yield flag, reason


def _refusal_of_flag(origin: AutoscalerOrigin, flag: str, text: str) -> str:
    """Return why the provider's own autoscaler cannot get a flag, or "" if it can or the cluster runs another."""
    if origin.deployment:
        return ""
    if origin.service == GKE.name:
        return f"GKE does not offer --{flag}, only the profiles balanced and optimize-utilization"
    if origin.service == AKS.name and not aks_setting(flag, text):
        return f"AKS does not offer --{flag}={text}"
    return ""


def aks_setting(flag: str, text: str) -> str:
    """Return a flag as an entry of AKS's autoscaler profile, or "" if that cannot express it."""
    if flag in _AKS_DURATIONS:
        suffix, unit = _AKS_DURATIONS[flag]
        count, rest = divmod(getattr(AutoscalingOptions.from_flags({flag: text}), flag.replace("-", "_")), unit)
        return "" if rest else f"{flag}={count}{suffix}"
    if flag == "max-scale-down-parallelism":
        return f"max-empty-bulk-delete={text}"
    is_offered = flag in _AKS_OTHERS or (flag == "expander" and text in _AKS_EXPANDERS)
    return f"{flag}={text}" if is_offered else ""
