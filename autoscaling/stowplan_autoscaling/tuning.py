"""These names search the requests, HPA settings and cluster settings of a Simulation.

trials = Trials(source, document, executor, listener)
search = Search(trials, plan_of(source), Rules(trials=8), Budget())
search.run()
result = result_of(search, comparison)
"""

from stowplan_autoscaling.questions.tune.result import TuningReport
from stowplan_autoscaling.questions.tune.rules import Budget, Rules
from stowplan_autoscaling.questions.tune.search import Search
from stowplan_autoscaling.questions.tune.summary import result_of
from stowplan_autoscaling.questions.tune.trials import Trials

__all__ = ["Budget", "Rules", "Search", "Trials", "TuningReport", "result_of"]
