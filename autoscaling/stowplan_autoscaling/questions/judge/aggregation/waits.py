"""Choose what a comparison states about a candidate's wait for new replicas."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.questions.judge.verdicts.replica_waits import wait_effect

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.coverage import GapReport
    from stowplan_autoscaling.questions.judge.pricing.costing import Evidence
    from stowplan_autoscaling.questions.runs.storage.comparison import WaitEffect


def stated_wait(
    runs: Evidence, changed: Collection[str], *, has_nodes: bool, gaps: Collection[GapReport], does_harm: bool
) -> WaitEffect | None:
    """Return the wait. It is not clear if a gap, missing replicas or a restart alone may explain the difference."""
    wait = wait_effect(runs.untouched, runs.changed, changed, has_nodes=has_nodes)
    if wait is None or not wait.is_clear:
        return wait
    # A poor backtest leaves nothing out, and the answer already says that its figures are rough.
    has_gaps = any(gap.code != "poor-backtest" and not gap.keeps_figures for gap in gaps)
    # The replicas that a harmful change never makes have no wait, so a shorter one proves nothing.
    is_clear = not has_gaps and (wait.is_longer or not does_harm)
    if is_clear and runs.control:
        own = wait_effect(runs.control, runs.changed, wait.workloads, has_nodes=has_nodes)
        is_clear = own is not None and own.is_clear and own.is_longer == wait.is_longer
    return replace(wait, is_clear=is_clear)
