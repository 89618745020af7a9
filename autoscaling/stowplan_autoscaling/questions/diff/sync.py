"""Describe what the next sync does to a cluster: which objects it applies, and which it prunes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit, without_hash, written_key
from stowplan_autoscaling.cosim.loading.changed_fields import changed_checksums, changed_fields
from stowplan_autoscaling.cosim.loading.owners import at, dig, image_names, pod_spec_in, put, target_in, template_in
from stowplan_autoscaling.cosim.loading.schema.kinds import kind_of
from stowplan_autoscaling.cosim.loading.validation.api_rules import immutable_field
from stowplan_autoscaling.cosim.loading.workloads.managers import KEEPS_REPLICAS, KUSTOMIZATION, managers_of
from stowplan_autoscaling.inputs.keys import ORDERED, Key
from stowplan_autoscaling.inputs.leaves import Object
from stowplan_autoscaling.inputs.shapes import WITHHELD
from stowplan_scheduler.quantity import parse_quantity

from .exemptions import Tool, argo_options, has_flux_setting, tools_marked_on, tools_sparing
from .references import objects_made_by, recording_rules_in
from .removals import deleted_with, is_reinstalled, why_it_stays

RELEASE_KINDS: Final = frozenset({"HelmRelease", "HelmChart", "Application"})
HOOKS: Final = frozenset({"helm.sh/hook", "argocd.argoproj.io/hook"})
_CLAIM: Final = "PersistentVolumeClaim"
_HOLD_DATA: Final = frozenset({_CLAIM, "Namespace", "CustomResourceDefinition", *ORDERED, *RELEASE_KINDS})
_INSTANCE: Final = "metadata", "labels", "app.kubernetes.io/instance"


class Supply:
    """The objects that some manifests give a cluster, each with the manifest that is it or makes it."""

    def __init__(self, manifests: Sequence[Object]) -> None:
        self.workloads = [value for value in manifests if pod_spec_in(value)]
        self.services = [value for value in manifests if value["kind"] == "Service"]
        self.suppliers = {written_key(value): value for value in manifests}
        self.suppliers |= {made: value for value in manifests for made in objects_made_by(value)}
        self.suppliers |= {rule: value for value in manifests for rule in recording_rules_in(value)}
        self._by_name: dict[tuple[str, str], list[Key]] = {}
        for key in self.suppliers:
            self._by_name.setdefault((key.kind, key.name), []).append(key)
        self._by_stem = {_stem(key): value for key, value in self.suppliers.items()}

    def version_of(self, key: Key) -> Object | None:
        """Return the supplier of an object, or else that of one which differs only in Kustomize's suffix."""
        return self.suppliers.get(key) or self._by_stem.get(_stem(key))

    def find(self, target: Key) -> Key | None:
        """Return the object that a reference means. Either may lack its namespace, as after `helm template`."""
        if target in self.suppliers:
            return target
        alike = self._by_name.get((target.kind, target.name), ())
        return next((key for key in alike if not key.namespace or not target.namespace), None)


