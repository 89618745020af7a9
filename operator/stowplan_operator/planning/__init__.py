"""This package has the steps of `stowplan plan`, `tune` and `drill`, which the commands and the operator share.

The reading of a proposed change belongs here, as does the `driver` that takes a question through its stages.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.base.lazy import lazy_exports

if TYPE_CHECKING:
    from stowplan_operator.sources.prometheus import PrometheusError

    from .drilling import drill
    from .driver import plan
    from .gate import statuses_of, tripped
    from .proposal.change import Proposal
    from .sources import Cluster, Inputs, PrometheusSource, Sources
    from .steps import Prepared, fit_simulation, prepared
    from .tuning import Tuning, tune
else:
    __getattr__ = lazy_exports(
        __name__,
        {
            ".proposal.change": "Proposal",
            ".drilling": "drill",
            ".driver": "plan",
            ".gate": "statuses_of tripped",
            ".sources": "Cluster Inputs PrometheusSource Sources",
            ".steps": "PrometheusError Prepared fit_simulation prepared",
            ".tuning": "Tuning tune",
        },
    )

__all__ = [
    "Cluster",
    "Inputs",
    "Prepared",
    "PrometheusError",
    "PrometheusSource",
    "Proposal",
    "Sources",
    "Tuning",
    "drill",
    "fit_simulation",
    "plan",
    "prepared",
    "statuses_of",
    "tripped",
    "tune",
]
