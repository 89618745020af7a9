"""Check whether a change grows a node group whose maximum the snapshot does not show."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.reader_role import BIND_READER_ROLE
from stowplan_autoscaling.cosim.results.checks import CheckReport
from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_STATUS
from stowplan_autoscaling.inputs.spec.gaps import new_gap

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.judge.pricing.costing import Evidence
    from stowplan_autoscaling.questions.runs.measuring import Measures
    from stowplan_autoscaling.supply.pools import Pool

_WITH_MAXIMA: Final = (f"configmaps/{AUTOSCALER_STATUS}", "machinesets.", "machinedeployments.", "machinepools.")


def has_unknown_maximum(pool: Pool, loaded: LoadedSimulation) -> bool:
    """Return whether a pool is a real node group, which always has a maximum, and the run knows none."""
    is_real_group = loaded.spec.recording is not None and loaded.spec.supply.cluster_autoscaler is not None
    is_declared = any(manifest.name == pool.name for manifest in loaded.pool_objects)
    return is_real_group and bool(pool.given) and pool.spec.max is None and not is_declared


def pool_size_checks(loaded: LoadedSimulation, runs: Evidence) -> Iterator[CheckReport]:
    """Yield a check that could not run, if such a group needs more nodes than it had, or than any restart needs."""
    for pool in loaded.pools:
        had = max(len(pool.given), _most_nodes([*runs.untouched, *runs.control], pool))
        needed = _most_nodes(runs.changed, pool)
        if needed > had and has_unknown_maximum(pool, loaded):
            nodes = counted(needed, "node")
            yield CheckReport(
                name="pool-size",
                result="not-run",
                subject=pool.name,
                reason=f"node group {pool.name} would grow to {nodes}, and its maximum is not known",
                remedy=f"check that node group {pool.name} may have {nodes}",
                is_caution=True,
            )


def hidden_maximum_gaps(loaded: LoadedSimulation, runs: Evidence) -> Iterator[Gap]:
    """Yield a gap for each of those checks, if the object with the maximum could not be listed."""
    hidden = next((resource for resource in loaded.missing_kinds if resource.startswith(_WITH_MAXIMA)), None)
    if hidden is not None:
        remedy = f"to list {hidden}, which has that maximum, {BIND_READER_ROLE}"
        for check in pool_size_checks(loaded, runs):
            yield new_gap("pool-maximum-unknown", check.reason, remedy=remedy)


def _most_nodes(runs: Sequence[Measures], pool: Pool) -> int:
    return round(max((run.most_nodes.get(pool.name, 0) for run in runs), default=0))
