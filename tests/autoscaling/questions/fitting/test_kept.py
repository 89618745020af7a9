"""A kept fit belongs to the code that made it, in whichever layer that code is."""

from pathlib import Path

import pytest

from stowplan_autoscaling.questions.fitting import kept


@pytest.mark.parametrize(
    "edited",
    [
        "autoscaling/stowplan_autoscaling/questions/fitting/simulation.py",
        "autoscaling/stowplan_autoscaling/cosim/loading/load.py",
        "autoscaling/stowplan_autoscaling/inputs/prices/shares.py",
        "scheduler/stowplan_scheduler/resources.py",
    ],
)
def test_an_edit_of_any_code_that_the_fit_uses_changes_its_key(repository, monkeypatch, edited):
    digest = kept._code_digest.__wrapped__
    monkeypatch.setattr(Path, "read_bytes", lambda _: b"old")
    before = digest()
    monkeypatch.setattr(Path, "read_bytes", lambda path: b"new" if path == repository / edited else b"old")
    assert digest() != before
