"""Objects that were merged into the base after the snapshot exist with and without the change."""

import pytest

from stowplan_autoscaling.edits.fields import with_field
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.experiment.checks.static import static_findings
from stowplan_autoscaling.loading.demand.timeline import as_recorded
from stowplan_operator.planning import prepared
from support.pull_requests import CLASS, workload


def policy(kind, name="web", namespace="default", **spec):
    version = "policy/v1" if kind == "PodDisruptionBudget" else "v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def budget(least=1, **names):
    return policy("PodDisruptionBudget", minAvailable=least, selector={"matchLabels": {"app": "web"}}, **names)


WEB = workload(replicas=2)
QUOTA = policy("ResourceQuota", hard={"requests.cpu": "4"})
RANGE = policy("LimitRange", limits=[{"type": "Container", "max": {"cpu": "2"}}])


def sides(arguments):
    with prepared(*arguments) as written:
        return plan_of(written.source).loaded.values()


@pytest.mark.parametrize(
    ("merged", "new", "checks"),
    [
        (budget(), workload(replicas=1), ["eviction"]),
        (budget(), workload(replicas=3), []),
        (QUOTA, workload(replicas=5), ["admission"]),
        (QUOTA, workload(replicas=3), []),
        (RANGE, workload(replicas=2, cpu="3"), ["admission"]),
        (CLASS, with_field(WEB, ("spec", "template", "spec", "priorityClassName"), "high"), []),
    ],
)
def test_a_newer_object_is_checked_and_named_and_stays_out_of_the_backtest(write, merged, new, checks):
    before, after = sides(write([WEB], [WEB, merged], [new, merged]))
    assert [finding.check for finding in static_findings(before, after)] == checks
    assert [len(side.of(merged["kind"])) for side in (before, after, as_recorded(before))] == [1, 1, 0]
    assert sum(f"--base has {merged['kind']}" in line for line in before.spec.recording.notes) == 1


@pytest.mark.parametrize("merged", [[budget(namespace="staging")], [budget("${LEAST}")], [budget(1), budget(2)]])
def test_an_object_that_this_cluster_may_not_have_is_left_out(write, merged):
    before, _ = sides(write([WEB], [WEB, *merged], [workload(replicas=1), *merged]))
    assert before.of("PodDisruptionBudget") == ()


def test_a_budget_that_was_renamed_since_does_not_overlap_with_itself(write):
    arguments = write([WEB, budget(name="old")], [WEB, budget()], [workload(replicas=1), budget()])
    before, after = sides(arguments)
    assert [finding.cause for finding in static_findings(before, after)] == ["pdb"]
    assert "in place of PodDisruptionBudget default/old" in " ".join(before.spec.recording.notes)


@pytest.mark.parametrize(("new", "least"), [([budget(2)], [2]), ([], [])])
def test_the_change_can_edit_or_delete_a_newer_object(write, new, least):
    _, after = sides(write([WEB], [WEB, budget()], [WEB, *new]))
    assert [found.value["spec"]["minAvailable"] for found in after.of("PodDisruptionBudget")] == least
