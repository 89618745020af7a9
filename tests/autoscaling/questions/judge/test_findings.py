"""Findings over seeds."""

from __future__ import annotations

from types import SimpleNamespace

from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.report import FindingCost
from stowplan_autoscaling.questions.judge.aggregation.findings import findings_of


def over_seeds(*runs):
    return findings_of({seed: SimpleNamespace(finding_details=run, findings=()) for seed, run in enumerate(runs, 1)})


def churn(pool, cycles):
    return finding("node-churn", [f"NodePool {pool}"], cycles=cycles)


def outage(cause, seconds, detail=""):
    cost = FindingCost(outage_seconds=seconds, unserved=10 * seconds)
    return finding("no-ready-pod", ["Deployment a/b"], cost, cause=cause, seconds=seconds, outages=1, detail=detail)


def test_findings_of_one_code_and_object_are_one_with_the_range_of_their_numbers():
    one, other = over_seeds([churn("a", 26)], [churn("a", 9)], [churn("a", 1031), churn("b", 7)])
    assert (one.objects, one.seeds) == (("NodePool a",), (1, 2, 3))
    assert one.text.startswith("NodePool a has node churn; 9 to 1,031 times it removed a node")
    assert (other.objects, other.seeds) == (("NodePool b",), (3,))


def test_differing_texts_do_not_keep_findings_apart_and_the_costliest_seed_gives_the_data():
    (found,) = over_seeds([outage("unschedulable", 50, "0/3 nodes")], [outage("unschedulable", 700, "0/4 nodes")])
    assert found.message == (
        "Deployment a/b had no ready pod for 50 s to 11.7 min (1 outage): its pods were Pending (0/4 nodes); "
        "500 to 7,000 requests failed"
    )
    assert (found.cost.outage_seconds, found.evidence["seconds"]) == (700, 700)


def test_causes_are_kept_apart_and_the_costliest_comes_first():
    found = over_seeds([churn("a", 9), outage("oom", 5)], [outage("expiry", 80)])
    assert [(each.code, each.cause, each.seeds) for each in found] == [
        ("no-ready-pod", "expiry", (2,)), ("no-ready-pod", "oom", (1,)), ("node-churn", "", (1,)),
    ]  # fmt: skip


def test_a_finding_about_many_objects_together_merges_whichever_they_are():
    runs = [
        [finding("single-replica-moved", [name], longest=3, outages=1)] for name in ("Deployment a/x", "Deployment a/y")
    ]
    (found,) = over_seeds(*runs)
    assert (found.objects, found.seeds) == (("Deployment a/x", "Deployment a/y"), (1, 2))
