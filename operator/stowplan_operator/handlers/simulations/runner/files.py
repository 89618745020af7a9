"""This module keeps a Simulation resource from reading files, because the operator's files include its credentials."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.sources import Format


class OwnFiles(Files):
    """This class reads only the files that the run itself wrote beside `source`, given by their relative names."""

    def __init__(self, source: str = "", names: Collection[str] = ()) -> None:
        super().__init__(source)
        self._own = {self.path(name) for name in names}

    def _check(self, path: str, field: str = "") -> None:
        if path not in self._own:
            raise InputError(
                "", "", field, "a Simulation in a cluster has no files: put the objects themselves into it"
            )

    def read(self, path: str) -> tuple[bytes, Format]:
        """Read one of the run's own files. Raises InputError for any other file."""
        self._check(path)
        return super().read(path)

    def note(self, path: str) -> None:
        """Note one of the run's own files. Raises InputError for any other file."""
        self._check(path)
        super().note(path)

    def expand(self, names: Iterable[str], field: str, source: str) -> Iterator[str]:
        """Yield paths of the run's own files, never expanding patterns or directories. Others raise InputError."""
        for index, name in enumerate(names):
            self._check(self.path(name), f"{field}[{index}]")
            yield self.path(name)
