"""Render a folder as it would be with some files replaced, without writing to it."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, Protocol

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.errors import InputError

from .kustomizations import MANIFEST_SUFFIXES, documents_in, files_read_by, folders_under, kustomization_in

NO_PROGRAM: Final = "neither kustomize nor kubectl is on PATH"

_SECONDS: Final = 120
_LONGEST_QUOTE: Final = 400

Drafts = Mapping[Path, bytes]
"""New contents of files, by their resolved paths."""


class RenderError(InputError):
    """A folder cannot be rendered."""


class Renderer(Protocol):
    """A folder that gives objects. `files` are the resolved paths of those that it reads."""

    folder: Path
    files: list[Path]

    def render(self, drafts: Drafts) -> list[Object]:
        """Return the objects that the folder would give with these drafts. Raises RenderError, OSError."""


def shown_path(path: Path) -> str:
    """Return a resolved path as the user would type it."""
    here = Path.cwd().resolve()
    return str(path.relative_to(here) if path.is_relative_to(here) else path)


def kustomize_command() -> list[str] | None:
    """Return the command that builds a kustomization, or None if no program for that is installed."""
    if program := shutil.which("kustomize"):
        return [program, "build"]
    program = shutil.which("kubectl")
    return [program, "kustomize"] if program else None


class Overlay:
    """A kustomization, which the real Kustomize renders from a copy of its files. No plugin is enabled."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._sources = files_read_by(folder)
        self.files = sorted(set(self._sources.values()))

    def render(self, drafts: Drafts) -> list[Object]:
        """Return the objects that the folder would give with these drafts. Raises RenderError, OSError."""
        command = kustomize_command()
        if command is None:
            raise self._error(NO_PROGRAM)
        with TemporaryDirectory(prefix="stowplan-") as temporary:
            root = Path(temporary).resolve()
            for named, real in ({path: path for path in drafts} | self._sources).items():
                copy = root / named.relative_to(named.anchor)
                copy.parent.mkdir(parents=True, exist_ok=True)
                copy.write_bytes(drafts[real] if real in drafts else real.read_bytes())
            # Flux lifts this restriction too, so an overlay may name a file outside its folder.
            command += [
                "--load-restrictor=LoadRestrictionsNone",
                str(root / self.folder.relative_to(self.folder.anchor)),
            ]
            try:
                done = subprocess.run(  # noqa: S603 - the program is the user's own, and no shell is involved
                    command, stdin=subprocess.DEVNULL, capture_output=True, timeout=_SECONDS, check=False,
                    env={**os.environ, "GIT_TERMINAL_PROMPT": "0"},
                )  # fmt: skip
            except subprocess.TimeoutExpired:
                raise self._error(f"Kustomize did not finish within {_SECONDS} s") from None
        if done.returncode:
            lines = done.stderr.decode(errors="replace").replace(str(root), "").splitlines()
            said = " ".join(line for line in lines if not line.startswith("# Warning"))
            raise self._error(said[-_LONGEST_QUOTE:] or f"Kustomize ended with exit code {done.returncode}")
        try:
            return list(objects_among(documents_in(done.stdout, "the output of Kustomize")))
        except InputError as error:
            raise self._error(str(error)) from None

    def _error(self, cause: str) -> RenderError:
        return RenderError(shown_path(self.folder), "", "", f"cannot be rendered: {cause}")


class PlainManifests:
    """A folder whose files are applied as they are. Subfolders with a kustomization or a chart are no part of it."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.unreadable: list[InputError] = []
        self.skipped: list[str] = []
        self._objects: dict[Path, list[Object]] = {}
        for parent, subfolders, names in folders_under(folder):
            if kustomization_in(parent) or "Chart.yaml" in names:
                form = "a Helm chart, so name its values file" if "Chart.yaml" in names else "a kustomization"
                self.skipped.append(f"{shown_path(parent)} is {form}")
                subfolders.clear()
                continue
            for file in (parent / name for name in names):
                if file.suffix in MANIFEST_SUFFIXES and file.is_file():
                    try:
                        objects = list(objects_among(documents_in(file.read_bytes(), shown_path(file))))
                    except InputError as error:
                        self.unreadable.append(error)
                    else:
                        self._objects[file.resolve()] = objects
        self.files = [file for file, objects in self._objects.items() if objects]

    def render(self, drafts: Drafts) -> list[Object]:
        """Return the objects that the folder would give with these drafts. Raises RenderError."""
        try:
            drafted = {file: list(objects_among(documents_in(data, shown_path(file)))) for file, data in drafts.items()}
        except InputError as error:
            raise RenderError(shown_path(self.folder), "", "", f"cannot be edited: {error}") from None
        return [value for objects in (self._objects | drafted).values() for value in objects]


def objects_among(documents: Iterable[Any]) -> Iterator[Object]:
    """Yield the Kubernetes objects among some documents, with the items of each List."""
    for value in map(at, documents):
        if isinstance(value.get("items"), list) and str(value.get("kind")).endswith("List"):
            yield from objects_among(value["items"])
        elif isinstance(value.get("kind"), str) and value.get("apiVersion") and at(value, "metadata").get("name"):
            yield dict(value)
