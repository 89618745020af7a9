"""Make runs raise an exception, as a bug would."""

from stowplan_autoscaling.cosim import Run


def broken_run(*arguments, **options):
    raise KeyError("nodes")


def break_runs_of_workers():
    Run.go = broken_run
