"""Cheaper forms of `stowplan plan`, for tests that do not need an hour or a day of a whole cluster."""

from functools import partial

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.cosim.loading.queries.cron_triggers import WEEKLY_PERIODS
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.fitting import preparing
from stowplan_operator.cli import plan_start
from stowplan_operator.planning import Inputs, Proposal, prepared
from stowplan_operator.planning.question import Question


def shorten_runs(monkeypatch, minutes):
    """Let `stowplan plan` simulate only the first minutes of its window, as `compare --duration` does.

    This turns off the check of the usual peak, which needs the whole window. Use `coarsen_runs` to keep that.
    """
    monkeypatch.setattr(plan_start, "Question", partial(Question, duration=minutes * MINUTE))


def coarsen_runs(monkeypatch):
    """Let a fitted Simulation scrape, scale and sample every few minutes, as the one that prices a week does.

    It keeps its whole window and its usual peak. Use this for a load that changes a few times a day.
    """
    snapshot_spec = preparing.snapshot_spec
    periods = {**WEEKLY_PERIODS, ("sampling", "period"): "5m"}

    def coarse_spec(*arguments):
        spec = snapshot_spec(*arguments)
        for path, value in periods.items():
            spec = put(spec, path, value)
        return spec

    monkeypatch.setattr(preparing, "snapshot_spec", coarse_spec)


def write_simulation(folder, **proposal):
    """Write the Simulation of cluster.json and a change into `out`, as `plan` does, and return its path."""
    inputs = Inputs(snapshot=str(folder / "cluster.json"), no_prometheus=True)
    with prepared(inputs, str(folder / "out"), Proposal(**proposal), seeds=1) as written:
        return written.source


def load_plan(folder, cluster, **proposal):
    """Return both sides of a change of a cluster, loaded and not yet run."""
    cluster.write(folder)
    return plan_of(write_simulation(folder, **proposal))
