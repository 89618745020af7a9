"""The members of a recording's zip archive, as docs/reference/input-files.md describes them.

Series are stored under the names of `Signal` and of LongHistory's fields, so those names are part of the format. A
reader skips a name that it does not know, and finds no series for a name that the writer did not know.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

from msgspec import Meta, Struct, field

from .contents import Days

SCHEMA_FAMILY: Final = "stowplan.io/recording/"
SCHEMA: Final = f"{SCHEMA_FAMILY}v1"
INDEX: Final = "recording.json"
CLUSTER: Final = "cluster.json"

UnixTime = Annotated[int, Meta(ge=0, le=9 * 10**9)]
Seconds = Annotated[int, Meta(ge=1, le=366 * 86_400)]


class Line(Struct):
    """One series. The first of `deltas` is a Unix time, and each later one is the seconds since the sample before."""

    labels: dict[str, str]
    deltas: list[Annotated[float, Meta(ge=0, le=9 * 10**9)]]
    values: Annotated[list[Annotated[float, Meta(ge=0)]], Meta(min_length=1)]


class Window(Struct, rename="camel", kw_only=True):
    """A History. `members` names each signal's member of the archive."""

    start: UnixTime
    end: UnixTime
    step: Seconds
    coarse_step: Seconds
    rate_window: Seconds
    scrape_interval: Seconds
    warnings: list[str]
    gaps: list[dict[str, Any]]
    members: dict[str, str]


class StoredUsage(Struct, kw_only=True):
    """A Usage. `members` names the member of the archive for each field of its LongHistory."""

    lookback: Seconds
    days: Days
    owners: Window
    members: dict[str, str]


class Header(Struct, kw_only=True):
    """The fields of the index that every version has. `version` is the release that wrote the file."""

    schema: str
    version: str = ""


class Index(Header, kw_only=True):
    """The table of contents. `forbidden`, `absent` and `notes` say what the snapshot lacks."""

    taken: UnixTime
    forbidden: list[str]
    absent: list[str]
    notes: list[str]
    windows: Annotated[list[Window], Meta(min_length=1)]
    usage: StoredUsage | None
    generated: bool = False
    levels: Window | None = None
    levels_failure: str = field(default="", name="levelsFailure")
    """Why a query for `levels` failed, as a clause."""
    server: str = ""
    """The SHA-256 digest of the API server's address."""


class ObjectList(Struct):
    """The snapshot."""

    items: list[dict[str, Any]]
