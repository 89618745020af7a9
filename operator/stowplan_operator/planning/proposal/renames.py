"""Simulate a renamed workload under its old name and labels, so that it keeps its recorded load."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from stowplan_autoscaling.cosim.edits.edit import Identity, ObjectEdit
from stowplan_autoscaling.cosim.loading.owners import at, put, selects, template_in
from stowplan_autoscaling.questions.fitting.snapshot import Object, dig, key_of

_TARGETS: Final = ("scaleTargetRef", "targetRef", "workloadRef")
_LABELS: Final = ("labels", "matchLabels", "selector")


def under_old_names(pairs: Sequence[ObjectEdit], cluster: Sequence[Object]) -> list[ObjectEdit]:
    """Return the changes with their renames undone.

    A rename that leaves an autoscaler, a Service, a budget or volumes behind is more than a rename, and becomes a
    deletion and an addition.
    """
    after = {Identity.of(each): each for each in cluster if not dig(each, "metadata", "ownerReferences")}
    for pair in pairs:
        after.pop(Identity.of(pair.old or pair.latest), None)
    after |= {Identity.of(pair.new): pair.new for pair in pairs if pair.new is not None}
    result = list(pairs)
    for index, pair in enumerate(pairs):
        if pair.old is None or pair.new is None or not pair.old_name:
            continue
        rename = _Rename(pair.old, pair.new)
        if dig(pair.old, "spec", "volumeClaimTemplates") or any(map(rename.leaves_behind, after.values())):
            result[index] = pair._replace(old=None)
            result.append(pair._replace(new=None))
        else:
            result = [each._replace(new=each.new and rename.undone(each.new)) for each in result]
    return result


class _Rename:
    def __init__(self, old: Object, new: Object) -> None:
        self._old, self._new = old, new
        before, after = (at(each, "spec", "selector", "matchLabels") for each in (old, new))
        self._labels = {(key, str(after[key])): before[key] for key in before if key in after}

    def leaves_behind(self, value: Object) -> bool:
        """Return whether an object applies to the old workload and not to the new one."""
        return _applies_to(value, self._old) and not _applies_to(value, self._new)

    def undone(self, value: Object) -> Object:
        """Return an object as it would be written for the old name."""
        name = key_of(self._old).name
        if key_of(value) == key_of(self._new):
            value = put(self._relabelled(value), ("metadata", "name"), name)
            if selector := at(self._old, "spec", "selector"):
                labels = at(template_in(value), "metadata", "labels") | at(selector, "matchLabels")
                value = put(value, ("spec", "template", "metadata", "labels"), labels)
                value = put(value, ("spec", "selector"), selector)
        elif _applies_to(value, self._new) and not _applies_to(value, self._old):
            value = self._relabelled(value)
            for field in _TARGETS:
                if at(value, "spec", field):
                    value = put(value, ("spec", field, "name"), name)
        return value

    def _relabelled(self, value: Any, field: str = "") -> Any:
        if isinstance(value, list):
            return [self._relabelled(each) for each in value]
        if not isinstance(value, dict):
            return value
        value = {key: self._relabelled(inner, key) for key, inner in value.items()}
        if field in _LABELS:
            return {key: self._labels.get((key, str(text)), text) for key, text in value.items()}
        if isinstance(value.get("values"), list):
            value["values"] = [self._labels.get((str(value.get("key")), str(each)), each) for each in value["values"]]
        return value


def _applies_to(value: Object, workload: Object) -> bool:
    """Return whether an object is an autoscaler, a Service or a PodDisruptionBudget of the workload."""
    if key_of(value).namespace != key_of(workload).namespace:
        return False
    selector, labels = dig(value, "spec", "selector"), at(template_in(workload), "metadata", "labels")
    if value["kind"] == "PodDisruptionBudget":
        return selects(selector, labels)
    if value["kind"] == "Service":
        return bool(selector) and selects({"matchLabels": selector}, labels)
    return scales(value, workload)


def scales(value: Object, workload: Object) -> bool:
    """Return whether an object names the workload as its target."""
    if key_of(value).namespace != key_of(workload).namespace:
        return False
    targets = (at(value, "spec", field) for field in _TARGETS)
    wanted = workload["kind"], key_of(workload).name
    return any((each.get("kind", "Deployment"), each.get("name")) == wanted for each in targets)
