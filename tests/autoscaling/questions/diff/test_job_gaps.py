"""A tighter limit of one-off pods passes only if their recorded peaks clear it."""

import pytest

from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.diff.job_gaps import job_limit_gaps
from support.job_pods import RUNNERS, arrival, patched, template, written

GI = 2**30
LONG = arrival("pod", 0, 600, memory=2 * GI)
BRIEF = arrival("pod", 0, 20, memory=2 * GI)
PEAK = ["memory-peak-unknown"]


@pytest.mark.parametrize(
    ("limits", "arrivals", "codes"),
    [
        ({"cpu": "7"}, [LONG], ["cpu-bursts-unknown"]),
        ({"cpu": "9"}, [LONG], []),
        # A peak of 2Gi and a margin of 30% are 2662.4Mi.
        ({"memory": "2662Mi"}, [LONG], PEAK),
        ({"memory": "2663Mi"}, [LONG], []),
        ({"memory": "3Gi"}, [LONG, arrival("pod", 0, 600, memory=3 * GI), LONG], PEAK),
        # The peak of a brief pod may lie between two scrapes.
        ({"memory": "7Gi"}, [LONG, BRIEF], []),
        ({"memory": "7Gi"}, [LONG, BRIEF, BRIEF], PEAK),
        ({"memory": "9Gi"}, [BRIEF], []),
    ],
)
def test_a_lower_limit_needs_measured_peaks_and_a_margin(tmp_path, limits, arrivals, codes):
    change = patched("pod", {"containers": [{"name": "main", "resources": {"limits": limits}}]})
    templates = {"pod": template(limits={"cpu": "8", "memory": "8Gi"})}
    source = written(tmp_path, templates, arrivals, candidates=[{"name": "old"}, {"name": "new", **change}])
    sides = plan_of(source).loaded.values()
    gaps = job_limit_gaps(changes_between(*sides), *sides)
    assert [(gap.code, *gap.workloads) for gap in gaps] == [(code, RUNNERS) for code in codes]
