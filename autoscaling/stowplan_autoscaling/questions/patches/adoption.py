"""Merge advice into a Kustomize component in a user's repository, which then holds the sum of all advice.

A patch is merged into the last earlier patch of its object. Where that has another form, or cannot be edited, the new
patch is listed after it, which has the same effect.
"""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping
from copy import deepcopy
from dataclasses import dataclass, field
from hashlib import sha256
from itertools import takewhile, zip_longest
from os.path import normpath
from pathlib import Path
from typing import Any, Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.loading.changed_fields import is_lower
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.yaml_text import NotEditableError, YamlText
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.keys import Key

from .component import HEADER, KUSTOMIZATION, UNPATCHED, commented
from .patch_sums import overrides, slots_of, sum_of
from .targets import MARKS, add_marked, is_mark, object_of

MERGED_FILE: Final = ".stowplan-merged"
"""The advised values of each object and a digest of its last advice, which tell a user's edit from advice."""
POST_RENDERER: Final = "postrenderer"

_KUSTOMIZATIONS: Final = (KUSTOMIZATION, "kustomization.yml", "Kustomization")
_EMPTY_COMPONENT: Final = commented(
    ["Stowplan merges its advice into this component (--merge-into). You may edit it, and add patches.", MARKS],
    {"apiVersion": "kustomize.config.k8s.io/v1alpha1", "kind": "Component"},
)
_EMPTY_POST_RENDERER: Final = dumped([{"kustomize": {"patches": []}}])

Cuts = Collection[tuple[Key, str]]
"""The advised values that are no repairs, each with its object."""


@dataclass(slots=True)
class Adoption:
    """Whether a merge creates the component, and what the user should know about it."""

    is_new: bool = False
    warnings: list[str] = field(default_factory=list)


def check_folder(folder: Path) -> None:
    """Raise InputError, or OSError, unless advice can be merged into a folder."""
    _Folder(folder)


def drafted(
    advice: Mapping[str, bytes], folder: Path, cuts: Cuts, edited: Mapping[Path, bytes] | None = None
) -> tuple[Adoption, dict[Path, bytes]]:
    """Return the files of a folder with a component merged in, on top of `edited` ones. Raises InputError, OSError."""
    adopted = _Folder(folder, cuts, edited)
    if advice:
        adopted.merge(advice)
    adopted.warn_of_unlisted_patches()
    return adopted.adoption, adopted.drafts()


def key_of(target: Object) -> Key:
    """Return the object that the target of one of Stowplan's patches is for."""
    return Key.parse(object_of(target))._replace(kind=target["kind"])


