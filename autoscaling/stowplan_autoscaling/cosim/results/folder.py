"""A folder of results, written while a run goes on.

    summary.json            the report; "complete": false until the end
    events.jsonl            one JSON object per line
    pods.csv, attempts.csv  one line per pod, per attempt
    series/*.csv            workloads, services, autoscalers, nodes, cluster

At each checkpoint everything so far is on disk, and the summary says how far it goes. The bytes depend on the
simulation and its seed alone.
"""

from __future__ import annotations

import shutil
from contextlib import ExitStack
from pathlib import Path
from typing import BinaryIO, Final, Self

import msgspec

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.atomic import is_draft
from stowplan_autoscaling.inputs.formats.result_files import KEPT_FOLDER, LIST_FILE, ResultFiles, listing

from .lines import event_lines_of, lines_of
from .locking import locked
from .records import EVENTS_FILE, MEASURES_FILE, SUMMARY_FILE, TABLES, EventRecord, Row, header
from .report import SCHEMA, RunReport, report_bytes

_OURS: Final = (SUMMARY_FILE, EVENTS_FILE, MEASURES_FILE, *TABLES.values())
_PARQUET: Final = tuple(str(Path(name).with_suffix(".parquet")) for name in _OURS)
_PLACES: Final = frozenset(Path(name).parts[0] for name in (*_OURS, *_PARQUET))
"""What may stand in the folder of a run."""

_BUFFER: Final = 256 * 1024
_BATCH: Final = 512
"""So many rows of a table, or events, are written at once."""


class FolderSink:
    """Writes a folder. An earlier result in it is replaced; a folder with anything else is refused (InputError).

    A folder that `is_part` of a comparison's results uses their list of files.
    """

    def __init__(self, folder: str, *, is_part: bool = False) -> None:
        self._folder = Path(folder)
        with ExitStack() as stack:
            stack.enter_context(locked(self._folder))
            try:
                if not is_part:
                    _check(self._folder)
                    stack.enter_context(listing(self._folder))
                self._results = ResultFiles(self._folder)
                _clear(self._folder, self._results)
            except OSError as error:
                raise InputError(folder, "", "", f"cannot be written: {error.strerror}") from None
            self._held = stack.pop_all()
            """The lock and the open files."""
        self._files: dict[str, BinaryIO] = {}
        self._rows: dict[type[Row], list[Row]] = {table: [] for table in TABLES}
        """By table: those that are not written yet."""
        for table, name in TABLES.items():
            self._open(name).write(f"{','.join(header(table))}\n".encode())
        self._open(EVENTS_FILE)
        self._events: list[EventRecord] = []
        """Those that are not written yet."""

    def _open(self, name: str) -> BinaryIO:
        file = self._held.enter_context(self._results.growing(self._folder / name, _BUFFER))
        self._files[name] = file
        return file

    def row(self, row: Row) -> None:
        """A line of its table's file."""
        rows = self._rows[type(row)]
        rows.append(row)
        if len(rows) >= _BATCH:
            self._write(rows)

    def _write(self, rows: list[Row]) -> None:
        self._files[TABLES[type(rows[0])]].write(lines_of(rows))
        rows.clear()

    def _write_all(self) -> None:
        for rows in self._rows.values():
            if rows:
                self._write(rows)
        if self._events:
            self._write_events()

    def event(self, event: EventRecord) -> None:
        """A line of events.jsonl."""
        self._events.append(event)
        if len(self._events) >= _BATCH:
            self._write_events()

    def _write_events(self) -> None:
        self._files[EVENTS_FILE].write(event_lines_of(self._events))
        self._events.clear()

    def checkpoint(self, report: RunReport) -> None:
        """Everything so far is on disk, then the summary."""
        self._write_all()
        for file in self._files.values():
            file.flush()
        self._summarise(report)

    def finish(self, report: RunReport) -> None:
        """The same, and the files are closed."""
        self.checkpoint(report)
        self.close()

    def close(self) -> None:
        """Closes the files; the summary stays as it is. Does nothing after `finish`."""
        with self._held:
            self._write_all()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *failure: object) -> None:
        self.close()

    def _summarise(self, report: RunReport) -> None:
        self._results.write(self._folder / SUMMARY_FILE, report_bytes(report))


def copy_run(source: Path, folder: Path) -> None:
    """Copy the files of a run into a comparison's results, as if it had run there. Raises OSError."""
    results = ResultFiles(folder)
    if folder.exists():
        _clear(folder, results)
    # The summary comes last, because it marks the run as complete.
    for path in sorted(filter(Path.is_file, source.rglob("*")), key=lambda path: path.name == SUMMARY_FILE):
        target = folder / path.relative_to(source)
        with path.open("rb") as original, results.replacing(target, is_durable=False) as copy:
            shutil.copyfileobj(original, copy)


def _clear(folder: Path, results: ResultFiles) -> None:
    """Remove an earlier result from the folder. Raises OSError."""
    # From the first moment on, the folder says whose it is: who is killed now leaves one that can be used again.
    results.write(folder / SUMMARY_FILE, msgspec.json.encode({"schema": SCHEMA, "complete": False}))
    results.remove(folder / name for name in (*_OURS, *_PARQUET) if name != SUMMARY_FILE)


def _check(folder: Path) -> None:
    """Raise InputError if a folder has something else than the result of a run. Raises OSError."""
    found = sorted(path.name for path in folder.iterdir() if not is_draft(path))
    if LIST_FILE in found:
        found = [name for name in found if name not in {LIST_FILE, KEPT_FOLDER}]
    if found and not _is_result(folder, found):
        message = f"holds {found[0]} and no earlier result: name an empty or a new directory"
        raise InputError(str(folder), "", "", message)


def _is_result(folder: Path, names: list[str]) -> bool:
    try:
        summary = msgspec.json.decode((folder / SUMMARY_FILE).read_bytes())
    except (OSError, msgspec.DecodeError):
        # A damaged one, if nothing else is there but what runs write.
        return _PLACES.issuperset(names) and (SUMMARY_FILE in names or (folder / LIST_FILE).exists())
    return isinstance(summary, dict) and summary.get("schema") == SCHEMA


def read_summary(folder: str) -> RunReport:
    """The report of a folder. Raises OSError, msgspec.ValidationError."""
    return msgspec.json.decode((Path(folder) / SUMMARY_FILE).read_bytes(), type=RunReport)
