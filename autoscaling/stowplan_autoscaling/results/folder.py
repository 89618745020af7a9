"""A folder of results, written while a run goes on.

    summary.json            the report; "complete": false until the end
    events.jsonl            one JSON object per line
    pods.csv, attempts.csv  one line per pod, per attempt
    series/*.csv            workloads, services, autoscalers, nodes, cluster

At each checkpoint everything so far is on disk, and the summary says how far it goes. The bytes depend on the
simulation and its seed alone.
"""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path
from typing import BinaryIO, Final, Self

import msgspec

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.atomic import replacing

from .lines import event_lines_of, lines_of
from .locking import locked
from .records import EVENTS_FILE, MEASURES_FILE, SUMMARY_FILE, TABLES, EventRecord, Row, header
from .report import SCHEMA, RunReport, report_bytes

_OURS: Final = (SUMMARY_FILE, EVENTS_FILE, MEASURES_FILE, *TABLES.values())
_PARQUET: Final = tuple(str(Path(name).with_suffix(".parquet")) for name in _OURS)
_DRAFTS: Final = tuple(f"{name}.part" for name in (SUMMARY_FILE, MEASURES_FILE))
_PLACES: Final = frozenset(Path(name).parts[0] for name in (*_OURS, *_PARQUET, *_DRAFTS))
"""What may stand in the folder of a run."""

_BUFFER: Final = 256 * 1024
_BATCH: Final = 512
"""So many rows of a table, or events, are written at once."""


class FolderSink:
    """Writes a folder. An earlier result in it is replaced; a folder with anything else is refused (InputError)."""

    def __init__(self, folder: str) -> None:
        self._folder = Path(folder)
        with ExitStack() as stack:
            stack.enter_context(locked(self._folder))
            _claim(self._folder)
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
        path = self._folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        file = self._held.enter_context(path.open("wb", buffering=_BUFFER))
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
        replace_file(self._folder / SUMMARY_FILE, report_bytes(report))


def replace_file(path: Path, data: bytes) -> None:
    """In one step: a reader finds the old file or the new one, also after a power cut. Raises OSError."""
    with replacing(path) as file:
        file.write(data)


def _claim(folder: Path) -> None:
    """Removes an earlier result from the folder. Raises InputError."""
    try:
        found = sorted(path.name for path in folder.iterdir() if path.name not in _DRAFTS)
        if found and not _is_result(folder):
            raise InputError(
                str(folder), "", "", f"holds {found[0]} and no earlier result: name an empty or a new directory"
            )
        # From the first moment on, the folder says whose it is: who is killed now leaves one that can be used again.
        replace_file(folder / SUMMARY_FILE, msgspec.json.encode({"schema": SCHEMA, "complete": False}))
        for name in {*_OURS, *_PARQUET, *_DRAFTS} - {SUMMARY_FILE}:
            (folder / name).unlink(missing_ok=True)
    except OSError as error:
        raise InputError(str(folder), "", "", f"cannot be written: {error.strerror}") from None


def _is_result(folder: Path) -> bool:
    try:
        summary = msgspec.json.decode((folder / SUMMARY_FILE).read_bytes())
    except OSError:
        return False
    except msgspec.DecodeError:
        # A damaged one, if nothing else is there but what runs write.
        return _PLACES.issuperset(path.name for path in folder.iterdir())
    return isinstance(summary, dict) and summary.get("schema") == SCHEMA


def read_summary(folder: str) -> RunReport:
    """The report of a folder. Raises OSError, msgspec.ValidationError."""
    return msgspec.json.decode((Path(folder) / SUMMARY_FILE).read_bytes(), type=RunReport)
