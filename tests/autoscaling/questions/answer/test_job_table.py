"""The table of one-off pods takes no more of a short answer than it has to say."""

from types import SimpleNamespace

import pytest

from stowplan_autoscaling.questions.answer.jobs import job_table


def candidate(name, waited):
    metrics = {"jobPods": SimpleNamespace(median=58), "podsWaited": SimpleNamespace(median=waited)}
    return SimpleNamespace(name=name, metrics=metrics)


@pytest.mark.parametrize(("waits", "rows"), [((7, 7, 7), ["all"]), ((7, 7, 9), list("abc")), ((7, 7), list("ab"))])
def test_alternatives_that_do_not_affect_the_jobs_share_a_row(waits, rows):
    table = job_table([candidate(name, waited) for name, waited in zip("abc", waits, strict=False)])
    assert [row[0].text for row in table.rows] == rows
