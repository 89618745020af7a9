"""This package searches the requests, HPA settings and cluster settings of a Simulation.

trials = Trials(source, document, executor, listener)
search = Search(trials, plan_of(source), Rules(trials=8), Budget())
search.run()
result = result_of(search, comparison)
"""

from __future__ import annotations

from .result import TuningReport
from .rules import Budget, Rules
from .search import Search
from .summary import result_of
from .trials import Trials

__all__ = ["Budget", "Rules", "Search", "Trials", "TuningReport", "result_of"]
