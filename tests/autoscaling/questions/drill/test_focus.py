"""Drills that are narrowed to one team's workloads, and their charts."""

import pytest

from stowplan_autoscaling.drills import Settings
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.report.drills import charted_points
from stowplan_operator.planning import drill
from support.drill_clusters import Cluster
from support.eks_dump import workload


@pytest.fixture
def report(tmp_path):
    def report(cluster, kind, *only, **spec):
        settings = Settings(kinds=[kind], tries_fixes=False, only=only)
        return drill(cluster.write(tmp_path, **spec), str(tmp_path / "out"), settings=settings)

    return report


def harmed(report):
    return {name for result in report.drills for name in result.workloads}


def test_only_the_selected_workloads_are_judged(report):
    cluster = Cluster(2).deployment("login", 1).deployment("web", 2)
    assert report(cluster, "zone", "shop/web").statuses() == ["passed", "passed"]
    assert harmed(report(cluster, "zone", "shop")) == {"Deployment shop/login"}


def test_a_mistyped_name_gets_the_nearest_one(report):
    with pytest.raises(InputError, match=r"--only.*shop/login"):
        report(Cluster().deployment("login", 1), "zone", "shop/logn")


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "victims"), [("600m", set()), ("1200m", {"Deployment shop/search"})])
def test_harm_that_a_change_does_to_others_shows_and_their_old_harm_does_not(report, cpu, victims):
    """A node of four cores holds both pods of search only beside the smaller pods of web."""
    cluster = Cluster(2).deployment("search", 2, "1300m").deployment("web", 2).deployment("login", 1, "10m")
    for item in cluster.of("Pod")[:2]:
        item["spec"]["tolerations"] = [{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 400}]
    candidates = [{"name": "current"}, {"name": "new", "objects": [workload("Deployment", "web", 2, cpu=cpu)]}]
    found = report(cluster, "zone", "shop/web", candidates=candidates)
    assert harmed(found) == victims
    assert ("harm" in found.statuses()) == bool(victims)


@pytest.mark.slow
def test_the_node_drill_finds_the_teams_node_in_a_large_cluster(report):
    cluster = Cluster(8).deployment("login", 1, "10m")
    for number in range(2, 8):
        cluster.stateful_set(f"db-{number}", [number]).stateful_set(f"cache-{number}", [number])
    assert harmed(report(cluster, "node", "shop/login")) == {"Deployment shop/login"}


@pytest.mark.slow
def test_a_teams_headroom_does_not_end_at_another_teams_ceiling(report):
    cluster = Cluster().deployment("web", 4).hpa("web", 4, "350m", 10).deployment("tight", 4).hpa("tight", 4, "350m", 4)
    (found,) = report(cluster, "traffic", "shop/web").drills
    assert 0.9 <= found.headroom / (10 * 0.5 / 1.4) <= 1.01


def test_a_chart_begins_before_the_fault(report):
    before, at_fault, *_ = charted_points(report(Cluster(2).deployment("web", 1), "node").drills[0])
    assert (before.seconds, before.nodes, before.down) == (-60, 2, 0)
    assert (at_fault.seconds, at_fault.nodes, at_fault.down) == (0, 1, 1)
