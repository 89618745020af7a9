"""This module defines spec.timeline and its file, which has the events that no simulated controller decides.

A day can have tens of thousands of changes, so they are in a JSON file and not in the Simulation itself. Times are
seconds since the file's own `start`, and objects are named as in results: Deployment shop/web.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from .base import Part, needed

MOST_CHANGES: Final = 2_000_000
PENDING_AT_START: Final = -1.0
"""A pod that was Pending when the window began arrives at this time, after those that were running."""
GONE: Final = "stowplan.io/gone"
"""This label marks a workload that was deleted in the window. It is replayed, but there is nothing to change in it."""

_Amount = Annotated[float, msgspec.Meta(ge=0, le=1e15)]
_Seconds = Annotated[float, msgspec.Meta(ge=0, le=1e9)]
_Name = Annotated[str, msgspec.Meta(pattern=r"^[A-Za-z0-9]+ [^ /]+/[^ /]+$")]


class TimelineSpec(Part):
    """Recorded changes that every candidate replays. `stowplan plan` writes them."""

    file: str = needed(
        "A JSON file, relative to this file, with deploys, scaling by hand, one-off pods, lost nodes and edits.",
        min_length=1,
        max_length=4096,
    )


class _Change(
    msgspec.Struct, tag_field="op", frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True
):
    at: Annotated[float, msgspec.Meta(ge=-1e9, le=1e9)]


class Scale(_Change, tag="scale", frozen=True, kw_only=True):
    """A workload gets these replicas. One that does not exist has none; a CronJob that exists has one."""

    workload: _Name
    replicas: Annotated[int, msgspec.Meta(ge=0, le=1_000_000)]


class Rollout(_Change, tag="rollout", frozen=True, kw_only=True):
    """A workload's pods are replaced, as by `kubectl rollout restart`."""

    workload: _Name


class Edit(_Change, tag="edit", frozen=True, kw_only=True):
    """From now on an HPA or a workload differs from today's by this patch. Only the backtest replays it."""

    object: _Name
    patch: dict[str, Any]


class RunPod(_Change, tag="pod", frozen=True, kw_only=True):
    """A pod is created, and runs for `seconds` once it has a node. It uses `cpu` cores and `memory` bytes.

    A pod that was running at the start begins on `node`, if it fits there. `waited` is how long the real pod waited
    for a node: the backtest compares with it, and no run uses it.
    """

    template: str
    seconds: _Seconds
    cpu: _Amount = 0.0
    memory: _Amount = 0.0
    node: str = ""
    waited: _Seconds | None = None
    waited_on_node: _Seconds = 0.0
    """The part of `waited` in which its new node existed, and had taken no such pod yet."""
    elapsed: _Seconds = 0.0
    """How long it has run before `at`. A retry has to repeat that too."""
    growth: tuple[tuple[_Seconds, _Amount], ...] = ()
    """It uses less than `memory` at first: each pair has the seconds of its run until which it uses so many bytes."""


class LoseNode(_Change, tag="loseNode", frozen=True, kw_only=True):
    """A node fails for `seconds`, or for good. If the run does not have it, the oldest one of `pool` fails.

    With `spot` it is reclaimed instead, so a run without spot nodes in that pool loses none. A `sudden`
    interruption has no notice, so nothing drains the node first.
    """

    node: str
    pool: str = ""
    spot: bool = False
    seconds: _Seconds | None = None
    sudden: bool = False


Change = Scale | Rollout | Edit | RunPod | LoseNode


class PodTemplate(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """A PodTemplate has the metadata and spec of one-off pods, and the workload that results count them for."""

    workload: _Name
    pod: dict[str, Any]
    retries: Annotated[int, msgspec.Meta(ge=0)] | None = None
    """The backoffLimit or backoffLimitPerIndex of their Jobs, if the snapshot has one of them."""
    policy: dict[str, Any] | None = None
    """The podFailurePolicy of that Job."""


class TimelineFile(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, rename="camel"):
    """This is the whole file. Its recorded losses replace the interruptions of the first `spot_nodes` spot nodes."""

    start: str
    spot_nodes: Annotated[int, msgspec.Meta(ge=0)] = 0
    templates: dict[str, PodTemplate] = {}
    changes: Annotated[list[Change], msgspec.Meta(max_length=MOST_CHANGES)] = []
