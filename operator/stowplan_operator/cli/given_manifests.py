"""Read the user's own manifests and patches for the report, which must hold no secret."""

from __future__ import annotations

from copy import deepcopy
from pathlib import Path

from stowplan_autoscaling.base.text.blocks import PatchTexts
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.sources import find_files
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.leaves import changed_leaves
from stowplan_autoscaling.questions.answer.patch_texts import read_texts
from stowplan_autoscaling.questions.fitting.snapshot import read_objects
from stowplan_operator.sources.snapshot.redaction import redact


def read_manifests(path: str) -> PatchTexts:
    """Return those files of -f or --patch of which a snapshot would keep every value, without their comments.

    A file is shown whole or not at all, since applying a manifest without its environment would break its pods.
    """
    try:
        files = [Path(file) for file in find_files([path])]
    except InputError:
        files = []
    # A pipe has been read already.
    return read_texts(path, [file for file in files if file.is_file()], _shareable_text)


def _shareable_text(file: Path) -> str:
    try:
        manifests = read_objects(str(file))
    except InputError:
        return ""
    for manifest in manifests:
        if any(leaf.old is not None for leaf in changed_leaves(manifest, redact(deepcopy(manifest)))):
            return ""
    return "---\n".join(dumped(manifest).decode() for manifest in manifests)
