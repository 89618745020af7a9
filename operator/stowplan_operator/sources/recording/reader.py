"""Read a recording. Each part is decoded and checked when it is asked for, and nothing is unpacked to disk."""

from __future__ import annotations

import gzip
import zlib
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from dataclasses import replace
from io import BufferedReader, BytesIO
from pathlib import Path
from typing import Any, Final, cast
from zipfile import ZIP_DEFLATED, ZIP_STORED, BadZipFile, ZipFile

import msgspec
import numpy as np

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.cosim.loading.schedulers.running import with_snapshot_data
from stowplan_autoscaling.inputs.config_maps import HELD_PROFILES
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.formats.sources import MAX_JSON_BYTES, limit_or
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.questions.fitting import History, Series, Signal
from stowplan_autoscaling.questions.fitting.lookback.reducing import LongHistory
from stowplan_autoscaling.questions.fitting.lookback.windows import history_since, usage_since
from stowplan_autoscaling.questions.fitting.output import duration, timestamp
from stowplan_autoscaling.questions.fitting.snapshot import Object
from stowplan_operator.resources.running_spec import HELD_BACK
from stowplan_operator.sources.snapshot.writing import SnapshotResult

from .contents import Days
from .layout import CLUSTER, INDEX, SCHEMA, SCHEMA_FAMILY, Header, Index, Line, ObjectList, StoredUsage, Window

SUFFIX: Final = ".stowplan"

_ZIP: Final = b"PK\x03\x04"
_GZIP: Final = b"\x1f\x8b"
_LFS_POINTER: Final = b"version https://git-lfs"
_DAY: Final = 86_400
_OLD_DAYS: Final = 2
"""A nightly recording reaches this age only if the job has failed."""
_MOST_UNPACKED: Final = 8 * 10**9
"""Three days of 10,000 workloads take about 5 GB. Series are read line by line, and one day at a time."""
_MOST_STEPS: Final = 100_000
_LONGEST_LINE: Final = 50 * _MOST_STEPS


def is_recording(path: str) -> bool:
    """Return whether the file is meant as a recording rather than a plain snapshot. A pipe is not read."""
    try:
        if not Path(path).is_file():
            return False
        with Path(path).open("rb") as file:
            start = file.read(len(_ZIP))
        if start.startswith(_GZIP):
            with gzip.open(path) as packed:
                return packed.read(len(_ZIP)) == _ZIP
    except (OSError, EOFError, zlib.error):
        return False
    return start == _ZIP or (path.endswith(SUFFIX) and not start.startswith(b"{"))


