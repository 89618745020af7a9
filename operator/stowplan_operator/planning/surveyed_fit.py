"""Take a snapshot through the first stage of a question: survey what is wrong today, and fit the Simulation."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from stowplan_autoscaling.questions.fitting.history import History
from stowplan_autoscaling.questions.fitting.kept import KeptFit
from stowplan_autoscaling.questions.fitting.simulation import Change, LastSnapshot, Settings, fit_reading, read_snapshot
from stowplan_autoscaling.questions.fitting.snapshot import Object
from stowplan_autoscaling.questions.judge.today.surveying import survey_snapshot


def survey_and_fit(
    objects: Sequence[Object],
    history: History | None,
    change: Change | None,
    settings: Settings,
    report: Callable[[str, int, int], None] = lambda *_: None,
    *,
    kept: KeptFit | None = None,
    snapshots: LastSnapshot | None = None,
) -> dict[str, bytes]:
    """Return the files of a Simulation and of its survey, by path. Raises InputError.

    With `kept`, an earlier fit of the same history is reused. With `snapshots`, so is an earlier fit's snapshot.
    """
    reading = read_snapshot(objects, history, change, settings, snapshots)
    report("reading the snapshot", 0, 0)
    survey = survey_snapshot(reading)
    return survey | fit_reading(reading, report, kept)
