"""Make runs raise an exception, as a bug would."""

from stowplan_autoscaling.cosim import Run
from stowplan_scheduler.framework.interface import PerNodeScore


def broken_run(*arguments, **options):
    raise KeyError("nodes")


def break_runs_of_workers():
    Run.go = broken_run


class PreferTier(PerNodeScore):
    name = "PreferTier"

    def score_node(self, state, node):
        raise KeyError("tier")


def run_with_a_broken_plugin(*arguments, **options):
    PreferTier().score_node(None, None)


def break_plugins_of_workers():
    Run.go = run_with_a_broken_plugin
