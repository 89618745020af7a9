"""Measure what is paid for committed machines that a run does not use."""

from __future__ import annotations

from collections import Counter
from math import inf
from statistics import fmean
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.queries.node_prices import priced_nodes
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.records import TABLES, NodeRecord
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.prices.book import Offering
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_MOMENTS: Final = 60


def unused_commitment(folder: str, loaded: LoadedSimulation, begin: float, end: float) -> float:
    """Return the monthly price of the committed machines that do not run, as a mean between two times of a run."""
    if not loaded.prices.commitments:
        return 0.0
    lives = {name: (node.offering, 0.0, inf) for name, node in priced_nodes(loaded).items()}
    columns = "node", "launched", "ended", "instance_type", "zone", "capacity_type"
    for name, launched, ended, *offering in read_rows(folder, TABLES[NodeRecord], *columns):
        if launched:
            lives[name] = Offering(*offering), float(launched), float(ended or inf)
    hourly = [
        loaded.prices.unused(Counter(offering for offering, first, last in lives.values() if first <= moment < last))
        for moment in np.linspace(min(begin, end), end, _MOMENTS)
    ]
    return rounded(fmean(hourly) * HOURS_PER_MONTH)
