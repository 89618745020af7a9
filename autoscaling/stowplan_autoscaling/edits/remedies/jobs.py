"""Remedies for pods that run once."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.loading.changed_fields import SCHEDULER
from stowplan_autoscaling.loading.job_groups import runs_by_group

from .remedy import Problem, Remedy, Rows, Setting

_ANNOTATIONS: Final = "spec.template.metadata.annotations"


def _pack_gpus(problem: Problem) -> Remedy:
    profile = f"{SCHEDULER} {problem.evidence['scheduler']}"
    return Remedy(settings=[Setting(profile, "pack", str(problem.evidence["resource"]))])


def _protect(problem: Problem) -> Remedy:
    loaded = problem.origins.loaded
    key, value = rf"{_ANNOTATIONS}.karpenter\.sh/do-not-disrupt", "true"
    if loaded.spec.supply.cluster_autoscaler is not None:
        key, value = rf"{_ANNOTATIONS}.cluster-autoscaler\.kubernetes\.io/safe-to-evict", "false"
    groups = runs_by_group(loaded)
    return Remedy(settings=[Setting(name, key, value) for name in problem.names if name in groups])


ROWS: Final[Rows] = {("gpus-fragmented", "spread"): _pack_gpus, ("pods-killed", "eviction"): _protect}
