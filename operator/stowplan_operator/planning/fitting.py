"""Take a snapshot through the first stage of a question: find what is wrong today, and fit the Simulation."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from stowplan_autoscaling.questions.fitting.change import Change
from stowplan_autoscaling.questions.fitting.history import History
from stowplan_autoscaling.questions.fitting.kept import KeptFit
from stowplan_autoscaling.questions.fitting.preparing import LastSnapshot, prepare_snapshot
from stowplan_autoscaling.questions.fitting.settings import Settings
from stowplan_autoscaling.questions.fitting.simulation import fit_snapshot
from stowplan_autoscaling.questions.fitting.snapshot import Object
from stowplan_autoscaling.questions.judge.today.analysis import analyze_snapshot


def analyze_and_fit(
    objects: Sequence[Object],
    history: History | None,
    change: Change | None,
    settings: Settings,
    report: Callable[[str, int, int], None] = lambda *_: None,
    *,
    kept: KeptFit | None = None,
    snapshots: LastSnapshot | None = None,
) -> dict[str, bytes]:
    """Return the files of a Simulation and of its snapshot's analysis, by path. Raises InputError.

    With `kept`, an earlier fit of the same history is reused. With `snapshots`, so is an earlier fit's snapshot.
    """
    prepared = prepare_snapshot(objects, history, change, settings, snapshots)
    report("reading the snapshot", 0, 0)
    analysis = analyze_snapshot(prepared)
    return analysis | fit_snapshot(prepared, report, kept)
