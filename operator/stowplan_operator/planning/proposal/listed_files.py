"""Find the files of --base that its kustomizations apply."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Identity
from stowplan_autoscaling.cosim.loading.workloads.managers import APPLICATION, APPLICATION_SET, KUSTOMIZATION
from stowplan_autoscaling.questions.fitting.snapshot import Object
from stowplan_autoscaling.questions.patches.repository.kustomizations import KUSTOMIZATIONS

from .manifest_files import Files

_EDITS: Final = (
    "patches", "patchesJson6902", "patchesStrategicMerge", "replacements", "replicas", "namePrefix", "nameSuffix",
)  # fmt: skip
_DEPLOYERS: Final = frozenset({APPLICATION, APPLICATION_SET, KUSTOMIZATION})


def edits_other_files(value: Object) -> bool:
    """Return whether an object is a kustomization that may give its resources other sizes or names."""
    return _is_kustomization(value) and any(map(value.get, _EDITS))


def listed_files(files: Files, changed: Iterable[str]) -> Files:
    """Return the files without those that a kustomization above them leaves out.

    The kustomizations above a `changed` file count even if no other lists them.
    """
    paths = {source: _normalized(source) for source in files}
    kustomizations = {
        path.parent: value
        for source, path in paths.items()
        for value in files[source]
        if path.name in KUSTOMIZATIONS and _is_kustomization(value)
    }
    above_changes = {folder for source in changed for folder in paths[source].parents}
    outermost = {folder for folder in kustomizations if kustomizations.keys().isdisjoint(folder.parents)}
    listed = _reached_from(outermost | above_changes, kustomizations)
    objects = (value for source, path in paths.items() if path in listed for value in files[source])
    # A listed object of Flux or Argo CD may apply any subfolder.
    applies_subfolders = any(Identity.of(value)[:2] in _DEPLOYERS for value in objects)
    if applies_subfolders:
        listed = _reached_from(kustomizations, kustomizations)
    if any(edits_other_files(value) for folder, value in kustomizations.items() if folder in listed):
        return files
    applied = {}
    for source, path in paths.items():
        folders = [path.parent] if applies_subfolders else path.parents
        if path in listed or kustomizations.keys().isdisjoint(folders):
            applied[source] = files[source]
    return applied


def _reached_from(roots: Iterable[Path], kustomizations: Mapping[Path, Object]) -> set[Path]:
    pending, reached = list(roots), set()
    while pending:
        path = pending.pop()
        if path in kustomizations and path not in reached:
            for names in map(kustomizations[path].get, ("resources", "bases", "components")):
                if isinstance(names, list):
                    pending += [_normalized(path / str(name)) for name in names]
        reached.add(path)
    return reached


def _normalized(path: str | Path) -> Path:
    return Path(os.path.normpath(Path(path).absolute()))


def _is_kustomization(value: Object) -> bool:
    return str(value.get("apiVersion")).startswith("kustomize.config.")
