"""Run the detectors of today's faults on a snapshot."""

from stowplan_autoscaling.questions.judge.today.analysis import dump_of
from stowplan_autoscaling.questions.judge.today.detectors import dump_findings


def symptoms_of(objects, history=None, messages=()):
    """Return what a snapshot shows as broken."""
    return dump_findings(dump_of(objects, history, messages))
