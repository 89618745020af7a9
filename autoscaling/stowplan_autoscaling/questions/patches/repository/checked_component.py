"""Merge advice into a Kustomize component, and check it on the overlay that lists it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object, written_key
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_text import YamlText
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.patches.adoption import drafted, key_of
from stowplan_autoscaling.questions.patches.component import KUSTOMIZATION
from stowplan_autoscaling.questions.patches.fields import shown_field, value_at
from stowplan_autoscaling.questions.patches.undo import ObjectRecord

from .kustomizations import kustomization_in
from .places import Field, Places
from .probing import Probe
from .proof import differences, is_respelled, without_gone_containers
from .rendering import Drafts, Overlay, RenderError, shown_path
from .values import TIED, AdvisedValue, EditedValue, Merge, Rendered, is_same, leaves_of, values_of

_EMPTY_COMPONENT: Final = b"apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\npatches: []\n"


def component_drafts(
    advice: Mapping[str, bytes], records: Sequence[ObjectRecord], folder: Path, overlays: Sequence[Path], merge: Merge
) -> dict[Path, bytes]:
    """Return the new files, and tell `merge` of them. `overlays` list the component. Raises InputError, OSError."""
    values = [value for record in records for value in values_of(record)]
    cuts = {(value.target, str(value.edit.new)) for value in values if not value.is_repair}
    adoption, drafts = drafted(advice, folder, cuts)
    empty = {} if kustomization_in(folder) else {folder / KUSTOMIZATION: _EMPTY_COMPONENT}
    try:
        overlay = _only(overlays)
        before = overlay.render(empty)
    except RenderError as error:
        merge.warnings += adoption.warnings
        if drafts:
            merge.edited += [EditedValue(value, folder) for value in values]
            merge.warnings.append(f"the merge was not checked by rendering: {error}")
            if adoption.is_new:
                merge.new_components.append(folder)
        return drafts
    own_files = [file for file in overlay.files if file.is_relative_to(folder)]
    cleaned, removed = without_gone_containers(overlay, own_files, empty, before)
    if cleaned:
        before = overlay.render(cleaned)
        adoption, drafts = drafted(advice, folder, cuts, cleaned)
    effects = Effects(overlay, before, empty | drafts, records)
    left, useless = effects.left, effects.useless
    if useless:
        kept = [record for record in records if record.target not in useless]
        adoption, drafts = drafted(without_patches(advice, useless), folder, cuts, cleaned)
        effects = Effects(overlay, before, empty | drafts, kept)
    # The undo has no record of a change that it cannot roll back, so such a patch may change any field.
    unrecorded = {(key.kind, key.name) for key in _patched(advice) - {record.target for record in records}}
    unexpected = {key: name for key, name in effects.side_effects.items() if (key.kind, key.name) not in unrecorded}
    if unexpected:
        names = some_of([f"{key}: {name}" for key, name in unexpected.items()])
        raise InputError(
            shown_path(folder), "", "", f"is unchanged, since it would change more than the advice: {names}"
        )
    merge.warnings += adoption.warnings
    merge.removed += removed
    merge.edited += [EditedValue(value, folder) for value in effects.merged]
    merge.left += left
    # The overlay lists the component, and does not build without it.
    return empty | drafts


def _only(overlays: Sequence[Path]) -> Overlay:
    if len(overlays) != 1:
        raise RenderError("", "", "", "several kustomizations list it" if overlays else "no kustomization lists it")
    return Overlay(overlays[0])


def _patched(advice: Mapping[str, bytes]) -> set[Key]:
    entries = YamlText(advice[KUSTOMIZATION], KUSTOMIZATION).value["patches"] if advice else ()
    return {key_of(entry["target"]) for entry in entries if "path" in entry}


def without_patches(advice: Mapping[str, bytes], targets: set[Key]) -> dict[str, bytes]:
    """Return the files of a component that no longer lists the patches of some objects."""
    if not advice or not targets:
        return dict(advice)
    component = YamlText(advice[KUSTOMIZATION], KUSTOMIZATION).value
    patches = [entry for entry in component["patches"] if "path" not in entry or key_of(entry["target"]) not in targets]
    return {**advice, KUSTOMIZATION: dumped(component | {"patches": patches})}


class Effects:
    """What drafts do to an overlay that includes their folder.

    `useless` are the advised objects on which they have no effect, one that is not advised, or one that was checked
    only together with advice that has no effect.
    """

    def __init__(
        self, overlay: Overlay, before: Sequence[Object], drafts: Drafts, records: Sequence[ObjectRecord]
    ) -> None:
        """Render the drafts. Raises RenderError, OSError."""
        self.merged: list[AdvisedValue] = []
        self.left: list[str] = []
        self.useless: set[Key] = set()
        self._overlay, self._drafts = overlay, drafts
        old, new = Rendered(before), Rendered(overlay.render(drafts))
        found = {record.target: new.candidates(record) for record in records}
        advised = {
            (written_key(rendered), value.edit.name)
            for record in records
            for rendered in found[record.target]
            for value in values_of(record)
        }
        added = {written_key(rendered) for record in records if record.is_added for rendered in found[record.target]}
        self.side_effects = {
            key: edit.name
            for key, whole in differences(before, new.objects)
            for edit in leaves_of(whole)
            if key not in added and (key, edit.name) not in advised and not is_respelled(edit)
        }
        overridden: dict[Field, AdvisedValue] = {}
        for record in records:
            for rendered in found[record.target][:1]:
                overridden |= self._judge(record, rendered, old)
        self._name_overrides(overridden)
        blocked = {value.group for value in overridden.values()}
        for record in records:
            values = list(values_of(record))
            if found[record.target] and values and all(value.group in blocked for value in values):
                self.useless.add(record.target)
                self.left += [f"{value.text}. {TIED}" for value in self.merged if value.target == record.target]
        if absent := [str(target) for target, objects in found.items() if not objects]:
            self.left.append(f"{shown_path(overlay.folder)} gives no object with these names: {some_of(absent, 10)}")

    def _judge(self, record: ObjectRecord, rendered: Object, old: Rendered) -> dict[Field, AdvisedValue]:
        """Note the values of one object that took effect, and return those that did not."""
        key = written_key(rendered)
        if key in self.side_effects:
            self.useless.add(record.target)
            self.left.append(
                f"{record.target}: the advice would also change {self.side_effects[key]}, so edit it by hand"
            )
            return {}
        overridden = {}
        for value in values_of(record):
            field = Field(rendered, value.edit.path)
            if not is_same(field.value, value.edit.new):
                overridden[field] = value
            elif any(value_at(earlier, field.path) != field.value for earlier in old.named(key)):
                self.merged.append(value)
        return overridden

    def _name_overrides(self, overridden: Mapping[Field, AdvisedValue]) -> None:
        places = Places(self._overlay.files, edited=self._drafts)
        sources = Probe(self._overlay.render, places, list(overridden), places.written).sources
        for field, value in overridden.items():
            source = sources.get(field, shown_path(self._overlay.folder))
            self.left.append(f"{value.text}. This advice has no effect, since {source} sets {shown_field(field.value)}")
