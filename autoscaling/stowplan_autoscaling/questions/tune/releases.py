"""Say what to set in the Helm releases that render patched objects, of which a repository has no manifest."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from stowplan_autoscaling.cosim.loading.workloads.managers import Release, release_of

from .changes import Change
from .result import Edit, Note
from .rules import CPU, MEMORY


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