@dataclass(frozen=True, kw_only=True)
class Sync:
    """The manifests before and after a change, and the cluster, which is empty if none was read."""

    old: Sequence[Object]
    new: Sequence[Object]
    edits: Sequence[ObjectEdit]
    of_releases: Sequence[ObjectEdit] = ()
    """The edits of the cluster's objects that follow from an edited or deleted release."""
    cluster: Sequence[Object] = ()

    @cached_property
    def before(self) -> Supply:
        """What the old manifests supply."""
        return Supply(self.old)

    @cached_property
    def after(self) -> Supply:
        """What the new manifests supply."""
        return Supply(self.new)

    @cached_property
    def live(self) -> dict[Key, Object]:
        """The objects of the cluster."""
        return {written_key(value): value for value in self.cluster}

    @cached_property
    def pruned(self) -> set[Key]:
        """The objects that the sync deletes. No exemption from pruning saves those of a deleted release."""
        removed = {
            written_key(edit.old): edit.old for edit in self.edits if edit.old and (edit.new is None or edit.old_name)
        }
        uninstalled = {edit.target for edit in self.of_releases if edit.new is None}
        return uninstalled | {key for key, old in removed.items() if not self.is_kept(old)}

    def is_kept(self, manifest: Object) -> bool:
        """Return whether an object outlives its removal. If it holds data, no doubt about its tool may remain."""
        if manifest["kind"] not in _HOLD_DATA:
            return self.may_be_kept(manifest)
        # The tools read an exemption from the cluster's object.
        sparing = tools_sparing(self._stored(manifest) or manifest)
        tools = self.tools_of(manifest)
        return bool(tools) and tools <= sparing

    def may_be_kept(self, manifest: Object) -> bool:
        """Return whether a tool that may apply an object is told to spare it, in Git or in the cluster."""
        sparing = tools_sparing(manifest) | tools_sparing(self._stored(manifest))
        if tools := self.tools_of(manifest):
            return bool(sparing & tools)
        # A cluster would show Helm's mark.
        return bool(sparing - {Tool.HELM} if self.cluster else sparing)

    def tools_of(self, manifest: Object) -> set[Tool]:
        """Return the tools that apply an object. For one that a snapshot lacks, the base's other objects tell."""
        if tools := self._shown_tools(manifest):
            return tools
        return set() if self._stored(manifest) else self._tools_of_base

    def _stored(self, manifest: Object) -> Object:
        """Return the cluster's version of an object, or an empty one if a snapshot keeps no more than its name."""
        row = kind_of(manifest["kind"], str(manifest["apiVersion"]))
        return self.live.get(written_key(manifest), {}) if row and not row.name else {}

    @cached_property
    def _tools_of_base(self) -> set[Tool]:
        return {tool for value in self.old for tool in self._shown_tools(value)}

    def _shown_tools(self, manifest: Object) -> set[Tool]:
        value = self._stored(manifest) or manifest
        if tools := tools_marked_on(value):
            return tools
        # Before version 3, Argo CD tracks objects by a label that most charts set too.
        instance = dig(value, *_INSTANCE)
        return {Tool.ARGO_CD} if instance and (instance != dig(manifest, *_INSTANCE) or self._has_argo_cd) else set()

    @cached_property
    def _has_argo_cd(self) -> bool:
        images = (image for value in self.cluster for image in image_names(template_in(value)))
        return any(value["kind"] == "Application" for value in self.old) or any("argocd" in each for each in images)

    @cached_property
    def uninstalled(self) -> dict[Key, Key]:
        """The cluster's objects that go with a release, each with that release, even if Git still has them."""
        found: dict[Key, Key] = {}
        for edit in self.edits:
            if edit.old and (is_reinstalled(edit) or (edit.target in self.pruned and not why_it_stays(edit.old))):
                found |= {written_key(value): edit.target for value in deleted_with(edit.old, self.cluster)}
        return found

    def is_forced_by_kustomization(self, manifest: Object) -> bool:
        """Return whether an object's labels name a Flux Kustomization that has spec.force after the change."""
        for manager in (*managers_of(manifest), *managers_of(self.live.get(written_key(manifest), {}))):
            key = self.after.find(Key(manager.kind, manager.namespace, manager.name))
            if key and manager[:2] == KUSTOMIZATION:
                return dig(self.after.suppliers[key], "spec", "force") is True
        return False

    def with_force(self, edit: ObjectEdit) -> ObjectEdit:
        """Return an edit with the annotation that its Kustomization's force amounts to, for the checks of a run."""
        if not (edit.old and edit.new and self.is_forced_by_kustomization(edit.new)):
            return edit
        return edit._replace(new=put(edit.new, ("metadata", "annotations", f"{KUSTOMIZATION[0]}/force"), "enabled"))

    @cached_property
    def recreated(self) -> set[Key]:
        """The claims and StatefulSets that the sync deletes in order to create them again."""
        found = set()
        for edit in self.edits:
            if not (edit.old and edit.new and edit.target.kind in {_CLAIM, *ORDERED}):
                continue
            live = self.live.get(edit.target, edit.old)
            is_claim = edit.target.kind == _CLAIM
            is_forced = takes_any_update(live, edit.new) or self.is_forced_by_kustomization(edit.new)
            # Only the cluster's claim has the default StorageClass.
            is_refused = refusal_of(live if is_claim else edit.old, edit.new)
            is_replaced = {"Force=true", "Replace=true"} <= argo_options(live) | argo_options(edit.new)
            if (is_forced and is_refused) or (is_replaced and (is_claim or deletes_its_claims(live))):
                found.add(edit.target)
        return found

    def resets_replicas(self, edit: ObjectEdit) -> bool:
        """Return whether a manifest drops spec.replicas, and the cluster does not show that the apply keeps them."""
        is_dropped = dig(edit.old, "spec", "replicas") is not None and dig(edit.new, "spec", "replicas") is None
        return is_dropped and edit.new is not None and not dig(self.live.get(edit.target), "status", KEEPS_REPLICAS)

    def is_scaled(self, workload: Key) -> bool:
        """Return whether an HPA or a ScaledObject scales a workload after the sync."""
        for value in (*self.new, *self.cluster):
            if dig(value, "spec", "scaleTargetRef") and target_in(value) == (workload.kind, workload.name):
                key = written_key(value)
                if key.namespace in {workload.namespace, ""} and key not in self.pruned:
                    return True
        return False


