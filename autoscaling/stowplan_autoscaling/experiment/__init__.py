"""Candidates x seeds, with the same random draws for each candidate: runs them, and says which one is better at what.

plan = plan_of("simulation.yaml", seeds=5)
report = compare(plan, "results/", LocalExecutor(jobs=2))
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.lazy import lazy_exports

if TYPE_CHECKING:
    from .aggregation.assembling import report_of
    from .comparing import Failures, compare
    from .comparison import ComparisonReport, read_comparison
    from .executors.cell import Cell, CellResult
    from .executors.dask import DaskExecutor
    from .executors.executor import Done, Executor, ExecutorError, Listener, WorkerLostError
    from .executors.local import LocalExecutor
    from .plan import Plan, plan_of
    from .storage.directory import claim
    from .storage.writing import write_comparison
else:
    __getattr__ = lazy_exports(
        __name__,
        {
            "aggregation.assembling": "report_of",
            "storage.writing": "write_comparison",
            "executors.cell": "Cell CellResult",
            "comparison": "ComparisonReport read_comparison",
            "executors.dask": "DaskExecutor",
            "storage.directory": "claim",
            "executors.executor": "Done Executor ExecutorError Listener WorkerLostError",
            "executors.local": "LocalExecutor",
            "plan": "Plan plan_of",
            "comparing": "Failures compare",
        },
    )

__all__ = [
    "Cell",
    "CellResult",
    "ComparisonReport",
    "DaskExecutor",
    "Done",
    "Executor",
    "ExecutorError",
    "Failures",
    "Listener",
    "LocalExecutor",
    "Plan",
    "WorkerLostError",
    "claim",
    "compare",
    "plan_of",
    "read_comparison",
    "report_of",
    "write_comparison",
]
