"""spec.candidates, spec.goals and spec.prices: what is compared, by what, and at whose prices."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Annotated, Any, Final, Literal

from pydantic import AfterValidator, BeforeValidator, WithJsonSchema, model_validator

from stowplan_autoscaling.inputs.errors import shown
from stowplan_autoscaling.inputs.prices.book import CURRENCY_RULE, LONGEST_CURRENCY, is_currency
from stowplan_scheduler.quantity import NANOS, QuantityError, parse_quantity

from .base import (
    NAME_PATTERN,
    FreeForm,
    FromList,
    GrownPart,
    KubernetesObject,
    Names,
    ObjectRef,
    Part,
    needed,
    option,
    parts,
)
from .measures import SECONDS, SHARE, Measure, need_measure
from .recording import Gap
from .sizes import MOST_EDITS, MOST_ENTRIES
from .values import Amount, parse_duration, problem

_NANO: Final = 10**9
_PERCENT: Final = "%"

BY_CANDIDATES: Final = ("candidates", "baseline", "seeds", "goals")
"""Fields of spec that say how runs are compared, not what is run."""


class PatchTarget(Part):
    """One object of spec.cluster or spec.workloads."""

    kind: str = needed("Kind of the object.", min_length=1, max_length=63)
    namespace: str = option("", "Namespace; empty: default, or none for kinds without namespace.", max_length=63)
    name: str = needed("Name of the object.", min_length=1, max_length=253)

    @property
    def key(self) -> str:
        """namespace/name, or the name alone."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    def __str__(self) -> str:
        return f"{self.kind} {self.key}"


class Patch(Part):
    """A change of one Kubernetes object."""

    target: PatchTarget = needed("The object.")
    patch: FreeForm = needed("A merge patch as in `spec` of a candidate: containers and ports merge by name.")


class Requests(Part):
    """Other requests of a workload's containers."""

    target: ObjectRef = needed("The workload.")
    container: str = option("", "Name of the container. Empty: all containers except init containers.", max_length=63)
    cpu: Amount | None = option(None, "CPU request. Absent: unchanged.")
    memory: Amount | None = option(None, "Memory request. Absent: unchanged.")

    @model_validator(mode="after")
    def _check(self) -> Requests:
        if self.cpu is None and self.memory is None:
            raise problem("at least one of cpu, memory must be set")
        return self


class Candidate(GrownPart):
    """One of the things that are compared; without any change it is the simulation as it stands."""

    LATER = ("objects", "files", "scheduler_name", "scheduler_for", "delete", "diff", "gaps", "in_batches")

    name: str = needed("Name used in results and directory names.", pattern=NAME_PATTERN, max_length=63)
    description: str = option("", "One-line description.", max_length=1024)
    spec: FreeForm = option(
        {},
        "Changes to spec, as a JSON merge patch; null removes a field. Lists of named items (nodePools, demand, slo, "
        "...) merge by name, and may also be written as a mapping keyed by name.",
    )
    patches: Annotated[tuple[Patch, ...], FromList] = parts(
        "Patches for Kubernetes objects, such as HorizontalPodAutoscalers.", max_length=MOST_EDITS
    )
    requests: Annotated[tuple[Requests, ...], FromList] = parts(
        "Overrides for the resource requests of workloads.", max_length=MOST_EDITS
    )
    objects: Annotated[tuple[KubernetesObject, ...], FromList] = parts(
        "Objects as for kubectl apply: each replaces the one of its kind and name, or is added.", max_length=MOST_EDITS
    )
    files: Names = parts("Files, directories and patterns with such objects, relative to this file.", max_length=256)
    delete: Annotated[tuple[PatchTarget, ...], FromList] = parts(
        "Objects as for kubectl delete. Workloads, autoscalers, budgets, quotas and Services are simulated.",
        max_length=MOST_EDITS,
    )
    scheduler_name: str = option(
        "", "Points the workloads at this scheduler profile, except DaemonSets and kube-system.", max_length=253
    )
    scheduler_for: Names = parts(
        "Limits schedulerName to these namespaces, or workloads as namespace/name.", max_length=MOST_EDITS
    )
    diff: str = option("", "The file in which stowplan plan --base lists the changed fields.", max_length=4096)
    gaps: Annotated[tuple[Gap, ...], FromList] = parts(
        "The parts of the change that are left out.", max_length=MOST_ENTRIES
    )
    in_batches: bool = option(
        False,
        "The change is rolled out a few workloads at a time, so spec.controllers.clientQPS does not hold it up during "
        "spec.settle.",
    )

    @model_validator(mode="after")
    def _check(self) -> Candidate:
        if self.scheduler_for and not self.scheduler_name:
            raise problem("schedulerFor: must only be set with schedulerName")
        for name in (*BY_CANDIDATES, "seed", "duration"):
            if name in self.spec:
                raise problem(f"spec.{name}: must be the same for all candidates")
        return self


# ---- goals -----------------------------------------------------------------------------------------------------------


def _tolerance(value: Any) -> str:
    """A share of the baseline as a percentage, or an amount in the metric's unit."""
    text = value if isinstance(value, str) else str(value) if type(value) is int else None
    if text is None:
        raise problem(f"must be a percentage such as 1% or an amount in the metric's unit, got {shown(value)}")
    return text


