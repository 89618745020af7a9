"""Apply the difference between two versions of a manifest to the cluster's object.

This is the three-way merge of `plan --base`. Where the cluster has drifted from the base, the drift stays,
apart from the sizes that `newer_base` has made a part of the change.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from copy import deepcopy
from itertools import chain
from typing import Any, Final

from stowplan_autoscaling.cosim.edits.edit import Identity
from stowplan_autoscaling.cosim.loading.owners import put, template_in
from stowplan_autoscaling.cosim.loading.schema.kinds import Role, kind_of
from stowplan_autoscaling.inputs.config_maps import NAMES
from stowplan_autoscaling.inputs.leaves import by_name
from stowplan_autoscaling.inputs.list_items import earlier_places
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.fitting.snapshot import Object, dig
from stowplan_autoscaling.questions.patches.merge_keys import MERGE_KEYS, is_custom, merge_keys

from .manifest_files import Files
from .mistakes import is_patch
from .renames import scales

_WHOLE: Final = frozenset({"Job", "Pod", "Node"})
"""The API server adds fields to these kinds that no manifest may have."""
_SHARED_MAPS: Final = frozenset({"labels", "annotations", WITHHELD})
"""In these maps, the other entries stay when a manifest drops all of its own."""


def rebased(files: Files, base: Iterable[Object], cluster: Iterable[Object], warnings: list[str]) -> Files:
    """Apply each object's change to the cluster's copy of it. All inputs but the base are redacted."""
    from stowplan_operator.sources.snapshot.redaction import redact

    live = {Identity.of(each): each for each in cluster}
    before = {Identity.of(each): each for each in base}
    scalers = [each for each in chain(live.values(), *files.values()) if each["kind"] in SCALER_GROUPS]
    whole: list[str] = []

    def applied(new: Object) -> Object:
        identity = Identity.of(new)
        # Kustomize may give a namespace to an object of a kind that has none.
        bare = live.get(identity._replace(namespace="default"))
        there = live.get(identity) or (None if dig(bare, "metadata", "namespace") else bare)
        old = before.get(identity)
        if old is None or there is None or identity.kind in _WHOLE or not is_read(new):
            return new
        if not old["apiVersion"] == new["apiVersion"] == there["apiVersion"]:
            whole.append(f"{identity.kind} {identity.name}")
            return new
        drops_replicas = dig(old, "spec", "replicas") is not None and dig(new, "spec", "replicas") is None
        if drops_replicas and template_in(new) and not any(scales(each, new) for each in scalers):
            # Applying removes the field, and the API server fills in its default.
            new = put(new, ("spec", "replicas"), 1)
        return _manifest(there, redact(deepcopy(old)), new)

    result = {source: [applied(each) for each in objects] for source, objects in files.items()}
    if whole:
        warnings.append(f"{some_of(whole)}: applied whole, drift included, as the cluster has another apiVersion")
    return result


def is_read(value: Object) -> bool:
    """Return whether more than the name of such an object is stored."""
    row = kind_of(value["kind"], str(value.get("apiVersion") or ""))
    return (
        row is not None and row.role is not Role.PROFILE and (not row.name or dig(value, "metadata", "name") in NAMES)
    )


def _manifest(live: Object, old: Object, new: Object) -> Object:
    """Returns what one would apply to make the change from `old` to `new`, and nothing else."""
    start = {name: part for name, part in live.items() if name != "status"}
    own = ("name", "namespace", "labels", "annotations")
    start["metadata"] = {name: live["metadata"][name] for name in own if live["metadata"].get(name)}
    if isinstance(spec := live.get("spec"), dict):
        # A manifest without replicas keeps those that the workload has when the run begins.
        start["spec"] = {name: part for name, part in spec.items() if name != "replicas" or "selector" not in spec}
    # Kustomize can be told to merge the patch of a custom workload as it does that of a Deployment.
    is_custom_patch = is_custom(new) and template_in(new) and is_patch(new)
    result: Object = three_way_merged(start, old, new, MERGE_KEYS if is_custom_patch else merge_keys(new))
    for part in ("labels", "annotations"):
        before, after = (each if isinstance(each := dig(one, "metadata", part), dict) else {} for one in (old, new))
        # Applying keeps the labels and annotations that a manifest does not name, so a removal has to be explicit.
        if removed := dict.fromkeys(name for name in before if name not in after):
            result["metadata"] = {**result["metadata"], part: {**(dig(result, "metadata", part) or {}), **removed}}
    return result


def three_way_merged(live: Any, old: Any, new: Any, keys: Mapping[str, str] = MERGE_KEYS) -> Any:
    """Apply the difference between `old` and `new` to `live`. A list is replaced unless `keys` has its merge key."""
    old = {} if old is None else old
    if not all(isinstance(each, dict) for each in (live, old, new)):
        return _substituted(live, old, new)
    # The fields beside a type belong to it, as rollingUpdate does to the strategy RollingUpdate.
    if new.get("type") not in (old.get("type"), live.get("type"), None):
        return new
    result = dict(live)
    for name in old | new:
        if name not in new and name in _SHARED_MAPS and name in live:
            result[name] = three_way_merged(live[name], old[name], {})
        elif name not in new:
            result.pop(name, None)
        elif name not in old or old[name] != new[name]:
            if name in keys and isinstance(new[name], list):
                result[name] = _merged_list(live.get(name), old.get(name) or [], new[name], keys[name], keys)
            else:
                result[name] = three_way_merged(live.get(name), old.get(name), new[name], keys)
    return result


def _substituted(live: Any, old: Any, new: Any) -> Any:
    """Return `new` with the cluster's value for each unchanged variable, such as Flux's ${NAME}."""
    if isinstance(new, str) and "${" in new and new == old and live is not None:
        return live
    if all(isinstance(value, dict) for value in (live, old, new)):
        return {name: _substituted(live.get(name), old.get(name), part) for name, part in new.items()}
    if not all(isinstance(value, list) for value in (live, old, new)):
        return new
    items, in_live = list(new), earlier_places(live, old, pairs_rest=len(live) == len(old))
    for index, place in earlier_places(old, new, pairs_rest=True).items():
        if place in in_live:
            items[index] = _substituted(live[in_live[place]], old[place], new[index])
    return items


def _merged_list(live: Any, old: Any, new: list[Any], key: str, keys: Mapping[str, str]) -> Any:
    """Merge a list by its key. The manifest's items get its order, and those that only the cluster has stay."""
    present, before, after = (by_name(items, key) for items in (live, old, new))
    if present is None or before is None or after is None:
        return _substituted(live, old, new)
    items = {name: item for name, item in present.items() if name in after or name not in before}
    for name, item in after.items():
        if item != before.get(name):
            items[name] = three_way_merged(present.get(name), before.get(name), item, keys)
    # kubectl puts a new item ahead of those that only the cluster has, but behind them if it replaces a removed one.
    places = {name: place for place, name in enumerate(items) if place < len(present)}
    foreign = [name for name in items if name not in after]
    names = []
    for name in [name for name in after if name in items]:
        while foreign and places[foreign[0]] < places.get(name, -1):
            names.append(foreign.pop(0))
        names.append(name)
    return [items[name] for name in (*names, *foreign)]
