"""The section "Why pods waited": the way of a pod from the change of demand to readiness, as a bar of its parts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np

from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.questions.runs.measures.pods import PARTS, Pods, joined
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats

from . import palette
from .amounts import NOTHING, counted
from .markup import Child, Markup, key, legend, table, tag
from .runs import CandidateRuns
from .sections import section

SLOWEST: Final = 0.05
"""The share of pods that the second bar of each candidate is about."""

_NEVER: Final = "never ready"
_MOST_GANGS: Final = 10

WORDS: Final = {
    "metric": "until a metric showed the demand",
    "autoscaler": "until the autoscaler decided",
    "controller": "until the controller created the pod",
    "queue": "in the scheduler's queue",
    "supply": "until there was room or a node was requested",
    "node": "until that node was ready",
    "backoff": "in the scheduler's back-off",
    "image": "pulling images",
    "start": "starting containers",
    "readiness": "until the application was ready",
}


def build(runs: Sequence[CandidateRuns], pods: Mapping[str, Sequence[Pods]]) -> Markup:
    """The section. pods: those of each candidate, by seed."""
    rows: list[tuple[str, str, Floats, int]] = []
    for one in runs:
        if not pods[one.name]:
            continue
        every = joined(list(pods[one.name]))
        for title, share in (("ready pods", 1.0), ("the slowest 5%", SLOWEST)):
            split, count = every.split(share)
            if count:
                rows.append((one.name, title, split, count))
        never = every.waiting[np.isnan(every.ready)]
        if len(never):
            rows.append((one.name, _NEVER, never.mean(axis=0), len(never)))
    lead = (
        "Mean time from the change in demand to a ready pod, over all seeds. The slowest pods are the ones that miss "
        "an SLO, so they have their own bar. So do pods that never became ready, counted until they or the run ended "
        "(not to scale if the bar is full)."
    )
    if not rows:
        return section(
            "waiting", "Why pods waited", lead, tag("p", "No new pod became ready.", class_="empty"), _gangs(runs)
        )
    # One pod that waits all day would leave nothing to see of the others.
    longest = max((float(split.sum()) for _, title, split, _ in rows if title != _NEVER), default=0.0)
    entries = legend(*(key(palette.WAITING[part], f"{part}: {WORDS[part]}") for part in PARTS))
    bars = [_bar(name, title, split, count, longest) for name, title, split, count in rows]
    head = ["candidate", *PARTS, "sum", "pods"]
    cells: list[list[Child]] = [
        [
            f"{name}, {title}",
            *(seconds(float(value)) if value else NOTHING for value in split),
            seconds(float(split.sum())),
            f"{count:,}",
        ]
        for name, title, split, count in rows
    ]
    return section(
        "waiting",
        "Why pods waited",
        lead,
        entries,
        tag("div", bars, class_="bars"),
        tag("details", tag("summary", "The numbers"), table(head, cells, label="Parts of waiting")),
        _gangs(runs),
    )


def _gangs(runs: Sequence[CandidateRuns]) -> Child:
    """The gangs that waited longest in the run that the page shows of each candidate."""
    cells: list[list[Child]] = [
        [
            f"{one.name}, {gang.gang}",
            f"{gang.min_member:,}" if gang.min_member else "no PodGroup",
            f"{gang.starts:,}",
            seconds(gang.longest) + (", still waiting" if gang.is_waiting else ""),
            seconds(gang.waited),
            seconds(gang.partial) if gang.partial else NOTHING,
        ]
        for one in runs
        if one.shown is not None
        for gang in sorted(one.shown.summary.gangs, key=lambda gang: -gang.waited)[:_MOST_GANGS]
    ]
    if not cells:
        return None
    head = ["gang", "minMember", "starts", "longest wait", "total wait", "partly bound"]
    lead = f"Time with Pending pods and fewer than minMember bound ones: one seed, up to {_MOST_GANGS} gangs each."
    return tag("div", tag("h3", "Gangs"), tag("p", lead), table(head, cells, label="Gang waiting"))


def _bar(name: str, title: str, split: Floats, count: int, longest: float) -> Markup:
    total = float(split.sum())
    parts = [
        tag(
            "i",
            style=f"width:{float(value) / max(longest, total) * 100:.2f}%;--c:{palette.WAITING[part]}",
            title=f"{part}: {seconds(float(value))}",
        )
        for part, value in zip(PARTS, split, strict=True)
        if value > 0
    ]
    largest = max(zip(split, PARTS, strict=True), key=lambda pair: float(pair[0]))
    words = f"{name}, {title}: {seconds(total)}, most of it {largest[1]} ({seconds(float(largest[0]))})"
    heading = tag(
        "p", tag("strong", name), f" {title} ", tag("span", f"{seconds(total)}, {counted(count, 'pod')}", class_="unit")
    )
    return tag("div", heading, tag("div", parts, class_="stack", role="img", aria_label=words), class_="bar")