_TEXT_OR_NUMBER: Final = WithJsonSchema(
    {"anyOf": [{"type": "integer"}, {"type": "string"}], "x-kubernetes-int-or-string": True}
)
AmountText = Annotated[str, BeforeValidator(_tolerance), _TEXT_OR_NUMBER]


class Goal(Part):
    """What counts. The first goal is the most important one."""

    metric: str = needed(
        "The metric, as in cost, downtime, slo.NAME, waiting.p95, or waiting.p95.NAMESPACE/NAME for one workload.",
        max_length=400,
    )
    limit: AmountText | None = option(
        None, "The limit to meet: a duration (60s) for times, a fraction (0.99 or 99%) for shares, otherwise a number."
    )
    tolerance: AmountText = option(
        "1%",
        "Differences up to this size are ignored: a percentage of the baseline (1%; for slo.NAME, of its misses), or "
        "an amount as for limit.",
    )

    @model_validator(mode="after")
    def _check(self) -> Goal:
        try:
            measure = need_measure(self.metric)
        except ValueError as error:
            raise problem(f"metric: {error}") from None
        if not measure.better:
            raise problem(f"metric: {shown(self.metric)}: neither more nor less of it is better")
        try:
            _ = self.limit_value
        except ValueError as error:
            raise problem(f"limit: {error}") from None
        try:
            _ = self.tolerance_of(0.0)
        except ValueError as error:
            raise problem(f"tolerance: {error}") from None
        return self

    @property
    def measure(self) -> Measure:
        """Of the metric."""
        return need_measure(self.metric)

    @property
    def limit_value(self) -> float | None:
        """In the metric's unit. Raises ValueError."""
        if self.limit is None:
            return None
        return _amount(self.limit, self.measure.unit)

    def tolerance_of(self, baseline: float) -> float:
        """In the metric's unit, beside a value of the baseline. Raises ValueError."""
        text = self.tolerance
        if text.endswith(_PERCENT):
            return abs(1 - baseline if self.metric.startswith("slo.") else baseline) * _percent(text)
        return _amount(text, self.measure.unit)


def _percent(text: str) -> float:
    return _number(text.removesuffix(_PERCENT).strip()) / 100


def _number(text: str) -> float:
    try:
        number = parse_quantity(text) / NANOS
    except QuantityError as error:
        raise ValueError(f"{shown(text)}: {error}") from None
    if number < 0:
        raise ValueError(f"{shown(text)}: must not be negative")
    return number


def _amount(text: str, unit: str) -> float:
    if unit == SECONDS:
        try:
            return parse_duration(text) / _NANO
        except ValueError:
            raise ValueError(f"{shown(text)}: must be a duration such as 500ms, 60s or 5m") from None
    value = _percent(text) if unit == SHARE and text.endswith(_PERCENT) else _number(text)
    if unit == SHARE and value > 1:
        raise ValueError(f"{shown(text)}: must be between 0 and 1, or a percentage")
    return value


def _currency(text: str) -> str:
    if text and not is_currency(text):
        raise problem(f"{shown(text)}: {CURRENCY_RULE}")
    return text


class PricesSpec(GrownPart):
    """Your own prices."""

    LATER = ("decimal_mark",)

    file: str = option(
        "",
        "A price book (CSV), relative to this file; its prices replace those of instance types. It needs the columns "
        "type and price (per hour), and may have capacityType, zone, currency, discount, committed and committedPrice.",
        max_length=4096,
    )
    currency: Annotated[str, AfterValidator(_currency)] = option(
        "", "Currency of all prices. Empty: that of the price book, or else USD.", max_length=LONGEST_CURRENCY
    )
    decimal_mark: Literal["Auto", "Point", "Comma"] = option(
        "Auto", "The decimal mark in the price book. Needed only if no number shows it, as with 1,234."
    )


Candidates = Annotated[tuple[Candidate, ...], FromList]
Goals = Annotated[tuple[Goal, ...], FromList]


# ---- which one -------------------------------------------------------------------------------------------------------


def with_candidates_as_given(value: Any, given: Any) -> Any:
    """A document without nulls, but with the nulls inside of its candidates, where they remove something."""
    candidates = given.get("spec", {}).get("candidates") if isinstance(given.get("spec"), dict) else None
    if not isinstance(candidates, list) or not isinstance(value.get("spec"), dict):
        return value
    return {**value, "spec": {**value["spec"], "candidates": [_as_given(candidate) for candidate in candidates]}}


def _as_given(candidate: Any) -> Any:
    if not isinstance(candidate, dict):
        return candidate
    return {name: entry for name, entry in candidate.items() if entry is not None}


def without_effect(candidates: Sequence[Candidate], chosen: Candidate, *, is_same: bool) -> tuple[str, ...]:
    """Warnings about a candidate that is like another one, or whose changes change nothing (`is_same`)."""
    changes, position = own_changes(chosen), candidates.index(chosen)
    field = f"spec.candidates[{position}]"
    for other in candidates[:position]:
        if other.spec == chosen.spec and own_changes(other) == changes:
            return (f"{field}: has the same changes as {other.name}",)
    if is_same and (chosen.spec or changes):
        return (f"{field}: its changes change nothing: it is the simulation as it stands",)
    return ()


def own_changes(candidate: Candidate) -> Mapping[str, Any]:
    """What of it is about objects, as plain values; empty if nothing is."""
    dumped = candidate.model_dump(mode="json", by_alias=True, include={"patches", "requests", *Candidate.LATER})
    return {name: entries for name, entries in dumped.items() if entries}