def deletes_its_claims(stateful_set: Object) -> bool:
    """Return whether a StatefulSet's claims are deleted with it."""
    return bool(dig(stateful_set, "spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted") == "Delete")


def takes_any_update(old: Object, new: Object) -> bool:
    """Return whether no field is immutable for a sync, because it creates the object again, or that allows the edit."""
    marks, spec = _marks(new), at(old, "spec")
    if old["kind"] == "Job" and (spec.get("ttlSecondsAfterFinished") is not None or spec.get("suspend")):
        # Such a Job deletes itself when it ends, or lets its pods be resized and moved.
        return True
    return (
        any(map(_is_forced, (old, new)))
        or not HOOKS.isdisjoint(marks)
        or "metadata.annotations.argocd.argoproj.io/hook" in at(new, WITHHELD)
    )


def refusal_of(live: Object, new: Object) -> str:
    """Return why the API server would refuse to update an object in place, or "" if it would not."""
    kind = live["kind"]
    for leaf in changed_checksums(live, new) if kind in {"Job", "StorageClass"} else ():
        if leaf.new is not None and (field := immutable_field(kind, leaf.path)):
            return f"{field} is immutable"
    for leaf in changed_fields(live, new):
        if kind == "StatefulSet":
            # The API server adds these two to a claim template.
            is_changed = leaf.keys[-1] not in {"apiVersion", "kind"}
        elif kind == "Job":
            is_changed = leaf.new is not None
        else:
            # Controllers fill in these fields, and applying keeps what a manifest leaves out.
            is_changed = leaf.is_replaced and "" not in (leaf.old, leaf.new)
        if is_changed and (field := immutable_field(kind, leaf.path)):
            return f"{field} is immutable"
        if is_changed and leaf.path == "spec.resources.requests.storage":
            capacity = at(live, "status", "capacity").get("storage", leaf.old)
            size = parse_quantity(leaf.new)
            if size < parse_quantity(leaf.old) and size <= parse_quantity(capacity):
                return "a claim cannot shrink"
    return ""


def _is_forced(value: Object) -> bool:
    return has_flux_setting(value, "force", "enabled") or "Force=true" in argo_options(value)


def _stem(key: Key) -> Key:
    return key._replace(name=without_hash(key.name))


def _marks(value: Object) -> Object:
    return at(value, "metadata", "labels") | at(value, "metadata", "annotations")
