"""GPUs in the cost split, in utilization, and in the finding about fragmentation."""

import pytest

from stowplan_autoscaling.cosim.edits.setters import set_key
from stowplan_autoscaling.questions.report import jobs
from stowplan_autoscaling.questions.report.runs import load_runs
from support.job_pods import GPU, arrival, compared, nodes, reported, template

SIZES = {"small": template("Workflow lab/sweep", gpus=1), "large": template("PyTorchJob llm/train", gpus=8)}
ARRIVALS = [arrival("small", 0, 3000), arrival("small", 5, 3000), arrival("large", 60, 300)]


def fragmented(findings):
    return [found for found in findings if found.code == "gpus-fragmented"]


def test_gpus_carry_the_price_and_are_stranded_when_the_cpu_is_gone(tmp_path):
    server = {"name": "gpu", "capacity": {"cpu": "16", "memory": "64Gi", GPU: "8"}, "price": "10"}
    pool = {"name": "gpu", "instanceTypes": ["gpu"], "initial": 1, "max": 1}
    templates = {
        "many": template("Job vision/train", cpu=2, gpus=5),
        "one": template("Job speech/decode", cpu=13, gpus=1),
    }
    arrivals = [arrival(name, 0, 3000) for name in templates]
    today = compared(
        tmp_path, templates, arrivals, {}, cluster={}, instanceTypes=[server], nodePools=[pool]
    ).candidates[0]
    shares = today.allocation.by_namespace
    assert [share.gpus_requested for share in shares] == pytest.approx([5, 1, 0], abs=0.01)
    assert [share.monthly / 7300 for share in shares] == pytest.approx([0.6, 0.15, 0.25], abs=0.01)
    assert [today.metrics[f"{name}.gpu"].median for name in ("requested", "stranded")] == pytest.approx(
        [0.75, 0.25], abs=0.01
    )


def test_the_fix_for_scattered_gpus_starts_the_large_job(tmp_path):
    (found,) = fragmented(reported(tmp_path, SIZES, ARRIVALS, cluster=nodes(2, 32, 8)).finding_details)
    assert (found.objects, found.cause, found.evidence["free"]) == (("PyTorchJob llm/train",), "spread", 14)
    (edit,) = found.edits
    profile = {"kind": "Scheduler", "spec": {"schedulerName": "default-scheduler"}}
    set_key(profile, edit.key, edit.value)
    configuration = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [profile["spec"]],
    }
    packing = {"schedulerProfiles": {"configuration": configuration}}
    report = compared(tmp_path, SIZES, ARRIVALS, {"spec": packing}, cluster=nodes(2, 32, 8))
    assert [candidate.metrics["podsWaited"].median for candidate in report.candidates] == [1, 0]
    page = str(jobs.build(report, load_runs(report, tmp_path / "results")))
    assert "1 of 1 pod waited, up to 29 min" in page.partition("8 GPUs")[2]

    halves = {**SIZES, "small": template("Workflow lab/sweep", cpu=20, gpus=1)}
    (left,) = fragmented(reported(tmp_path, halves, ARRIVALS, cluster=nodes(2, 32, 8), **packing).finding_details)
    assert (left.cause, left.edits) == ("packed", ())


@pytest.mark.parametrize(
    "other",
    [
        {"small": template(gpus=5)},
        {"large": template(gpus=12)},
        {"large": template(gpus=8, nodeSelector={"model": "h100"})},
        {"large": template(gpus=8, schedulingGates=[{"name": "example.com/queue"}])},
    ],
)
def test_a_wait_that_packing_would_not_end_is_not_blamed_on_it(tmp_path, other):
    report = reported(tmp_path, SIZES | other, ARRIVALS, cluster=nodes(2, 32, 8))
    assert (report.jobs.waits.waited, fragmented(report.finding_details)) == (1, [])
