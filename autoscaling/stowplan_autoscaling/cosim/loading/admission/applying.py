"""`kubectl apply` for the objects of a candidate: each replaces the object of its kind and name, or is added."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from copy import deepcopy
from dataclasses import replace
from typing import Any, Final

import msgspec

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries, put, with_template
from stowplan_autoscaling.cosim.loading.schema.kinds import withheld_changes
from stowplan_autoscaling.cosim.loading.typed import check_manifest
from stowplan_autoscaling.cosim.loading.workloads.heaps import HEAPS
from stowplan_autoscaling.cosim.loading.workloads.sidecar_sizes import SIDECAR_SIZES
from stowplan_autoscaling.inputs.annotations import is_in_snapshots
from stowplan_autoscaling.inputs.converters.converter import NEEDS
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.keys import APPS
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_scheduler.defaulting import default_pod_spec
from stowplan_scheduler.objects import PodSpec
from stowplan_scheduler.quantity import parse_quantity

_LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
RESTARTED_AT: Final = "kubectl.kubernetes.io/restartedAt"
CHANGED: Final = "stowplan.io/changed"
"""On a template that a candidate changes, so that it rolls out even if no controller here reads the changed field."""

_PROBES: Final = ("startupProbe", "readinessProbe", "livenessProbe")
CONTAINERS: Final = ("initContainers", "containers")


def applied(objects: Sequence[Manifest], changes: Sequence[Manifest], *, as_written: bool = False) -> list[Manifest]:
    """Return the objects after the changes have been applied. Raises InputError for what an API server would refuse.

    `as_written` keeps each change's own spec, also where a run goes on with the live pod template.
    """
    result = {each.described: each for each in objects}
    for change in changes:
        check_manifest(change)
        live = result.get(change.described)
        result[change.described] = change if live is None else _replaced(live, change, as_written=as_written)
    return list(result.values())


def _replaced(live: Manifest, change: Manifest, *, as_written: bool) -> Manifest:
    old, new = at(live.value, "spec"), at(change.value, "spec")
    if live.kind in APPS and _pruned(old.get("selector")) != _pruned(new.get("selector")):
        raise change.error("spec.selector", "differs from that of the existing object: the field is immutable")
    value = {**change.value, "metadata": _metadata(live, change)}
    if live.value.get("status") and (live.dumped or not value.get("status")):
        value["status"] = live.value["status"]
        for name in (HEAPS, NEEDS, SIDECAR_SIZES):
            if derived := at(change.value, "status").get(name):
                value = put(value, ("status", name), derived)
    if new.get("replicas") is None and old.get("replicas") is not None:
        value = put(value, ("spec", "replicas"), old["replicas"])
    if as_written:
        return replace(change, value=value, dumped=live.dumped)
    if live.dumped and live.kind in {"Job", "Pod"}:
        # Their pods cannot be changed, and the API server has added a selector or a node.
        value["spec"] = {**old, **{name: new[name] for name in ("parallelism", "suspend") if name in new}}
    result = replace(change, value=value, dumped=live.dumped)
    if not live.dumped or live.kind in {"Job", "Pod"} or not (live.template and change.template):
        return result
    if not keeps_template(live, change):
        return restarted(result)
    return with_template(result, _with_pre_stop(live.template, change.template))


def _with_pre_stop(live: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    """Return a pod template with the preStop hooks of another that has the same containers."""
    template = deepcopy(dict(live))
    for part in CONTAINERS:
        for own, other in zip(entries(template["spec"], part), entries(new["spec"], part), strict=True):
            if (hook := at(other, "lifecycle", "preStop")) or at(own, "lifecycle", "preStop"):
                own["lifecycle"] = at(own, "lifecycle") | {"preStop": hook or None}
    return template


def keeps_template(live: Manifest, change: Manifest) -> bool:
    """Return whether applying a manifest leaves a workload's pod template as it is. Both must have one."""
    return _is_same(live.template, change.template) and not _withheld_differs(live, change)


def rolled_out(before: Manifest, after: Manifest) -> Manifest:
    """Return a patched object, which replaces its recorded pods if its template has changed."""
    is_kept = after is before or not before.dumped or before.kind in {"Job", "Pod"}
    if is_kept or not (before.template and after.template) or before.template == after.template:
        return after
    check_manifest(after)
    return after if _is_same(before.template, after.template) else restarted(after)


