"""Write and delete the files of a results directory without losing any of the user's.

The directory has a list in the format of sha256sum. A file is Stowplan's if the list has its name with its digest, and
any other file that is in the way moves to kept/N/. The list is on disk, and a line is added before its bytes are
written. So it holds for the processes of the runs too, and for a command that is killed.
"""

from __future__ import annotations

import io
import logging
import os
import shutil
from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import cached_property
from hashlib import file_digest, sha256
from itertools import count
from pathlib import Path
from typing import Any, BinaryIO, Final

from stowplan_autoscaling.base.text.one_line import one_line

from .atomic import is_draft, replace_file, replacing

LIST_FILE: Final = ".stowplan-digests"
KEPT_FOLDER: Final = "kept"

_UNNUMBERED: Final = f"{KEPT_FOLDER}/new"
"""All processes of a command move files here. The folder gets its number when the command ends."""
_SEPARATOR: Final = b"  "

_listed: set[Path] = set()
"""The directories of the `listing` blocks that this process is in."""


class ResultFiles:
    """The files of the nearest directory with a list, at or above `folder`. Without one, all count as Stowplan's.

    An instance reads the list once, so it serves one step. Its methods raise OSError.
    """

    def __init__(self, folder: Path) -> None:
        for root in (folder.absolute(), *folder.absolute().parents):
            self._root, self._has_list = root, (root / LIST_FILE).is_file()
            if self._has_list or root.name == "..":
                break

    def is_ours(self, path: Path) -> bool:
        """Return whether Stowplan wrote a file, and nobody has changed it."""
        if not self._has_list or is_draft(path):
            return True
        return path.is_file() and not path.is_symlink() and self._line(path, _digest(path)) in self._lines

    def add(self, path: Path, digest: str) -> None:
        """List a file with the digest of the bytes that it is about to have."""
        if self._has_list and (line := self._line(path, digest)) not in self._lines:
            self._lines.add(line)
            with (self._root / LIST_FILE).open("ab") as file:
                file.write(line + b"\n")

    @contextmanager
    def replacing(self, path: Path, *, is_durable: bool = True) -> Iterator[BinaryIO]:
        """Return a file that becomes `path` when the block ends."""
        path.parent.mkdir(parents=True, exist_ok=True)
        if self._has_list and path.is_symlink():
            self.move_aside(path)
        with replacing(path, is_durable=is_durable) as file:
            yield file
            if self._has_list:
                file.flush()
                if os.path.lexists(path) and not self.is_ours(path):
                    self.move_aside(path)
                self.add(path, _digest(Path(file.name)))

    def write(self, path: Path, data: bytes, *, is_durable: bool = True) -> None:
        """Write a file in one step, unless it has these contents already."""
        if has_contents(path, data):
            self.add(path, sha256(data).hexdigest())
            return
        with self.replacing(path, is_durable=is_durable) as file:
            file.write(data)

    def growing(self, path: Path, buffer_size: int) -> BinaryIO:
        """Create a file that others can read while it is written."""
        path.parent.mkdir(parents=True, exist_ok=True)
        return io.BufferedWriter(_GrowingFile(path, self), buffer_size)

    def remove(self, paths: Iterable[Path], *, but: Container[Path] = ()) -> None:
        """Delete Stowplan's files at or below some paths, and move the others aside. Empty folders go too."""
        for path in list(paths):
            if path in but or not os.path.lexists(path):
                continue
            if path.is_dir() and not path.is_symlink():
                self.remove(path.iterdir(), but=but)
                with suppress(OSError):
                    path.rmdir()
            elif self.is_ours(path):
                path.unlink()
            else:
                self.move_aside(path)

    def move_aside(self, path: Path) -> None:
        """Move a file to this command's folder in kept/."""
        target = self._root / _UNNUMBERED / path.absolute().relative_to(self._root)
        if os.path.lexists(target):
            self.announce_kept()
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.move(path, target)

    def disown(self, paths: Iterable[Path]) -> None:
        """Treat some files as the user's from now on. No other process may write meanwhile."""
        disowned = {path.absolute() for path in paths}
        if self._has_list and disowned:
            self._store(line for line in self._lines if self._path_in(line) not in disowned)

    def announce_kept(self) -> None:
        """Give the folder of the moved files the first free number, and tell the user."""
        unnumbered = self._root / _UNNUMBERED
        moved = sorted(path for path in unnumbered.rglob("*") if path.is_symlink() or not path.is_dir())
        if not moved:
            return
        folders = (unnumbered.with_name(str(number)) for number in count(1))
        folder = unnumbered.rename(next(folder for folder in folders if not os.path.lexists(folder)))
        what = moved[0].relative_to(unnumbered).as_posix()
        if len(moved) > 1:
            what += f" and {len(moved) - 1:,} more"
        if folder.is_relative_to(Path.cwd()):
            folder = folder.relative_to(Path.cwd())
        logging.getLogger("stowplan").warning(one_line(f"stowplan: moved {what} to {folder}, in case you need that"))

    def shorten_list(self) -> None:
        """Keep one line for each file that is still there. No other process may write meanwhile."""
        by_path: dict[Path, set[bytes]] = defaultdict(set)
        for line in self._lines:
            by_path[self._path_in(line)].add(line)
        present: set[bytes] = set()
        for path, lines in by_path.items():
            if path.is_file():
                present |= lines if len(lines) == 1 else lines & {self._line(path, _digest(path))}
        self._store(present)

    @cached_property
    def _lines(self) -> set[bytes]:
        return set((self._root / LIST_FILE).read_bytes().splitlines())

    def _store(self, lines: Iterable[bytes]) -> None:
        self._lines = set(lines)
        data = b"".join(line + b"\n" for line in sorted(self._lines))
        if not has_contents(self._root / LIST_FILE, data):
            replace_file(self._root / LIST_FILE, data)

    def _line(self, path: Path, digest: str) -> bytes:
        name = path.absolute().relative_to(self._root).as_posix()
        return digest.encode() + _SEPARATOR + os.fsencode(name)

    def _path_in(self, line: bytes) -> Path:
        return self._root / os.fsdecode(line.partition(_SEPARATOR)[2])


