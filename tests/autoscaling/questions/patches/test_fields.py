"""Edits of one object are combined field by field."""

import pytest

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.questions.patches.fields import combined
from support.pull_requests import workload

OLD = workload(replicas=4)


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        (workload(replicas=6), workload(replicas=4, cpu="2"), workload(replicas=6, cpu="2")),
        (workload(replicas=6), workload(replicas=5), workload(replicas=6)),
        (workload(replicas=5), workload(replicas=6), workload(replicas=6)),
        (workload(replicas=4, cpu="2"), workload(replicas=1), workload(replicas=1, cpu="2")),
        (workload(replicas=4, image="app:3"), workload(replicas=4, image="app:2"), workload(replicas=4, image="app:2")),
        (workload(replicas=4, cpu="2"), workload(sidecar=True), workload(cpu="2", sidecar=True)),
        (
            workload(replicas=4, labels={"a": "1"}),
            workload(replicas=4, labels={"b": "2"}),
            workload(replicas=4, labels={"a": "1", "b": "2"}),
        ),
    ],
)
def test_the_higher_count_wins_and_otherwise_the_later_value(first, second, expected):
    other = ObjectEdit("first", workload("api"), None)
    edits = [ObjectEdit("first", OLD, first), other, ObjectEdit("second", OLD, second)]
    assert combined(edits) == [ObjectEdit("first\nsecond", OLD, expected), other]
