"""Drills multiply the recorded one-off pods, and count those that they kill."""

import pytest

from stowplan_autoscaling.drills import Rehearsal, Settings
from stowplan_autoscaling.questions.drill.runs import Runs
from support.job_pods import KARPENTER, arrival, nodes, template, written

pytestmark = pytest.mark.slow

STEADY = [arrival("pod", 100 * number, 390) for number in range(18)]
"""Four pods run at a time."""


def drilled(folder, kind, pod, arrivals, factor=None, **spec):
    source = written(folder, {"pod": pod}, arrivals, **spec)
    settings = Settings(kinds=[kind], factor=factor, tries_fixes=False)
    (drill,) = Rehearsal(Runs(source=source, results=str(folder / "results")), settings).run().drills
    return drill


def test_jobs_queue_up_on_fixed_nodes(tmp_path):
    drill = drilled(tmp_path, "traffic", template(), STEADY, 3, cluster=nodes(6))
    assert (drill.status, drill.findings[0].code, drill.findings[0].cause) == ("failed", "drill-jobs-queued", "no-room")
    assert 1.5 <= drill.headroom < 2.2


@pytest.mark.parametrize("spec", [{"cluster": nodes(12)}, KARPENTER])
def test_more_jobs_pass_where_there_is_room_or_nodes_follow(tmp_path, spec):
    assert drilled(tmp_path, "traffic", template(), STEADY, 3, **spec).status == "passed"


@pytest.mark.parametrize(
    ("pod", "expected"),
    [
        (template(), ("degraded", 1)),
        (template("Job ci/build"), ("passed", 0)),
        (template(annotations={"karpenter.sh/do-not-disrupt": "true"}), ("passed", 0)),
    ],
)
def test_an_upgrade_that_kills_a_job_is_degraded(tmp_path, pod, expected):
    drill = drilled(tmp_path, "upgrade", pod, [arrival("pod", -60, 1200)], **KARPENTER)
    assert (drill.status, drill.killed_pods) == expected
