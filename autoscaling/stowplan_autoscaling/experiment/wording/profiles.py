"""Say what a scheduler profile does to the cost, and when."""

from __future__ import annotations

from stowplan_autoscaling.results.releases import AfterReleases


def why_unknown(effect: AfterReleases) -> str:
    """Return a clause on why the releases do not tell what a profile saves."""
    if effect.obstacle == "quick":
        return "--quick rehearses no rollouts"
    if effect.obstacle == "too-many-pods":
        return "the rollouts of so many pods are rehearsed only with --seeds"
    return f"a rollout of {effect.stalled} does not finish"
