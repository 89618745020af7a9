"""Reads CLUSTER arguments into one ClusterInput."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import BinaryIO

from .cluster_input import ClusterInput, Place
from .collect import Collector
from .documents import read_documents
from .errors import FieldError, InputError
from .formats.json_reader import WHOLE_BYTES
from .formats.sources import Format, Opened, Progress, find_files, open_source, size_of
from .openb import read_openb

_REPORT_EVERY = 1000


def load_cluster(
    sources: Sequence[str],
    *,
    max_input_bytes: int | None = None,
    stdin: BinaryIO | None = None,
    progress: Callable[[int, int], None] | None = None,
) -> ClusterInput:
    """Reads files, folders and standard input (`-`): manifests, dumps of kubectl, OpenB lists, in any mix.

    `max_input_bytes` replaces the limits on the size of each file after decompression (YAML and CSV 50 MB, JSON 1 GB).
    `progress` is told the bytes done and the bytes in all (0 where a size is not known).

    Raises InputError for whatever cannot be used.
    """
    files = find_files(sources, max_input_bytes)
    sizes = [size_of(name) for name in files]
    meter = Progress(progress, sum(sizes))
    collector = Collector()
    for name in files:
        with open_source(name, max_bytes=max_input_bytes, stdin=stdin, progress=meter) as opened:
            if opened.format is Format.CSV and name in sources:
                _load_csv(opened, collector, meter)
            else:
                _load_objects(opened, collector, meter, is_named=name in sources)
        meter.at(1.0)
    return collector.build(sources[0] if len(sources) == 1 else "input")


def _load_objects(opened: Opened, collector: Collector, meter: Progress, *, is_named: bool) -> None:
    if opened.format is Format.JSON and meter.size > WHOLE_BYTES:
        meter.reading = 1.0  # what is read is made into objects at once
    for document in read_documents(
        opened.stream,
        opened.name,
        opened.format,
        skip=None if is_named else collector.warn,
        progress=lambda done: meter.at((1 + done) / 2),
    ):
        collector.add(*document)


def _load_csv(opened: Opened, collector: Collector, meter: Progress) -> None:
    for count, (line, obj) in enumerate(read_openb(opened.stream, opened.name, collector.warn)):
        place = Place(opened.name, "line", line)
        kind = type(obj).__name__
        try:
            collector.add_object(kind, obj, place, dumped=True)
        except FieldError as error:
            raise InputError.of(str(place), f"{kind} {obj.metadata.name}", error) from None
        if count % _REPORT_EVERY == 0:
            meter.at(0.5)
