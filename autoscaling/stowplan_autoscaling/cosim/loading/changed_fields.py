"""Find the fields in which two versions of a simulated object differ, apart from what the API server fills in."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Any, Final

from stowplan_autoscaling.inputs.defaults import states_default
from stowplan_autoscaling.inputs.keys import CONVERTED
from stowplan_autoscaling.inputs.leaves import Leaf, Object, changed_leaves
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_scheduler.quantity import QuantityError, parse_quantity

from .class_defaults import without_defaults
from .manifests import Manifest
from .owners import RECORDED_POD, at, simulated_target_of
from .schema.kinds import FLAG_CHECKSUM
from .typed import OWN_READERS

SIMULATION: Final = "Simulation"
SCHEDULER: Final = "Scheduler"
"""The kinds of the records that are about settings. A scheduler's record has the name of its profile."""

LOAD: Final = "load"
"""The path of a record that multiplies a workload's load, and the key of --set that does so."""

_NOT_SET_BY_USERS: Final = re.compile(
    rf"(apiVersion|kind|{WITHHELD}|metadata\.(name|namespace)|spec\..*\.status|(.*\.)?metadata\.(creationTimestamp"
    r"|deletion\w+|generateName|generation|managedFields|ownerReferences|resourceVersion|selfLink|uid))(\..*)?"
)
_BUDGETS: Final = "spec.disruption.budgets"
_BUDGET_REASONS: Final = ("Drifted", "Empty", "Underutilized")
"""Since version 1.16, Karpenter's CRD gives these to a disruption budget that names no reasons."""
_EMPTY_SELECTS: Final = re.compile(r"(\.selector|labelSelector|namespaceSelector)$|\.nodeSelector\.")
"""In these fields, an empty value is not the same as an absent one."""


def workload_of(manifest: Manifest) -> str:
    """Return the workload that an object is, or scales, by the name that a run gives it, or "" for none."""
    if manifest.kind in {*OWN_READERS, "VerticalPodAutoscaler"}:
        return simulated_target_of(manifest)
    if manifest.kind == RECORDED_POD:
        return str(manifest.value["workload"])
    if manifest.kind in CONVERTED:
        return str(manifest.ref.simulated)
    return manifest.described if manifest.template else ""


def rolls_out(workload: Manifest) -> bool:
    """Return whether a new pod template replaces all pods of a workload."""
    spec, strategy = at(workload.value, "spec"), at(workload.value, "spec", "updateStrategy")
    return not (
        spec.get("paused") or strategy.get("type") == "OnDelete" or at(strategy, "rollingUpdate").get("partition")
    )


def is_running(workload: Manifest | None) -> bool:
    """Return whether a workload exists, and is neither suspended nor scaled to zero."""
    if workload is None:
        return False
    spec = at(workload.value, "spec")
    return spec.get("replicas") != 0 and not spec.get("suspend")


def changed_fields(old: Object | None, new: Object | None, *, ignores_order: bool = False) -> list[Leaf]:
    """Return the fields that users set, and that mean different things in two versions of a simulated object."""
    kind = str(at(new or old).get("kind"))
    # A node's capacity is in its status. Any other status is written by a controller.
    is_node = kind == "Node"
    # The bounds of an added or deleted autoscaler are worth showing, even if they are the defaults.
    keeps_defaults = kind in SCALER_GROUPS and (old is None or new is None)
    # Any edit of a ScaledJob counts, and nothing else reorders the lists of a custom resource.
    ignores_order = ignores_order and kind != "ScaledJob"
    has_same_budgets = _has_default_budget(old) and _has_default_budget(new)
    return [
        leaf
        for leaf in changed_leaves(without_defaults(old), without_defaults(new), ignores_order=ignores_order)
        if (is_node or leaf.keys[0] != "status") and _is_changed(leaf.path, leaf.old, leaf.new)
        if keeps_defaults or not states_default(kind, leaf)
        if not (has_same_budgets and leaf.path.startswith(_BUDGETS))
    ]


def _has_default_budget(value: Object | None) -> bool:
    """Return whether an object is a NodePool with no disruption budgets, or with the one that the server fills in."""
    if at(value).get("kind") != "NodePool":
        return False
    match at(value, "spec", "disruption").get("budgets"):
        case [{"nodes": "10%", **rest}]:
            return not any(_is_changed(f"{_BUDGETS}.{field}", given, None) for field, given in rest.items())
        case budgets:
            return budgets is None


def changed_checksums(old: Object | None, new: Object | None) -> list[Leaf]:
    """Return the withheld fields that differ between two stored versions of an object. Their values are checksums."""
    leaves = changed_leaves(at(without_defaults(old), WITHHELD), at(without_defaults(new), WITHHELD))
    return [
        leaf._replace(keys=tuple(leaf.path.split("."))) for leaf in leaves if not FLAG_CHECKSUM.fullmatch(leaf.path)
    ]


def _is_changed(path: str, old: Any, new: Any) -> bool:
    """Return whether two values of a field of a simulated kind mean different things. None stands for no value."""
    if _NOT_SET_BY_USERS.fullmatch(path):
        return False
    if not _EMPTY_SELECTS.search(path) and not path.endswith(".emptyDir"):
        old, new = (None if each in ("", [], {}) else each for each in (old, new))
    return old != new and not _is_same(path, old, new)


def _is_same(path: str, old: Any, new: Any) -> bool:
    if path == f"{_BUDGETS}.reasons" and all(isinstance(side, list | None) for side in (old, new)):
        return set(map(str, old or _BUDGET_REASONS)) == set(map(str, new or _BUDGET_REASONS))
    if old is None or new is None:
        return False
    is_quantity = "resources." in path or path.startswith(("spec.hard.", "spec.limits."))
    return bool(old == new) or (is_quantity and not is_lower(old, new) and not is_lower(new, old))


def is_lower(amount: Any, other: Any) -> bool:
    """Return whether an amount is lower than another. None means no limit; an invalid quantity counts as lower."""
    if amount is None or other is None:
        return amount is not None
    with suppress(QuantityError, TypeError):
        return parse_quantity(amount) < parse_quantity(other)
    return True
