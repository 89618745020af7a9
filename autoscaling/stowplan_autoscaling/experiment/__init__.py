"""These names run the candidates of a Simulation and compare them, as `stowplan compare` does.

plan = plan_of("simulation.yaml", seeds=5)
report = compare(plan, "results/", LocalExecutor(jobs=2))
"""

from typing import TYPE_CHECKING

from stowplan_autoscaling.base.lazy import lazy_exports

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.directory import claim
    from stowplan_autoscaling.questions.judge.plan import Plan, plan_of
    from stowplan_autoscaling.questions.plan.comparing import Failures, compare
    from stowplan_autoscaling.questions.plan.comparison import read_comparison
    from stowplan_autoscaling.questions.plan.reporting import report_of
    from stowplan_autoscaling.questions.runs.executors.cell import Cell, CellResult
    from stowplan_autoscaling.questions.runs.executors.dask import DaskExecutor
    from stowplan_autoscaling.questions.runs.executors.executor import (
        Done,
        Executor,
        ExecutorError,
        Listener,
        WorkerLostError,
    )
    from stowplan_autoscaling.questions.runs.executors.local import LocalExecutor
    from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
    from stowplan_autoscaling.questions.runs.storage.writing import write_comparison
else:
    # A program that only reads a stored comparison should not wait for the engine to load.
    __getattr__ = lazy_exports(
        __name__,
        {
            "..cosim.results.directory": "claim",
            "..questions.judge.plan": "Plan plan_of",
            "..questions.plan.comparing": "Failures compare",
            "..questions.plan.comparison": "read_comparison",
            "..questions.plan.reporting": "report_of",
            "..questions.runs.executors.cell": "Cell CellResult",
            "..questions.runs.executors.dask": "DaskExecutor",
            "..questions.runs.executors.executor": "Done Executor ExecutorError Listener WorkerLostError",
            "..questions.runs.executors.local": "LocalExecutor",
            "..questions.runs.storage.comparison": "ComparisonReport",
            "..questions.runs.storage.writing": "write_comparison",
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
