"""Find the patches that `plan` has written, for the answer's next step."""

from __future__ import annotations

import shlex
from pathlib import Path

from stowplan_autoscaling.base.text.kubectl import UNKNOWN_CONTEXT
from stowplan_autoscaling.questions.answer.repeating import WrittenPatches
from stowplan_autoscaling.questions.patches.component import KUSTOMIZATION
from stowplan_autoscaling.questions.patches.folders import PATCHES_FOLDER, UNDO_FOLDER, named_components
from stowplan_autoscaling.questions.patches.groups.steps import SCRIPT_FILE

from .configuration_files import configuration_among


def written_patches(results: str) -> dict[str, WrittenPatches]:
    """Return the components in the results by the names of their candidates."""
    written = {}
    for name in sorted(named_components(results)):
        folder = Path(results, PATCHES_FOLDER, name)
        files = [file for file in folder.glob("*") if file.is_file() and file.name != KUSTOMIZATION]
        # A patch has its own command in its first line. Several may need an order, so they get none.
        command = _command_in(files[0]) if len(files) == 1 else ""
        script = SCRIPT_FILE if folder / SCRIPT_FILE in files else ""
        undo = str(Path(results, UNDO_FOLDER, name))
        written[name] = WrittenPatches(str(folder), undo, command, script, configuration_among(sorted(map(str, files))))
    return written


def _command_in(patch: Path) -> str:
    """Return a patch's command for the working folder, or "". The printer adds the context."""
    first = patch.read_text(errors="replace").partition("\n")[0]
    if not first.startswith("# kubectl "):
        return ""
    words = shlex.split(first.removeprefix("# ").removesuffix(shlex.join(UNKNOWN_CONTEXT)))
    return shlex.join(patch.as_posix() if word == patch.name else word for word in words)
