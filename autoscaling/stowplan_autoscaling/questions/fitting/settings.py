"""The settings of a fit."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from stowplan_autoscaling.inputs.spec.option_terms import WRITTEN_NAME
from stowplan_autoscaling.inputs.spec.recording import Gap

from .levels.reducing import Weeks

if TYPE_CHECKING:
    from stowplan_scheduler.framework.handle import PluginFactory


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """These are the settings of a fit. `prices` and `catalog` are the contents of the user's own files.

    Errors call the snapshot `source`, and those files `prices_source` and `catalog_source`. With `all_rows`, runs write
    every row of every sample.
    """

    name: str = WRITTEN_NAME
    source: str = "the snapshot"
    seeds: int = 3
    all_rows: bool = False
    keeps_placement: bool = False
    """Pods begin where they are today, as a drill needs them, and not where they were at the start of the window."""
    keeps_load: bool = False
    """The load is the snapshot's, and a history gives only prices and owners."""
    bills: bool = True
    """The directory also says who pays for the nodes."""
    surveys_nodes: bool = False
    """Without a change, the directory also says what keeps each node of the snapshot."""
    asked_pods: Sequence[str] = ()
    """The survey also says where these pods, given as namespace/name, would fit."""
    prices: bytes | None = None
    catalog: bytes | None = None
    prices_source: str | None = None
    catalog_source: str | None = None
    price_fields: Mapping[str, Any] = field(default_factory=dict)
    """Fields of a Simulation's spec that set prices, such as instanceTypes. They price the recording too."""
    warnings: Sequence[str] = ()
    notes: Sequence[str] = ()
    """Warnings that differ between two questions about one history, and must not make `current` run again."""
    third_party: Mapping[str, PluginFactory] = field(default_factory=dict)
    gaps: Sequence[Gap] = ()
    weeks: Weeks | None = None
    """If set, the directory also has the levels from which the usual peak is found."""
