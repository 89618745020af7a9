"""The published accuracy comes from the kept recordings."""

import statistics

from live.accuracy import CHANGES, Prediction, headline
from live.savings import KEPT, TRIALS, Figure, keep_recording, read_truth


def test_the_headline_gives_the_whole_range_and_counts_what_is_held_out():
    text = headline(
        [
            Prediction("loops", "loops-1", "pack", 5.4, "no difference", Figure(1.0, 0.5, 0)),
            Prediction("jobs", "jobs-9", "pack", 2.0, "recommended", Figure(-19.0, -26.0, 0)),
        ]
    )
    assert "0.5 to 7.0 percentage points off" in text
    assert "1 of them held out" in text
    assert "For 1 of the 2 changes, the answer found no clear difference" in text
    assert "by +0.5% for Deployments, and by -26.0% for Jobs" in text


def test_the_page_has_the_real_cost_of_every_kept_change_and_of_no_other(repository):
    table = (repository / "docs/accuracy.md").read_text(encoding="utf-8").split("<!-- changes -->")[1]
    rows = [[cell.strip(" `") for cell in line.split("|")[1:]] for line in table.strip().splitlines()[2:]]
    real = []
    for folder in KEPT.iterdir():
        name, _, seed = folder.name.rpartition("-")
        trial = TRIALS[name](int(seed))
        truth = read_truth(trial, folder)
        unchanged = statistics.mean(truth[arm]["cost"] for arm in trial.unchanged)
        for arm in trial.changes:
            real.append((CHANGES[name, arm], f"{truth[arm]['cost'] / unchanged - 1:+.1%}"))
    assert sorted((row[1], row[3]) for row in rows) == sorted(real)


def test_a_kept_recording_has_all_that_a_prediction_needs(tmp_path):
    for name in ("loops-1", "node-groups-1"):
        keep_recording(KEPT / name, tmp_path / name)
        assert {path.name for path in (tmp_path / name).iterdir()} == {path.name for path in (KEPT / name).iterdir()}
