"""Find the local files that a kustomization reads, and the kustomizations of a repository that include a path."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.encoding import text_of
from stowplan_autoscaling.inputs.formats.yaml_reader import read_yaml

KUSTOMIZATIONS: Final = ("kustomization.yaml", "kustomization.yml", "Kustomization")
MANIFEST_SUFFIXES: Final = frozenset({".yaml", ".yml", ".json"})

_INCLUDING: Final = ("resources", "bases", "components")
_PATCHING: Final = ("patches", "patchesStrategicMerge", "patchesJson6902", "configMapGenerator", "helmCharts")
"""These name single files, such as patches and Helm values."""
_PLUGINS: Final = ("transformers", "generators")
"""The configuration of a built-in plugin may name more files."""
_LONGEST_PATH: Final = 1000
_MOST_FOLDERS: Final = 10_000
"""Outside Git, the search for kustomizations may begin in a home directory, so it ends after so many folders."""


def kustomization_in(folder: Path) -> Path | None:
    """Return the kustomization file of a folder, if it has one."""
    return next((folder / name for name in KUSTOMIZATIONS if (folder / name).is_file()), None)


def documents_in(data: bytes, source: str) -> list[Any]:
    """Return the documents of a file. Raises InputError."""
    return [document.value for document in read_yaml(text_of(data, source).encode(), source)]


def files_read_by(folder: Path) -> dict[Path, Path]:
    """Return the local files that rendering a folder may read: the real path of each, by the path that names it."""
    files: dict[Path, Path] = {}

    def visit(named: Path, real: Path, parents: tuple[Path, ...]) -> None:
        file = kustomization_in(real)
        if file is None or real in parents or named / file.name in files:
            return
        files[named / file.name] = file.resolve()
        value = readable_documents(file)
        plugins = [real / text for key in _PLUGINS for text in _texts(at(value[0] if value else None).get(key))]
        for text in _texts([value, *(readable_documents(plugin) for plugin in plugins if os.path.isfile(plugin))]):  # noqa: PTH113
            path = Path(os.path.normpath(named / text))
            # Unlike those of Path, these tests do not raise for text that is too long for a name.
            if os.path.isfile(real / text):  # noqa: PTH113
                files[path] = (real / text).resolve()
            elif os.path.isdir(real / text):  # noqa: PTH112
                visit(path, (real / text).resolve(), (*parents, real))

    visit(folder, folder, ())
    return files


def folders_under(root: Path) -> Iterator[tuple[Path, list[str], list[str]]]:
    """Walk a tree in a fixed order, without hidden folders. The caller may empty the list of subfolders."""
    for folder, subfolders, names in os.walk(root):
        subfolders[:] = sorted(name for name in subfolders if not name.startswith(".") and name != "node_modules")
        yield Path(folder), subfolders, sorted(names)


def git_root(path: Path) -> Path | None:
    """Return the root of the Git work tree that holds a resolved path."""
    return next((parent for parent in (path, *path.parents) if (parent / ".git").exists()), None)


def search_root(path: Path) -> Path:
    """Return the Git work tree around a path, or else the working directory if that holds it, or else its parent."""
    here = Path.cwd().resolve()
    return git_root(path) or (here if here in path.parents else path.parent)


class Includes:
    """Which kustomizations include which paths, in a repository."""

    def __init__(self, root: Path) -> None:
        self._includers: dict[Path, set[Path]] = defaultdict(set)
        for parent, _, names in islice(folders_under(root), None if git_root(root) else _MOST_FOLDERS):
            for name in set(names).intersection(KUSTOMIZATIONS):
                for value in readable_documents(parent / name):
                    for text in _texts([at(value).get(key) for key in _INCLUDING]):
                        self._includers[(parent / text).resolve()].add(parent)
                    for text in _texts([at(value).get(key) for key in _PATCHING]):
                        if os.path.isfile(parent / text):  # noqa: PTH113
                            self._includers[(parent / text).resolve()].add(parent)

    def of(self, path: Path) -> list[Path]:
        """Return the folders whose kustomization lists a path."""
        return sorted(self._includers.get(path, ()))

    def above(self, folder: Path) -> list[Path]:
        """Return the kustomizations that build on a folder. One that only collects its own subfolders does not."""
        found = []
        for includer in self.of(folder):
            found += self.above(includer) if includer in folder.parents else [includer]
        return found

    def sharing(self, path: Path) -> list[Path]:
        """Return the several kustomizations that include a path, directly or through one other, or an empty list."""
        seen = {path}
        while len(includers := self.of(path)) == 1 and includers[0] not in seen:
            path = includers[0]
            seen.add(path)
        return includers if len(includers) > 1 else []

    def outside(self, folder: Path, file: Path) -> list[Path]:
        """Return the kustomizations that include a file of a folder, but not by way of that folder."""
        pending = [file, *(parent for parent in file.parents if folder in parent.parents)]
        seen, found = {folder, *pending}, set()
        while pending:
            for includer in set(self.of(pending.pop())) - seen:
                seen.add(includer)
                if includer.is_relative_to(folder):
                    pending.append(includer)
                else:
                    found.add(includer)
        return sorted(found)


def readable_documents(file: Path) -> list[Any]:
    """Return the documents of a file, or none if it is broken. Kustomize names the fault if it needs the file."""
    try:
        return [document.value for document in read_yaml(text_of(file.read_bytes(), "").encode(), "", is_lenient=True)]
    except (InputError, OSError):
        return []


def _texts(value: Any) -> Iterator[str]:
    """Yield the strings in a value that may be paths. A generator names a file as KEY=PATH."""
    if isinstance(value, dict | list):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from _texts(inner)
    elif isinstance(value, str) and 0 < len(value) < _LONGEST_PATH and value.isprintable():
        yield value
        if path := value.partition("=")[2]:
            yield path
