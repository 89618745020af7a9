"""The published accuracy comes from the kept recordings."""

import pytest

from live.accuracy import CHANGES, Prediction, headline, packing_sentence
from live.savings import (
    ALLOWED_POINTS,
    KEPT,
    Figure,
    keep_recording,
    kept_recordings,
    predict,
    read_truth,
    real_change,
    stated_change,
)
from live.waits import KEPT_WAITS, Waits, real_mean, total


def test_the_headline_gives_the_largest_errors_and_counts_what_is_held_out():
    predictions = [
        Prediction("loops", "loops-1", "pack", 5.4, Figure(0.0, 0.5, 0)),
        Prediction("jobs", "jobs-9", "pack", 2.0, Figure(-19.0, -26.0, 0)),
    ]
    text = headline(predictions)
    assert "at most 7.0 percentage points off**" in text
    assert "1 of them held out" in text
    assert "differ by 2.0% to 5.4%" in text
    assert "by +0.5%. For Jobs that may not be evicted, it changed the cost by -26.0%." in packing_sentence(predictions)


def large_changes():
    for _, trial, folder in kept_recordings():
        truth = read_truth(trial, folder)
        for arm in trial.changes:
            if abs(real := real_change(trial, truth, arm)) > 10:
                yield pytest.param(trial, folder, arm, real, id=f"{folder.name}-{arm}")


@pytest.mark.slow
@pytest.mark.every_case
@pytest.mark.shares_runs
@pytest.mark.parametrize(("trial", "folder", "arm", "real"), list(large_changes()))
def test_the_answer_states_each_large_change_that_was_really_made(tmp_path, trial, folder, arm, real):
    assert stated_change(predict(trial, folder, arm, tmp_path)) == pytest.approx(real, abs=ALLOWED_POINTS)


def test_the_page_has_the_real_cost_of_every_kept_change_and_of_no_other(repository):
    table = (repository / "docs/accuracy.md").read_text(encoding="utf-8").split("<!-- changes -->")[1]
    rows = [[cell.strip(" `") for cell in line.split("|")[1:]] for line in table.strip().splitlines()[2:]]
    real = []
    for name, trial, folder in kept_recordings():
        truth = read_truth(trial, folder)
        real += [(CHANGES[name, arm], f"{real_change(trial, truth, arm):+.1f}%") for arm in trial.changes]
    assert sorted((row[1], row[3]) for row in rows) == sorted(real)


def test_the_page_has_the_real_waits(repository):
    table = (repository / "docs/accuracy.md").read_text(encoding="utf-8").split("<!-- waits -->")[1]
    shown = [int(line.split("|")[3].split()[0]) for line in table.strip().splitlines()[2:]]
    assert shown == [round(total(real_mean(truth))) for truth in read_truth(Waits(1), KEPT_WAITS).values()]


@pytest.mark.slow
def test_the_answer_states_the_wait_that_placeholders_really_saved(tmp_path):
    truth = read_truth(Waits(1), KEPT_WAITS)
    wait = predict(Waits(1), KEPT_WAITS, "placeholders", tmp_path)["candidates"][1]["wait"]
    assert (wait["isClear"], wait["stage"]) == (True, "node")
    assert wait["before"]["total"] == pytest.approx(total(real_mean(truth["current"])), rel=0.25)
    assert wait["after"]["total"] == pytest.approx(total(real_mean(truth["placeholders"])), rel=0.25)


def test_a_kept_recording_has_all_that_a_prediction_needs(tmp_path):
    for name in ("loops-1", "node-groups-1"):
        keep_recording(KEPT / name, tmp_path / name)
        assert {path.name for path in (tmp_path / name).iterdir()} == {path.name for path in (KEPT / name).iterdir()}
