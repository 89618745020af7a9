"""What the judge makes of the two sides of rehearsed releases."""

from types import SimpleNamespace

import pytest

from stowplan_autoscaling.cosim.results.releases import Reading, ReleaseRun
from stowplan_autoscaling.questions.judge.pricing.costing import Evidence, choose_cost
from stowplan_autoscaling.questions.judge.verdicts.releases import Rehearsal

WEB = "Deployment shop/web"
CHANGE = SimpleNamespace(is_whole_change=True, restarted=(), after=SimpleNamespace(candidate="proposed"))


def run(*nodes, stalled="", **reading):
    """Return a run that starts with ten nodes, and has these after its second and third round. A node costs 100."""
    start, *rounds = (Reading(nodes=count, monthly_cost=100.0 * count, **reading) for count in (10, 10, *nodes))
    return ReleaseRun(digest="", start=start, rounds=tuple(rounds), stalled=stalled)


def rehearsal(before, after):
    return Rehearsal(change=CHANGE, before=before, after=after)


@pytest.mark.parametrize(
    ("after", "rise"),
    [
        ([(8, 8), (9, 9), (8, 8), (9, 9)], -150),
        ([(11, 11)] * 4, 100),
        ([(6, 6), (6, 6), (6, 6), (10, 10)], 0),
        ([(9, 10)] * 4, 0),
    ],
    ids=["saves", "costs more", "one seed disagrees", "half a node"],
)
def test_an_effect_needs_every_seed_and_over_half_a_node(after, rise):
    assert rehearsal([run(10, 10)] * 4, [run(*nodes) for nodes in after]).effect.rise == rise


@pytest.mark.parametrize(
    ("old", "new", "is_harm"), [("", [WEB] * 4, True), (WEB, [WEB] * 4, False), ("", [WEB, "", "", ""], False)]
)
def test_a_stalled_rollout_is_harm_only_if_the_profile_always_causes_it(old, new, is_harm):
    found = rehearsal([run(10, 10, stalled=old)] * 4, [run(8, 8, stalled=name) for name in new])
    assert (found.effect.obstacle, found.effect.rise) == ("stalled", 0)
    assert [harm.workload for harm in found.harms()] == ([WEB] if is_harm else [])
    is_occasional = not old and not is_harm
    assert [ruling.workload for ruling in found.side_effects()] == ([WEB] if is_occasional else [])


@pytest.mark.parametrize(
    ("jobs", "replayed", "overrules"),
    [
        ({}, 1500, True),
        ({"moves_jobs": True}, 1500, False),
        ({"moves_jobs": True}, 1950, True),
        ({"moves_jobs": True, "is_mostly_jobs": True}, 2000, False),
    ],
    ids=["no Jobs", "Jobs save more", "Jobs save less", "mostly Jobs"],
)
def test_releases_that_save_a_node_do_not_overrule_the_replay_of_jobs(jobs, replayed, overrules):
    found = Rehearsal(change=CHANGE, before=[run(10, 10)] * 4, after=[run(9, 9)] * 4, **jobs)
    changed, untouched = ([SimpleNamespace(seed=0, values={"costPerMonth": cost})] for cost in (replayed, 2000))
    costing = choose_cost(Evidence(untouched=untouched, changed=changed, hours=1, rehearsal=found))
    assert costing.rule == ("clear-releases" if overrules else "measured")


@pytest.mark.parametrize(("today", "harmed"), [(0, [WEB]), (2, [])])
def test_pods_without_a_node_are_harm_unless_they_lack_one_anyway(today, harmed):
    found = rehearsal([run(10, 10, pending={WEB: today})] * 4, [run(8, 8, pending={WEB: 2})] * 4)
    assert [harm.workload for harm in found.harms()] == harmed


@pytest.mark.parametrize(("seeds", "is_said"), [(1, False), (2, True)])
def test_replicas_in_one_zone_count_from_half_of_the_readings(seeds, is_said):
    after = [run(8, 8, in_one_zone=(WEB,) if seed < seeds else ()) for seed in range(4)]
    titles = [ruling.title for ruling in rehearsal([run(10, 10)] * 4, after).side_effects()]
    assert titles == ([f"all replicas of {WEB} would run in one zone"] if is_said else [])


def test_a_stall_is_no_harm_if_the_rollout_hangs_on_the_untouched_cluster():
    found = Rehearsal(change=CHANGE, before=[run(10, 10)] * 4, after=[run(stalled=WEB)] * 4, hanging_today={WEB})
    assert not [*found.harms(), *found.side_effects()]
