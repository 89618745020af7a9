"""Add the symptoms of the real cluster to the findings of its run."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from msgspec.structs import asdict

from stowplan_autoscaling.results import report
from stowplan_autoscaling.results.findings import sentence

from .comparison import Finding

_PENDING: Final = ("pods-pending", "no-pool-fits", "pods-preempted", "gang-waited", "gpus-fragmented", "unschedulable")
_NOT_CREATED: Final = ("replicas-not-created", "not-created", "rollout-stalled")
_EXPLAINED_BY: Final = {
    "pending": _PENDING,
    "scheduler": _PENDING,
    "claim": _PENDING,
    "crash": ("recorded-oom-kills",),
    "not-created": _NOT_CREATED,
    "rollout": (*_PENDING, *_NOT_CREATED),
    "autoscaler": ("hpa-failing", "hpa-target-missing", "scaler-paused"),
    "no-request": ("hpa-failing",),
    "at-max": ("hpa-at-max",),
}
"""By the cause of a symptom, the codes and causes of the findings that report the same fault with its reason."""


def with_symptoms(
    findings: Sequence[Finding], symptoms: Sequence[report.Finding], seeds: tuple[int, ...]
) -> tuple[Finding, ...]:
    """Return the findings, after the symptoms that none of them explains."""
    unexplained = (symptom for symptom in symptoms if not any(_explains(found, symptom) for found in findings))
    return (*(Finding(**asdict(symptom), text=sentence(symptom), seeds=seeds) for symptom in unexplained), *findings)


def _explains(found: Finding, symptom: report.Finding) -> bool:
    kinds = _EXPLAINED_BY.get(symptom.cause, ())
    return (found.code in kinds or found.cause in kinds) and not set(found.objects).isdisjoint(symptom.objects)
