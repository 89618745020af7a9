"""Further seeds of a trial reuse its load, and fill idle cores."""

import pytest

from stowplan_autoscaling.experiment import LocalExecutor
from stowplan_autoscaling.questions.tune.trials import Trial
from support.tuning import Here, deployment, prepared, searched, simulation, usage


@pytest.mark.slow
def test_another_seed_is_not_loaded_and_equals_one_that_is(tmp_path):
    trials = prepared(tmp_path, simulation([deployment("web")], [usage("web", 0.3)], seed=5)).trials
    wanted = [Trial(seconds=60, seed=seed) for seed in range(3)]
    runs = [*trials.run("", wanted[:2], lambda: False), *trials.run("", wanted[2:], lambda: False)]
    assert all(run.loaded.objects is runs[0].loaded.objects for run in runs)
    assert [run.loaded.digest for run in runs] == [trials.load(trial).digest for trial in wanted]


class Cores(Here, LocalExecutor):
    def __init__(self, jobs):
        super().__init__()
        LocalExecutor.__init__(self, jobs)


@pytest.mark.slow
def test_idle_cores_run_the_third_seed_ahead_and_the_advice_stays(tmp_path):
    document = simulation([deployment("web")], [usage("web", 0.3)], seeds=3)
    two, four = Cores(2), Cores(4)
    slow, fast = (searched(tmp_path / str(cores.jobs), document, cores, trials=0) for cores in (two, four))
    assert two.steps == [*four.steps, "validating with 3 seeds"]
    assert two.runs == four.runs == 6
    assert fast.confirmed.advice == slow.confirmed.advice
    assert [run.measures for run in fast.confirmed.runs] == [run.measures for run in slow.confirmed.runs]
