"""spec.run.tune: the options of `stowplan tune` that choose and bound its advice."""

from __future__ import annotations

from typing import Annotated, Final, Literal

from pydantic import Field, ValidationError, model_validator

from .base import FromList, Part, option, parts
from .candidates import AmountText, Goal
from .errors import field_error
from .values import PositiveDuration, problem

_SECONDS: Final = {"m": 60, "h": 3600, "d": 86_400}

_Percent = Annotated[str, Field(pattern=r"^(100|[0-9]{1,2}(\.[0-9]{1,6})?)%$", max_length=10)]
_Lookback = Annotated[str, Field(pattern=r"^[1-9][0-9]{0,4}[mhd]$", max_length=6)]
_Selection = Annotated[tuple[Annotated[str, Field(min_length=1, max_length=320)], ...], FromList]
_LabelKey = Annotated[str, Field(pattern=r"^([a-z0-9.-]{1,253}/)?[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$", max_length=317)]
_Setting = Literal["cpu", "memory", "hpa", "consolidation", "families", "scheduler"]


class TuneSpec(Part):
    """Asks what `stowplan tune --quick` and `stowplan plan --no-replay` ask. The advice is never applied."""

    whole_cluster: bool = option(False, "Run the whole cluster, and so advise on pools and profiles too.")
    lookback: _Lookback | None = option(
        None, "How much history containers are sized from. Absent: 14d, or spec.duration if that is set."
    )
    only: _Selection = parts("Workloads that may change, as NS or NS/NAME. Empty: all but kube-system.", max_length=256)
    skip: _Selection = parts("Workloads that stay as they are.", max_length=256)
    keep: Annotated[tuple[_Setting, ...], FromList] = parts("Settings that stay.", max_length=6)
    include: Annotated[tuple[Literal["spot", "arm64"], ...], FromList] = parts(
        "Opportunities to patch too, if they save and harm nothing. It needs wholeCluster.", max_length=2
    )
    repairs: bool = option(True, "Raise requests, limits and maxReplicas that are too low.")
    lower_limits: bool = option(False, "Shrink Guaranteed pods and equal memory limits too, if safe.")
    min_replicas: int = option(2, "No minReplicas is lowered below this.", ge=1, le=10_000)
    margin: _Percent | None = option(None, "Headroom of requests, such as 20%. Absent: by each container's volatility.")
    max_target: _Percent | None = option(
        None, "The highest CPU target of an HPA. Absent: 15 points above today's, and at most 80%."
    )
    tolerance: _Percent = option("1%", "How much more of a workload's CPU use may be above its requests than today.")
    allow: dict[str, AmountText] = option({}, "How much a metric may get worse, as in downtime: 60s.", max_length=32)
    by: _LabelKey | None = option(None, "Also export the cost by this label of pods or namespaces, such as team.")
    trials: int | None = option(None, "Simulate at most this many candidates beyond the first advice.", ge=0, le=10_000)
    budget: PositiveDuration | None = option(
        None, "Instead of trials: how long it may take. With neither, only wholeCluster searches, for 10m."
    )

    @property
    def lookback_seconds(self) -> int:
        """Return the lookback, or 0 if it is not set."""
        return int(self.lookback[:-1]) * _SECONDS[self.lookback[-1]] if self.lookback else 0

    @model_validator(mode="after")
    def _check(self) -> TuneSpec:
        if self.trials is not None and self.budget is not None:
            raise problem("budget: excludes trials")
        if self.include and not self.whole_cluster:
            raise problem("include: needs wholeCluster")
        if self.lookback_seconds > 31 * _SECONDS["d"]:
            raise problem("lookback: must be at most 31d")
        for name, amount in self.allow.items():
            try:
                Goal(metric=f"{name}.any" if name in {"slo", "latency"} else name, tolerance=amount)
            except ValidationError as error:
                raise problem(f"allow: {field_error(error, Goal).message}") from None
        return self
