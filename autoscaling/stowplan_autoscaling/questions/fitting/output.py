"""This module collects the data files and warnings of a fit, and formats numbers and names for a Simulation."""

from __future__ import annotations

import csv
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from hashlib import sha256
from io import StringIO
from typing import Any, Final

import numpy as np

from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import BearsOn, Gap, Replayed, Timing
from stowplan_autoscaling.inputs.spec.values import format_duration
from stowplan_scheduler.timestamps import format_time

from .history import Floats

DATA: Final = "data"
"""This directory holds all files except the Simulation itself."""

_LONGEST_NAME: Final = 63


class Output:
    """An Output collects the files (by their path in the directory), the warnings and the gaps."""

    def __init__(self) -> None:
        self.files: dict[str, bytes] = {}
        self._about: dict[str, list[str]] = defaultdict(list)
        self._assumed: dict[str, set[str]] = defaultdict(set)
        self._names: set[str] = set()
        self._gaps: dict[Gap, list[str]] = {}
        self._replayed: Replayed | None = None
        self.missing_series: list[str] = []
        self.incidents: list[dict[str, Any]] = []
        self._measured: dict[tuple[Timing, str], dict[str, Any]] = {}

    def warn(self, text: str, about: object = None) -> None:
        """Add a warning. Warnings with the same text are merged, and their subjects are listed at the {} in it."""
        self._about[text].extend(() if about is None else (str(about),))

    def assume(self, text: str, about: str) -> None:
        """State a usual assumption, which is no cause for a warning. Its subjects are listed at the {} in the text."""
        self._assumed[text].add(about)

    def assume_like_others(self, group: str) -> None:
        """State that the deleted pods of a group get what no series shows from other objects."""
        self.assume(
            "deleted pods of {} take their placement, their protection from eviction and their retries from similar "
            "objects in the snapshot, or from the nodes that they ran on, where no series shows them",
            group,
        )

    def inherit(self, warnings: Iterable[str], gaps: Sequence[Gap]) -> None:
        """Add what was found before the fit. A warning that only repeats a gap is left out."""
        for gap in gaps:
            self._gaps.setdefault(gap, [])
        for text in warnings:
            if all(text != gap.text for gap in gaps):
                self.warn(text)

    def gap(
        self,
        code: str,
        reason: str,
        remedy: str | None = None,
        about: object = None,
        *,
        bears_on: BearsOn | None = None,
    ) -> None:
        """Declare something that the run leaves out. `about` limits the gap to changes of that workload.

        Gaps with the same texts become one, which lists their workloads at the {} in the reason.
        """
        gap = new_gap(code, reason, remedy=remedy, bears_on=bears_on)
        self._gaps.setdefault(gap, []).extend(() if about is None else (str(about),))

    def measure(self, timing: Timing, seconds: float, nodes: int, subject: str = "") -> None:
        """Record a timing that some nodes showed, so that the answer can say so. The first of a subject counts."""
        entry = {"timing": timing, "value": duration(round(seconds)), "nodes": nodes}
        if subject:
            entry["subject"] = subject
        self._measured.setdefault((timing, subject), entry)

    def replayed(self, *, cpu: float, requests: float) -> None:
        """Record the shares (0 to 1) of all pods' recorded CPU usage and requests that the run replays."""
        cpu_percent, requests_percent = (round(100 * min(max(share, 0.0), 1.0)) for share in (cpu, requests))
        self._replayed = Replayed(cpu_percent=cpu_percent, requests_percent=requests_percent)

    @property
    def recording(self) -> dict[str, Any]:
        """Return the warnings and the coverage as fields of spec.recording."""
        gaps = [
            gap.model_copy(update={"reason": gap.reason.replace("{}", some_of(names)), "workloads": tuple(names)})
            if (names := list(dict.fromkeys(about)))
            else gap
            for gap, about in self._gaps.items()
        ]
        fields = {
            "gaps": [gap.model_dump(mode="json", by_alias=True, exclude_defaults=True) for gap in gaps],
            "assumptions": [text.replace("{}", some_of(sorted(about))) for text, about in self._assumed.items()],
            "measured": list(self._measured.values()),
            "replayed": self._replayed and self._replayed.model_dump(by_alias=True),
            "missingSeries": list(dict.fromkeys(self.missing_series)),
        }
        return {"warnings": self.warnings} | {name: value for name, value in fields.items() if value}

    @property
    def warnings(self) -> list[str]:
        """Return the warnings in the order in which they were first added."""
        subjects = {text: list(dict.fromkeys(about)) for text, about in self._about.items()}
        return [text.replace("{}", some_of(about)) if about else text for text, about in subjects.items()]

    def name(self, *parts: str) -> str:
        """Return a unique name for a demand entry and its files."""
        whole = ".".join(parts)
        name = re.sub(r"[^a-z0-9.-]+", "-", whole.lower()).strip(".-")
        while not name or len(name) > _LONGEST_NAME or name in self._names:
            suffix = sha256(f"{whole} {name}".encode()).hexdigest()[:6]
            name = f"{name[: _LONGEST_NAME - 7]}-{suffix}".lstrip("-")
        self._names.add(name)
        return name

    def add(self, name: str, data: bytes) -> str:
        """Add a file and return its path."""
        self.files[f"{DATA}/{name}"] = data
        return f"{DATA}/{name}"

    def table(self, name: str, header: Sequence[str], rows: Iterable[Iterable[object]]) -> str:
        """Add a CSV file and return its path."""
        text = StringIO()
        writer = csv.writer(text, lineterminator="\n")
        writer.writerow(header)
        writer.writerows(rows)
        return self.add(name, text.getvalue().encode())

    def series(self, name: str, times: Floats, values: Floats, *, interpolate: bool = True) -> dict[str, Any]:
        """Return a Simulation series that begins at the first time, as a constant or as a CSV file."""
        # Prometheus sums series in no fixed order. The last bit must not decide the rounding, or no run could be
        # reused.
        values = np.round(np.round(values, 9), 5)
        if values.min() == values.max():
            return {"constant": {"value": quantity(float(values[0]))}}
        rows = zip((times - times[0]).astype(np.int64).tolist(), values.tolist(), strict=True)
        return {"csv": {"file": self.table(f"{name}.csv", ("time", "value"), rows), "interpolate": interpolate}}


def quantity(value: float) -> str:
    """Format a number as text, because the Simulation schema has no floats."""
    return f"{max(value, 0.0):.6f}".rstrip("0").rstrip(".")


def kibibytes(size: float) -> str:
    """Format a size in bytes as kibibytes, rounded down."""
    return f"{int(size // 1024)}Ki"


def duration(seconds: float) -> str:
    """Format seconds as a duration, rounded to the millisecond."""
    return format_duration(round(max(seconds, 0.0) * 1000) * 10**6)


def timestamp(seconds: float) -> str:
    """Format a Unix time as RFC 3339, to the second."""
    return format_time(int(seconds) * 10**9)


def log_normal(seconds: Sequence[float]) -> Mapping[str, str]:
    """Return the median and sigma of some times. Sigma comes from the quartiles, so a few outliers do not move it."""
    low, median, high = np.quantile(np.maximum(seconds, 0.1), (0.25, 0.5, 0.75))
    return {"median": duration(median), "sigma": quantity(round(min(float(np.log(high / low)) / 1.349, 2.0), 2))}
