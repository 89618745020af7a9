"""Name a setting in a message as its reader gives it: as an option, in a Simulation file, or in a resource.

A message has a `Term` where it names a setting, as in f"shorten {Term.HISTORY}". Build it when it is needed, and not
in a constant, because the reader is only known then.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from enum import Enum
from typing import Final

_HAS_RESOURCE: Final = ContextVar("has_resource", default=False)
_KNOWS_FIELDS: Final = ContextVar("knows_fields", default=True)


class Term(Enum):
    """A setting's option, its name for a Simulation resource, and its name for a file if that is not the option."""

    PRICES = "--prices", "the chart's simulations.prices.book", "spec.prices.file"
    CATALOG = "--catalog", "the chart's simulations.prices.catalog", "spec.instanceTypesFile"
    INSTANCE_TYPES = "--catalog", "spec.instanceTypes", "spec.instanceTypes"
    PROFILES = "--scheduler-config", "spec.schedulerProfiles.configuration", "spec.schedulerProfiles"
    BOOT_TIME = (
        "spec.provider.boot.median in the simulation.yaml of the results, and run that file",
        "spec.provider.boot.median",
        "spec.provider.boot.median",
    )

    SET = "--set", "spec.change.set"
    MANIFESTS = "-f", "spec.change.manifests"
    BASE = "--base", "spec.change.base"
    PATCH = "--patch", "spec.change.patches"
    NAMESPACE = "--namespace", "spec.change.namespace"
    SCHEDULER_FOR = "--scheduler-for", "`stowplan plan --scheduler-for`"

    FAIL_ON = "--fail-on", "spec.change.failOn"
    MAX_COST_INCREASE = "--max-cost-increase", "spec.change.maxCostIncrease"

    HISTORY = "--history", "spec.duration"
    WINDOW = "--end, --history", "spec.duration"
    DURATION = "--end, --history", "spec.duration", "--end, --history, spec.duration"
    END = "--end", "`stowplan plan --end`"
    NO_PEAK = "--no-peak", "spec.run.live.peak: false"
    MIN_HISTORY = "--min-history", "spec.run.live.minHistory:"
    SEEDS = "--seeds", "spec.seeds"
    CLUSTER_LABEL = "--cluster-label", "spec.run.live.clusterLabels"
    REQUEST_METRIC = "--request-metric", "`stowplan plan --request-metric`"
    MAX_INPUT = "--max-input", "`stowplan plan --max-input`"
    FACTOR = "--factor", "`stowplan drill --factor`"
    DRILL = "`stowplan drill -f` on the simulation.yaml of the results", "`stowplan drill --patch` on the patches"

    LOOKBACK = "--lookback", "spec.run.tune.lookback"
    ONLY = "--only", "spec.run.tune.only"
    SKIP = "--skip", "spec.run.tune.skip"
    ALLOW = "--allow", "spec.run.tune.allow"
    INCLUDE = "--include", "spec.run.tune.include"
    LOWER_LIMITS = "--lower-limits", "spec.run.tune.lowerLimits"
    NO_REPAIRS = "--no-repairs", "spec.run.tune.repairs: false"
    BUDGET = "--budget", "spec.run.tune.budget"

    def __init__(self, option: str, in_resource: str, in_file: str = "") -> None:
        self._option = option
        self._in_resource = in_resource
        self._in_file = in_file or option

    def __str__(self) -> str:
        if _HAS_RESOURCE.get():
            return self._in_resource
        return self._in_file if _KNOWS_FIELDS.get() else self._option


def field_advice(text: str) -> str:
    """Return advice about a field that has no option, or "" for a reader who never saw the Simulation."""
    return text if _KNOWS_FIELDS.get() else ""


@contextmanager
def resource_terms() -> Iterator[None]:
    """Word the messages of this block for the author of a Simulation resource, who has no options and no files."""
    token = _HAS_RESOURCE.set(True)
    try:
        yield
    finally:
        _HAS_RESOURCE.reset(token)


@contextmanager
def simulation_terms(*, knows_fields: bool) -> Iterator[None]:
    """Word the messages of this block for a reader who wrote the Simulation, or else for one who gave options."""
    token = _KNOWS_FIELDS.set(knows_fields)
    try:
        yield
    finally:
        _KNOWS_FIELDS.reset(token)