class Recording:
    """An opened recording, whose latest window is from `start` to `end`. Every method raises InputError."""

    def __init__(self, path: str) -> None:
        self.path = path
        self._archive = self._open()
        self._index = self._read_index()
        self.start, self.end = self._index.windows[0].start, self._index.windows[0].end
        self.lookback = self._index.usage.lookback if self._index.usage else self.end - self.start
        self.taken = self._index.taken
        self.has_levels = self._index.levels is not None
        self.levels_failure = one_line(self._index.levels_failure)
        self.has_usage = self._index.usage is not None
        self.server_digest = self._index.server

    def objects(self) -> list[Object]:
        """Return the objects of the snapshot."""
        with self._decoding(CLUSTER):
            objects = msgspec.json.decode(self._read(CLUSTER), type=ObjectList).items
        if not all(isinstance(each.get("kind"), str) for each in objects):
            raise self._damaged(f"{CLUSTER}: an object has no kind")
        # Recordings of 0.18.0 and earlier name these profiles only in their notes.
        before, after = HELD_BACK.split("{}")
        held = [note.removeprefix(before).removesuffix(after) for note in self._index.notes if note.endswith(after)]
        return with_snapshot_data(objects, {HELD_PROFILES: held} if held else {})

    def listing(self) -> SnapshotResult:
        """Return what the snapshot lacks."""
        return SnapshotResult(forbidden=self._index.forbidden, absent=self._index.absent, notes=self._index.notes)

    @property
    def is_generated(self) -> bool:
        """Return whether the recording describes no real cluster."""
        return self._index.generated

    def age_warning(self, now: float) -> str | None:
        """Return the line that an answer carries if the recording is old at this Unix time."""
        days = int(now - self.taken) // _DAY
        if days < _OLD_DAYS or self._index.generated:
            return None
        return (
            f"the recording is {days:,} days old (taken at {timestamp(self.taken)}) and lacks what has changed since. "
            "Record again with `stowplan snapshot --history`"
        )

    def history(self, start: int, end: int) -> History:
        """Return the history of a recorded window, or of its latest part."""
        for window in self._index.windows:
            if window.start <= start and window.end == end:
                return history_since(self._history(window), start)
        raise self._error(
            f"holds the {duration(self.end - self.start)} before {timestamp(self.end)}, not the "
            f"{duration(end - start)} before {timestamp(end)}: leave out --history and --end, or record that window"
        )

    def latest(self, signals: Collection[Signal]) -> History:
        """Return some signals of the latest window, without decoding the others."""
        window, wanted = self._index.windows[0], {signal.name.lower() for signal in signals}
        members = {name: member for name, member in window.members.items() if name in wanted}
        return self._history(msgspec.structs.replace(window, members=members))

    def levels(self, end: int) -> History | None:
        """Return the series of the two weeks before a Unix time, or None if they were not recorded."""
        levels = self._index.levels
        return self._history(levels) if levels is not None and levels.end == end else None

    def days(self, lookback: int, end: int, *, picks: bool) -> Days:
        """Return the days that were chosen from the lookback, or only the latest window without `picks`."""
        days = self._usage().days
        if lookback > self.lookback or end != self.end:
            raise self._error(
                f"holds a lookback of {duration(self.lookback)} before {timestamp(self.end)}: leave out --lookback, "
                "--history and --end, or record with them"
            )
        if lookback < self.lookback:
            # The days were chosen from all of the lookback, so one of them may be older than this part.
            first = max(days.first, end - lookback)
            typical, peak = (day if day and day - _DAY >= first else None for day in (days.typical, days.peak))
            typical = typical or end
            days = Days(first=first, typical=typical, peak=None if peak == typical else peak)
        return days if picks else replace(days, typical=self.end, peak=None)

    def long_history(self, first: int = 0) -> LongHistory:
        """Return the usage of the lookback, from the Unix time `first` on."""
        usage = self._usage()
        found: dict[str, Any] = {
            name: self._series(usage.members[name]) if name in usage.members else [] for name in LongHistory._fields
        }
        found["owners"] = self._history(usage.owners)
        return usage_since(LongHistory(**found), first)

    def _usage(self) -> StoredUsage:
        if self._index.usage is None:
            raise self._error(
                "was kept by `stowplan plan` and lacks the usage that containers are sized from: "
                "record the cluster with `stowplan snapshot --history 24h --lookback 14d`"
            )
        return self._index.usage

    def _open(self) -> ZipFile:
        """Read the file into memory, so that a job may replace it while it is in use."""
        limit = limit_or(_MOST_UNPACKED)
        too_large = self._error(f"is larger than {limit:,} bytes unpacked, the limit; --max-input changes it")
        try:
            if Path(self.path).stat().st_size > limit:
                raise too_large
            data = Path(self.path).read_bytes()
        except OSError as error:
            raise self._error(f"cannot be read: {error.strerror}") from None
        if data.startswith(_GZIP):
            raise self._error("is a recording inside a gzip file: unpack it with gunzip")
        if data.startswith(_LFS_POINTER):
            raise self._error("is a Git LFS pointer, not the recording: run `git lfs pull`")
        try:
            archive = ZipFile(BytesIO(data))
        except (BadZipFile, ValueError, NotImplementedError):
            raise self._damaged("it is not a complete zip archive") from None
        if sum(each.file_size for each in archive.infolist()) > limit:
            raise too_large
        most = limit_or(MAX_JSON_BYTES)
        if any(member.file_size > most for member in archive.infolist()):
            raise self._error(f"has a member of more than {most:,} bytes unpacked, the limit; --max-input changes it")
        # Only for these two methods does zipfile stop unpacking at the size that a member declares.
        if any(each.compress_type not in {ZIP_STORED, ZIP_DEFLATED} for each in archive.infolist()):
            raise self._damaged("a member is compressed with another method than deflate")
        return archive

    def _read_index(self) -> Index:
        if INDEX not in self._archive.namelist():
            raise self._error(f"is a zip archive without {INDEX}: if it holds a recording or a snapshot, unpack it")
        with self._decoding(INDEX):
            data = self._read(INDEX)
            header = msgspec.json.decode(data, type=Header)
            if header.schema == SCHEMA:
                return msgspec.json.decode(data, type=Index)
        if not header.schema.startswith(SCHEMA_FAMILY):
            raise self._damaged(f"{INDEX}: schema must be {SCHEMA}")
        raise self._error(
            f"has the format {shown(header.schema)} of Stowplan {shown(header.version)}, and this release reads "
            f"{SCHEMA}: upgrade Stowplan, or record again with this release"
        )

    def _read(self, member: str) -> bytes:
        with self._archive.open(member) as file:
            return file.read(self._archive.getinfo(member).file_size)

    def _history(self, window: Window) -> History:
        if not 0 < window.end - window.start <= _MOST_STEPS * min(window.step, window.coarse_step):
            raise self._damaged(f"{INDEX}: a window must have 1 to {_MOST_STEPS:,} steps")
        with self._decoding(INDEX):
            gaps = tuple(map(Gap.model_validate, window.gaps))
        known = {signal.name.lower(): signal for signal in Signal}
        return History(
            start=window.start,
            end=window.end,
            step=window.step,
            coarse_step=window.coarse_step,
            rate_window=window.rate_window,
            scrape_interval=window.scrape_interval,
            warnings=tuple(window.warnings),
            gaps=gaps,
            signals={known[name]: self._series(member) for name, member in window.members.items() if name in known},
        )

    def _series(self, member: str) -> list[Series]:
        found = []
        with self._decoding(member), BufferedReader(cast("Any", self._archive.open(member))) as file:
            while text := file.readline(_LONGEST_LINE):
                line = msgspec.json.decode(text, type=Line)
                found.append(Series(line.labels, np.cumsum(line.deltas), np.array(line.values)))
        if any(len(each.times) != len(each.values) for each in found):
            raise self._damaged(f"{member}: a series must have one time for each value")
        return found

    @contextmanager
    def _decoding(self, member: str) -> Iterator[None]:
        try:
            yield
        except KeyError:
            raise self._damaged(f"{member} is missing") from None
        except (
            BadZipFile,
            zlib.error,
            EOFError,
            msgspec.DecodeError,
            ValueError,
            RuntimeError,
            OverflowError,
        ) as error:
            raise self._damaged(f"{member}: {error}") from None

    def _damaged(self, cause: str) -> InputError:
        return self._error(f"the recording is damaged ({one_line(cause[:200])}): copy it again, or record again")

    def _error(self, message: str) -> InputError:
        return InputError(self.path, "", "", message)
