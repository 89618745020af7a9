"""Find the Helm releases that render patched objects. A repository has no manifest of these for Kustomize to patch."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from stowplan_autoscaling.edits.edit import Object
from stowplan_autoscaling.loading.workloads.managers import HELM, HELM_RELEASE, managers_of

from .changes import Change
from .result import Edit, Note
from .rules import CPU, MEMORY


class Release(NamedTuple):
    """A Helm release. With `is_flux`, the names are those of Flux's HelmRelease."""

    namespace: str
    name: str
    is_flux: bool = False

    @property
    def described(self) -> str:
        """Its kind and name."""
        return f"{'HelmRelease' if self.is_flux else 'Helm release'} {self.namespace}/{self.name}"

    @property
    def file(self) -> str:
        """The name of the file with its post-renderer."""
        return re.sub(r"[^a-z0-9.-]+", "_", f"postrenderer {self.namespace[:63]} {self.name[:63]}.yaml".lower())


def release_of(value: Object) -> Release | None:
    """Return the release that an object's labels or annotations name, if any."""
    for manager in managers_of(value):
        kind = manager.group, manager.kind
        if kind in {HELM_RELEASE, HELM}:
            return Release(manager.namespace, manager.name, is_flux=kind == HELM_RELEASE)
    return None


def _field_name(edit: Edit) -> str:
    """Return the name of an edited field. In values, a bare "memory" would be taken for the limit."""
    return f"{edit.field} request" if edit.field.endswith((CPU, MEMORY)) else edit.field


def release_notes(changes: Sequence[Change]) -> Iterator[Note]:
    """Say for each release what to set in it."""
    values: dict[Release, list[str]] = defaultdict(list)
    for change in changes:
        edits = ", ".join(f"{_field_name(edit)} {edit.after}" for edit in change.edits)
        for release in dict.fromkeys(release_of(each.latest) for each in change.patches):
            if release is not None:
                values[release].append(f"{edits} for {change.subject}")
    for release, own in sorted(values.items()):
        text = f"in its values, set {'. Set '.join(own)}"
        if release.is_flux:
            text += f". Or append patches/{release.file} to its spec.postRenderers"
        yield Note(subject=release.described, reason=text)
