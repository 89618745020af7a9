"""Find the patches that `plan` has written, for the answer's next step."""

from __future__ import annotations

import shlex
from pathlib import Path

from stowplan_autoscaling.edits.component import KUSTOMIZATION
from stowplan_autoscaling.edits.folders import PATCHES_FOLDER, UNDO_FOLDER, named_components
from stowplan_autoscaling.edits.groups.steps import SCRIPT_FILE
from stowplan_autoscaling.experiment.wording.repeating import WrittenPatches


def written_patches(results: str) -> dict[str, WrittenPatches]:
    """Return the components in the results by the names of their candidates."""
    written = {}
    for name in sorted(named_components(results)):
        folder = Path(results, PATCHES_FOLDER, name)
        files = [file for file in folder.glob("*") if file.is_file() and file.name != KUSTOMIZATION]
        # A patch has its own command in its first line. Several may need an order, so they get none.
        first = files[0].read_text(errors="replace").partition("\n")[0] if len(files) == 1 else ""
        command = f"(cd {shlex.quote(str(folder))} && {first[2:]})" if first.startswith("# kubectl ") else ""
        script = SCRIPT_FILE if folder / SCRIPT_FILE in files else ""
        written[name] = WrittenPatches(str(folder), str(Path(results, UNDO_FOLDER, name)), command, script)
    return written