class _GrowingFile(io.FileIO):
    """A new file that is listed again before each write."""

    def __init__(self, path: Path, files: ResultFiles) -> None:
        self._path, self._files, self._hash = path, files, sha256()
        files.add(path, self._hash.hexdigest())
        super().__init__(path, "xb")

    def write(self, data: Any) -> int:
        self._hash.update(data)
        self._files.add(self._path, self._hash.hexdigest())
        return super().write(data)


@contextmanager
def listing(folder: Path) -> Iterator[None]:
    """List what is written into a locked folder, and say at the end what was moved. Raises OSError.

    Inside another such block, a folder belongs to the list of that one.
    """
    root = folder.resolve()
    if not _listed.isdisjoint((root, *root.parents)):
        yield
        return
    if not (root / LIST_FILE).exists():
        (root / LIST_FILE).touch()
    _listed.add(root)
    try:
        yield
    finally:
        _listed.remove(root)
        # If this fails, the next command does it.
        with suppress(OSError):
            files = ResultFiles(root)
            files.announce_kept()
            files.shorten_list()


def write_result(path: Path, data: bytes) -> None:
    """Write one file of the results. Raises OSError."""
    ResultFiles(path.parent).write(path, data)


def write_files(root: Path, files: Mapping[str, bytes]) -> None:
    """Write files below `root`. A large cluster has thousands, so none waits for the disk. Raises OSError."""
    results = ResultFiles(root)
    for name, data in files.items():
        results.write(root / name, data, is_durable=False)


def remove_results(root: Path, *names: str) -> None:
    """Clear files and folders below `root`, as `ResultFiles.remove` does. Raises OSError."""
    ResultFiles(root).remove(root / name for name in names)


def inputs_in(folder: Path, inputs: Iterable[str]) -> set[Path]:
    """Return the files and folders of a command's input that lie in `folder`, as paths that begin with it."""
    resolved = (Path(path).resolve() for path in inputs)
    return {folder / path.relative_to(folder.resolve()) for path in resolved if path.is_relative_to(folder.resolve())}


def has_contents(path: Path, data: bytes) -> bool:
    """Return whether a file has just these bytes. Raises OSError."""
    return path.is_file() and path.stat().st_size == len(data) and path.read_bytes() == data


def _digest(path: Path) -> str:
    with path.open("rb") as file:
        return file_digest(file, "sha256").hexdigest()
