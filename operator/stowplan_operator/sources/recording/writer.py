"""Write a recording. The same contents give the same bytes."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from typing import IO
from zipfile import ZIP_DEFLATED, ZipFile

import msgspec
import numpy as np

from stowplan_autoscaling.questions.fitting import History, Series
from stowplan_scheduler import __version__

from .contents import Contents, Usage
from .layout import CLUSTER, INDEX, SCHEMA, Index, Line, StoredUsage, Window


def write_recording(contents: Contents, out: IO[bytes]) -> None:
    """Write a recording to an open file. Raises OSError."""
    with ZipFile(out, "w", ZIP_DEFLATED) as archive:
        cluster = {"apiVersion": "v1", "kind": "List", "items": contents.objects}
        _add(archive, CLUSTER, [json.dumps(cluster, separators=(",", ":"), default=str).encode()])
        index = Index(
            schema=SCHEMA,
            version=__version__,
            taken=contents.taken,
            generated=contents.is_generated,
            server=contents.server_digest,
            forbidden=contents.listing.forbidden,
            absent=contents.listing.absent,
            notes=contents.listing.notes,
            windows=[_add_window(archive, f"history-{number}", each) for number, each in enumerate(contents.histories)],
            usage=None if contents.usage is None else _add_usage(archive, contents.usage),
            levels=None if contents.levels is None else _add_window(archive, "levels", contents.levels),
            levels_failure=contents.levels_absence if contents.levels_failed else "",
        )
        _add(archive, INDEX, [msgspec.json.format(msgspec.json.encode(index))])


def _add_usage(archive: ZipFile, usage: Usage) -> StoredUsage:
    series = usage.history._asdict()
    return StoredUsage(
        lookback=usage.lookback,
        days=usage.days,
        owners=_add_window(archive, "usage/owners", series.pop("owners")),
        members=_add_series(archive, "usage", series),
    )


def _add_window(archive: ZipFile, folder: str, history: History) -> Window:
    return Window(
        start=history.start,
        end=history.end,
        step=history.step,
        coarse_step=history.coarse_step,
        rate_window=history.rate_window,
        scrape_interval=history.scrape_interval,
        warnings=list(history.warnings),
        gaps=[each.model_dump(mode="json", by_alias=True) for each in history.gaps],
        members=_add_series(archive, folder, {signal.name.lower(): each for signal, each in history.signals.items()}),
    )


def _add_series(archive: ZipFile, folder: str, named: Mapping[str, Sequence[Series]]) -> dict[str, str]:
    """Add one member for each name, and return their paths."""
    members = {name: f"{folder}/{name}.jsonl" for name in named}
    for name, member in members.items():
        _add(archive, member, map(_encoded, named[name]))
    return members


def _encoded(series: Series) -> bytes:
    deltas = np.diff(series.times, prepend=0.0)
    return msgspec.json.encode(Line(dict(series.labels), deltas.tolist(), series.values.tolist()))


def _add(archive: ZipFile, member: str, lines: Iterable[bytes]) -> None:
    with archive.open(member, "w", force_zip64=True) as file:
        for line in lines:
            file.write(line + b"\n")
