"""Find a packing strategy that has less weight than the plugins which spread pods."""

from __future__ import annotations

from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.managed_schedulers.provider import strategy_of
from stowplan_scheduler.config import EffectiveProfile
from stowplan_scheduler.config.plugin_args import PodTopologySpreadArgs, ScoringStrategy

MORE_WEIGHT: Final = "plugins: {score: {enabled: [{name: NodeResourcesFit, weight: 10}]}}"
_NO_SPREAD: Final = "pluginConfig: [{name: PodTopologySpread, args: {defaultingType: List}}]"
_SPREAD: Final = "PodTopologySpread"
_DEFAULT_WEIGHTS: Final = {_SPREAD: 2, "NodeResourcesBalancedAllocation": 1}
"""These plugins work against packing. A higher weight is the author's choice, and counts only as the default."""


class WeakPacking(NamedTuple):
    """Why a profile may not pack, and the settings with which it would."""

    reason: str
    cure: str


def weak_packing(profile: EffectiveProfile) -> WeakPacking | None:
    """Return what outweighs a profile's packing, or None if nothing does or it does not pack."""
    strategy = strategy_of(profile)
    if not _prefers_full_nodes(strategy):
        return None
    weight, rivals = profile.score_weights["NodeResourcesFit"], _spreading_weights(profile)
    if weight >= sum(rivals.values()):
        return None
    reason = f"{strategy.type} has a weight of {weight}, and is outweighed by {' and '.join(rivals)}"
    cure = f"To pack them, add `{MORE_WEIGHT}`"
    if _SPREAD in rivals:
        cure += f". Pods under a tenth of a node may also need `{_NO_SPREAD}`"
    return WeakPacking(f"{reason}, so replicas still spread", cure)


def _prefers_full_nodes(strategy: ScoringStrategy) -> bool:
    ratio = strategy.requested_to_capacity_ratio
    if strategy.type == "RequestedToCapacityRatio" and ratio is not None and ratio.shape:
        return ratio.shape[-1].score > ratio.shape[0].score
    return strategy.type == "MostAllocated"


def _spreading_weights(profile: EffectiveProfile) -> dict[str, int]:
    """Return the weights of the plugins that spread pods which do not ask for it."""
    names = [name for name in _DEFAULT_WEIGHTS if name in profile.points["score"]]
    weights = {name: min(profile.score_weights[name], _DEFAULT_WEIGHTS[name]) for name in names}
    spread = profile.args.get(_SPREAD)
    if isinstance(spread, PodTopologySpreadArgs) and spread.defaulting_type == "List":
        # The author has replaced the built-in constraints.
        weights.pop(_SPREAD, None)
    return weights