def restarted(manifest: Manifest) -> Manifest:
    """Return a workload that replaces its recorded pods at the start of a run."""
    notes = {**at(manifest.template, "metadata", "annotations"), CHANGED: "true"}
    return with_template(manifest, put(manifest.template, ("metadata", "annotations"), notes))


def _withheld_differs(live: Manifest, change: Manifest) -> bool:
    """Whether a value of the pod template that neither stores, such as an argument, is known to have changed."""
    both = at(live.value, WITHHELD).keys() & at(change.value, WITHHELD).keys()
    return any(path in both and ".template." in path for path in withheld_changes(live.value, change.value))


def _metadata(live: Manifest, change: Manifest) -> dict[str, Any]:
    """A dumped object's labels and annotations stay, unless null, or only in its last applied manifest."""
    old, new = live.value["metadata"], change.value["metadata"]
    if not live.dumped:
        return {**new, **({"uid": old["uid"]} if old.get("uid") else {})}
    try:
        last = json.loads(at(old, "annotations").get(_LAST_APPLIED) or "{}")
    except (ValueError, TypeError, RecursionError):
        last = {}
    metadata = dict(old)
    for part in ("labels", "annotations"):
        others = {key: text for key, text in at(old, part).items() if key not in at(last, "metadata", part)}
        if others or at(new, part) or part in old:
            metadata[part] = {key: text for key, text in (others | at(new, part)).items() if text is not None}
    return metadata


def _pruned(value: Any) -> Any:
    """The value without nulls and empty members, which an API server does not store."""
    if isinstance(value, dict):
        members = ((key, _pruned(member)) for key, member in value.items())
        return {key: member for key, member in members if member not in (None, {}, [])}
    return [_pruned(entry) for entry in value] if isinstance(value, list) else value


def _is_same(live: Mapping[str, Any], new: Mapping[str, Any]) -> bool:
    """Whether two pod templates are the same after defaulting, as far as the dump shows the live one."""
    shown = at(live, "metadata", "annotations")
    notes = {
        key: text
        for key, text in at(new, "metadata", "annotations").items()
        if key in shown or is_in_snapshots(key, text)
    }
    try:
        if _comparable(live) != _comparable(put(new, ("metadata", "annotations"), notes)):
            return False
    except (ValueError, TypeError):
        # The template of a custom resource, which is checked later.
        return False
    pairs = (zip(entries(live["spec"], part), entries(new["spec"], part), strict=True) for part in CONTAINERS)
    return all(_runs_the_same(*pair) for part in pairs for pair in part)


def _comparable(template: Mapping[str, Any]) -> tuple[object, ...]:
    from stowplan_autoscaling.cluster.kubelet.application import probe_of

    notes = {key: text for key, text in at(template, "metadata", "annotations").items() if key != RESTARTED_AT}
    spec = without_nulls(at(template, "spec"))
    spec.setdefault("serviceAccountName", spec.get("serviceAccount", ""))
    containers = [each for part in CONTAINERS for each in entries(spec, part)]
    probes = [probe_of(each.get(name)) for each in containers for name in _PROBES]
    resources = [amounts_of(each.pop("resources", None)) for each in (spec, *containers)]
    typed = _pruned(msgspec.to_builtins(default_pod_spec(msgspec.convert(spec, PodSpec))))
    return at(template, "metadata", "labels"), notes, typed, resources, probes


def amounts_of(resources: Any) -> dict[str, dict[str, int]]:
    """Requests and limits as numbers, so that 0.5 equals 500m. Raises QuantityError."""
    return {
        part: {name: parse_quantity(amount) for name, amount in at(resources, part).items() if amount is not None}
        for part in ("requests", "limits")
    }


def _runs_the_same(live: Mapping[str, Any], new: Mapping[str, Any]) -> bool:
    """Command, arguments and environment. What the dump does not have cannot differ: snapshots leave values out."""
    if any(live.get(name) and live[name] != new.get(name) for name in ("command", "args")):
        return False
    old, wanted = entries(live, "env"), entries(new, "env")
    if old and [each.get("name") for each in old] != [each.get("name") for each in wanted]:
        return False
    return all(one["value"] == other.get("value") for one, other in zip(old, wanted, strict=False) if one.get("value"))