class _Folder:
    """A component, with the edits that are not written yet."""

    def __init__(self, path: Path, cuts: Cuts = (), edited: Mapping[Path, bytes] | None = None) -> None:
        self._path, self._cuts = path, cuts
        self._drafts = {str(file.relative_to(path)): data for file, data in (edited or {}).items()}
        if path.exists() and not path.is_dir():
            raise InputError(str(path), "", "", "must be a folder")
        names = [name for name in _KUSTOMIZATIONS if (path / name).exists()]
        self.adoption = Adoption(is_new=not names)
        self._name = names[0] if names else KUSTOMIZATION
        self._file = self._read(self._name, _EMPTY_COMPONENT)
        self._component: Object = deepcopy(self._file.value)
        self._entries = _entries_of(self._component, self._file.source)
        if not isinstance(self._component.get("resources"), list | None):
            raise InputError(self._file.source, "", "resources", "must be a list")
        self._merged: Object = {} if self.adoption.is_new else dict(at(self._read(MERGED_FILE, b"{}").value))

    def merge(self, advice: Mapping[str, bytes]) -> None:
        """Merge the patches, the new objects and the post-renderers of a component."""
        component = YamlText(advice[KUSTOMIZATION], KUSTOMIZATION).value
        entries = [entry for entry in component["patches"] if "path" in entry]
        added = self._merge_entries(self._entries, entries, advice, self._name)
        if added:
            marks = [entry for entry in component["patches"] if "path" not in entry]
            self._entries = add_marked(self._entries, added, marks)
        self._warn_of_overrides([YamlText(advice[entry["path"]], entry["path"]).value for entry in entries])
        if self._entries:
            self._component["patches"] = self._entries
        for name in component["resources"]:
            self._merge_resource(name, advice[name])
        post_renderers = [name for name in advice if name.startswith(f"{POST_RENDERER}_")]
        for name in post_renderers:
            self._merge_post_renderer(name, advice[name])
        unpatched = at(component, "metadata", "annotations").get(UNPATCHED)
        if unpatched:
            self.adoption.warnings.append(f"no patch makes this part of the advice, so it is not merged: {unpatched}")

    def warn_of_unlisted_patches(self) -> None:
        """Name Stowplan's patches that the component does not apply, as after one folder was copied over another."""
        listed = {Path(str(entry.get("path"))).name for entry in self._entries}
        unlisted = [
            file.name
            for file in sorted(self._path.glob("*.yaml"))
            if file.name not in listed and file.is_file() and file.read_bytes().startswith(b"# kubectl patch ")
        ]
        if unlisted:
            self.adoption.warnings.append(
                f"{self._name} does not list these patches, so they are not applied: {', '.join(unlisted)}. "
                "List them again, or delete them"
            )

    def drafts(self) -> dict[Path, bytes]:
        """Return the files that change."""
        if self._component != self._file.value:
            # Without the header, no run takes the folder for its own results.
            comments = self._file.comments.removeprefix(HEADER.decode())
            self._drafts[self._name] = self._file.with_value(self._component, comments)
        if self._drafts:
            comment = "Written by --merge-into: the advice that this folder already got. Commit this file."
            self._drafts[MERGED_FILE] = commented([comment], dict(sorted(self._merged.items())))
        return {Path(normpath(self._path / name)): data for name, data in self._drafts.items()}

    def _warn_of_overrides(self, patches: list[Any]) -> None:
        """Name the user's merge patches that come after the advice, and give one of its fields another value."""
        for entry in takewhile(lambda entry: not is_mark(str(entry.get("patch"))), reversed(self._entries)):
            text = self._patch_of(entry)
            own = at(text.value if text else None)
            for patch in patches:
                if own and _name_of(own) == _name_of(patch) and overrides(own, patch):
                    where = entry.get("path", "an inline patch")
                    self.adoption.warnings.append(f"{_name_of(own)}: {where} is listed later, and overrides the advice")

    def _merge_entries(
        self, entries: list[Object], advised: list[Object], advice: Mapping[str, bytes], holder: str
    ) -> list[Object]:
        """Merge the `advised` items of a list of patches into the `entries` of the file `holder`. Return the rest."""
        earlier, later = defaultdict(list), defaultdict(list)
        for entry in entries:
            earlier[object_of(at(entry, "target"))].append(entry)
        for entry in advised:
            data = advice[entry["path"]] if "path" in entry else entry["patch"].encode()
            later[object_of(entry["target"])].append((entry, YamlText(data, "the advice")))
        uses = Counter(entry.get("path") for entry in entries)
        added = []
        for target, patches in later.items():
            # A file that also patches other objects is not edited.
            own = [entry for entry in earlier[target] if "path" not in entry or uses[entry["path"]] == 1]
            record = f"{target} in {holder}" if holder != self._name else target
            digest = sha256(json.dumps([patch.value for _, patch in patches]).encode()).hexdigest()[:16]
            merged = at(self._merged, record)
            if merged.get("digest") == digest:
                if not all(self._holds(own, patch) for _, patch in patches):
                    self.adoption.warnings.append(f"{target}: this advice was merged before, and your edit of it stays")
                continue
            advised_before = at(merged, "values")
            values = {path: slot.value for _, patch in patches for path, slot in slots_of(patch.value).items()}
            self._merged[record] = {"digest": digest, "values": {**advised_before, **values}}
            # An object may get a merge patch for its annotations, and then a JSON patch for the rest.
            candidates = own[-len(patches) :] if own == earlier[target] else []
            for (entry, patch), candidate in zip_longest(patches, candidates):
                if candidate is not None:
                    self._keep_edits(entry["target"], candidate, patch, advised_before)
                if candidate is None or not self._merge_patch(candidate, patch):
                    added.append(self._added(entry, advice))
        return added

    def _keep_edits(self, target: Object, entry: Object, patch: YamlText, advised_before: Mapping[str, Any]) -> None:
        """Put the user's values into a patch. Only a new repair that is higher replaces one."""
        earlier = self._patch_of(entry)
        present = slots_of(earlier.value if earlier else None)
        for path, slot in slots_of(patch.value).items():
            if path not in present or path not in advised_before:
                continue
            own, advised = present[path].value, slot.value
            if own in (advised_before[path], advised):
                continue
            is_repair = (key_of(target), str(advised)) not in self._cuts
            if is_repair and advised != advised_before[path] and is_lower(own, advised):
                warning = f"a repair replaces your {own} with {advised}"
            else:
                slot.holder[slot.key] = own
                warning = f"your {own} stays, although the advice is {advised}"
            self.adoption.warnings.append(f"{object_of(target)}: {path}: {warning}")

    def _holds(self, entries: list[Object], patch: YamlText) -> bool:
        values = [earlier.value for earlier in map(self._patch_of, entries) if earlier is not None]
        return any(sum_of(value, patch.value) == value for value in values if value)

    def _merge_patch(self, entry: Object, patch: YamlText) -> bool:
        """Merge a patch into that of an entry, and return whether that was possible."""
        earlier = self._patch_of(entry)
        total = None if earlier is None else sum_of(earlier.value, patch.value)
        if earlier is None or total is None:
            return False
        if total == earlier.value:
            return True
        reasons = [line for line in patch.comments.splitlines(keepends=True) if not line.startswith("# kubectl ")]
        try:
            data = earlier.with_value(total, earlier.comments + "".join(reasons))
        except NotEditableError:
            return False
        if "path" in entry:
            self._drafts[entry["path"]] = data
        else:
            entry["patch"] = data.decode()
        return True

    def _patch_of(self, entry: Object) -> YamlText | None:
        """Return the patch of an entry, or None if it must not be edited."""
        try:
            if "path" not in entry:
                return YamlText(entry["patch"].encode(), f"{self._path}: an inline patch")
            if (self._path / entry["path"]).resolve().is_relative_to(self._path.resolve()):
                return self._read(entry["path"])
        except NotEditableError:
            pass
        return None

    def _added(self, entry: Object, advice: Mapping[str, bytes]) -> Object:
        if "path" not in entry:
            return entry
        return entry | {"path": self._add_file(entry["path"], advice[entry["path"]])}

    def _add_file(self, wanted: str, data: bytes) -> str:
        """Add a file under a name that is free, and return that name."""
        name, number = wanted, 1
        while name in self._drafts or (self._path / name).exists():
            number += 1
            name = f"{Path(wanted).stem}_{number}.yaml"
        self._drafts[name] = data.replace(wanted.encode(), name.encode(), 1)
        return name

    def _merge_resource(self, name: str, data: bytes) -> None:
        resources = self._component.get("resources") or []
        if name not in resources:
            self._component["resources"] = [*resources, self._add_file(name, data)]
        elif not self._merge_patch({"path": name}, YamlText(data, name)):
            raise InputError(str(self._path / name), "", "", "cannot be merged: it must be one object, without aliases")

    def _merge_post_renderer(self, name: str, data: bytes) -> None:
        advice = YamlText(data, name)
        file = self._read(name, advice.comments.encode() + _EMPTY_POST_RENDERER)
        renderers = deepcopy(file.value)
        if not isinstance(renderers, list) or not renderers or not at(renderers[0], "kustomize"):
            raise InputError(file.source, "", "", "must be a list whose first item has kustomize.patches")
        kustomize = renderers[0]["kustomize"]
        entries = _entries_of(kustomize, file.source)
        added = self._merge_entries(entries, advice.value[0]["kustomize"]["patches"], {}, name)
        kustomize["patches"] = [*entries, *added]
        if renderers != file.value:
            self._drafts[name] = file.with_value(renderers)
            self.adoption.warnings.append(
                f"{name} holds all advice for its HelmRelease: put it into spec.postRenderers, in place of any "
                "earlier version"
            )

    def _read(self, name: str, default: bytes | None = None) -> YamlText:
        file = self._path / name
        if name in self._drafts:
            return YamlText(self._drafts[name], str(file))
        if file.exists():
            return YamlText(file.read_bytes(), str(file))
        if default is None:
            raise InputError(str(file), "", "", f"is listed in {self._name}, but does not exist")
        return YamlText(default, str(file))


def _name_of(patch: Any) -> str:
    return f"{at(patch).get('kind')} {at(patch, 'metadata').get('name')}"


def _entries_of(holder: Object, source: str) -> list[Object]:
    """Return the list `patches` of a kustomization or a post-renderer. Raises InputError."""
    entries: Any = holder.get("patches") or []
    if not isinstance(entries, list):
        raise InputError(source, "", "patches", "must be a list")
    for index, entry in enumerate(entries):
        if not isinstance(at(entry).get("path", at(entry).get("patch")), str):
            raise InputError(source, "", f"patches[{index}]", "must have a path or a patch")
    return entries
