"""Word the lines above and below an answer that is shown before the replay."""

from __future__ import annotations

from math import ceil
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

_SLOW_MACHINE: Final = 3
"""A slow or busy machine needs this multiple of the time of a fast one."""


def heading(report: ComparisonReport) -> str:
    """Return the line that says where the answer comes from, and which option would stop at it."""
    if not report.scope.is_replayed:
        return "so far: the answer without a replay follows. --no-replay would stop at it"
    source = "a partial run" if report.seeds else "the checks"
    if not report.seeds and report.usual_peak is not None:
        source = "the usual peak"
    if report.scope.reason:
        return f"so far: the answer of {source} follows"
    return f"so far: the answer of {source} follows. --quick would stop at it"


def replay_line(report: ComparisonReport, seconds: float) -> str:
    """Return the line that says what the replay adds. A fast machine needs `seconds` for it."""
    if not report.scope.is_replayed:
        adds = "churn, outages and the backtest"
    elif report.seeds and not report.scope.reason:
        adds = "nodes and evictions"
    else:
        adds = "the cost, nodes and evictions"
    least, most = max(round(seconds / 60), 1), ceil(_SLOW_MACHINE * seconds / 60)
    time = f"about {least} to {most} min" if most > least else "about a minute or less"
    return f"the whole cluster runs now, for {time}, and adds {adds}. Ctrl-C keeps this answer"
