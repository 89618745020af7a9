"""The judge classes each difference as harm, a price, noise or undecided."""

from types import SimpleNamespace

import pytest

from stowplan_autoscaling.cosim.results.backtest import Backtest, BacktestFigure
from stowplan_autoscaling.cosim.results.outages import Outage
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.measures import need_measure
from stowplan_autoscaling.questions.diff.effects import Changes
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import is_poor
from stowplan_autoscaling.questions.judge.verdicts.case import Case
from stowplan_autoscaling.questions.judge.verdicts.judge import judge
from stowplan_autoscaling.questions.judge.verdicts.statistics import paired
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from stowplan_autoscaling.questions.runs.storage.comparison import MetricReport

WEB, API, JOB = "Deployment shop/web", "Deployment shop/api", "CronJob shop/mail"
DOWN = "downtime.shop/web"
CLUSTER = {"affected": {"": set()}}


def run(values, ended=1, transition=None, **web):
    footprints = {WEB: Footprint(**{"cpu_requested": 10, "pods": 1, **web}), API: Footprint(), JOB: Footprint()}
    return SimpleNamespace(
        values={"nodes.mean": 20, "nodesEnded": ended, "nodesStarted": ended, **values},
        footprints=footprints,
        transition=transition,
    )


def decided(before, after, changes=(), goals=(), **more):
    """Judge a change of shop/web."""
    changed = Changes(**{"affected": {WEB: set()}, **dict(changes)})
    case = Case(candidate="x", before=before, after=after, changes=changed, seconds=3600, **more)
    metrics, differences = {}, []
    for name in [name for name in before[0].values if not name.startswith("nodes")]:
        of = need_measure(name)
        metrics[name] = MetricReport(name=name, title=of.title, group="", unit=of.unit, better=of.better, definition="")
        pairs = [(new.values[name], old.values[name]) for old, new in zip(before, after, strict=True)]
        differences.append(paired("x", "today", name, pairs, better=of.better, tolerance=0.001))
    return judge(case, differences, metrics, goals=goals)


def kinds(before, after, changes=(), **more):
    """Return the classes for two equal seeds."""
    return [each.kind for each in decided([before] * 2, [after] * 2, changes, **more).rulings]


@pytest.mark.parametrize(
    ("pods", "restarts", "changes", "kind"),
    [
        pytest.param((1, 1), 60, {}, "price", id="a single replica restarts"),
        pytest.param((1, 1), 60, CLUSTER, "price", id="a pool restarts a single replica"),
        pytest.param((1, 1), 20, {}, "harm", id="more than restarts"),
        pytest.param((3, 3), 60, {}, "price", id="no budget, as before"),
        pytest.param((3, 3), 60, {"exposed": {WEB}}, "harm", id="the budget is removed"),
        pytest.param((3, 1), 60, {"exposed": {WEB}}, "harm", id="the spare replicas are removed"),
        pytest.param((3, 3), 60, CLUSTER, "harm", id="a profile packs all replicas together"),
        pytest.param((2, 3), 60, {"exposed": {WEB}}, "price", id="more replicas"),
        pytest.param((0, 2), 60, {"exposed": {WEB}, "constrained": {WEB}}, "price", id="a new service"),
    ],
)
def test_a_restart_is_a_price_unless_the_change_takes_protection_away(pods, restarts, changes, kind):
    before, after = run({DOWN: 0}, pods=pods[0]), run({DOWN: 60}, pods=pods[1], restart_seconds=restarts)
    assert kinds(before, after, changes) == [kind]


@pytest.mark.parametrize(
    ("evictions", "of_transition", "kind"), [(1, 1, "price"), (1, 0, "harm"), (4, 1, "harm"), (3, 3, "harm")]
)
def test_a_cut_to_one_replica_may_be_evicted_once_while_nodes_are_removed(evictions, of_transition, kind):
    transition = SimpleNamespace(evictions={WEB: of_transition})
    after = run({DOWN: 60}, transition=transition, restart_seconds=60, evictions=evictions)
    assert kinds(run({DOWN: 0}, pods=2), after, {"exposed": {WEB}}) == [kind]


def test_a_workload_that_needs_all_its_replicas_has_no_spare_one():
    before, after = run({DOWN: 0}, pods=2), run({DOWN: 60}, pods=2, restart_seconds=60)
    assert kinds(before, after, CLUSTER, needs={WEB: 2}) == ["price"]


@pytest.mark.parametrize(("affected", "requested", "kind"), [({}, 10, "noise"), ({WEB: set()}, 7, "price")])
def test_a_bystanders_wait_is_the_price_only_of_a_change_that_moves_requests(affected, requested, kind):
    before, after = run({"capacityWait.shop/mail": 0}), run({"capacityWait.shop/mail": 90}, cpu_requested=requested)
    assert kinds(before, after, {"affected": affected}) == [kind]


def test_fewer_restarts_do_not_hide_a_crash():
    assert kinds(run({DOWN: 60}, restart_seconds=60), run({DOWN: 50})) == ["harm"]


@pytest.mark.parametrize(
    ("cause", "end", "is_restart"), [("rollout", 40, True), ("consolidation", 301, False), ("oom", 5, False)]
)
def test_only_a_brief_and_planned_outage_is_a_restart(cause, end, is_restart):
    assert Outage(begin=0, end=end, replicas=1, is_cold_start=False, cause=cause).is_restart(900) == is_restart


@pytest.mark.parametrize(("share", "kind"), [(0.02, "price"), (0.2, "harm")])
def test_a_restart_explains_only_the_work_of_its_own_time(share, kind):
    before, after = run({"unserved.visits": 0}), run({"unserved.visits": share}, restart_seconds=60)
    assert kinds(before, after, targets={"unserved.visits": WEB}) == [kind]


@pytest.mark.parametrize(
    ("name", "seconds", "launched", "kind"),
    [("mail", 90, 1, "price"), ("mail", 400, 1, "harm"), ("mail", 90, 0, "harm"), ("web", 90, 1, "harm")],
)
def test_a_job_may_wait_for_a_new_node(name, seconds, launched, kind):
    metric = f"capacityWait.shop/{name}"
    assert kinds(run({metric: 0}), run({metric: seconds}, launched), CLUSTER) == [kind]


@pytest.mark.parametrize(("rescheduled", "kind"), [({JOB}, "price"), ({"CronJob shop/other"}, "harm"), ((), "harm")])
def test_jobs_that_are_no_longer_asked_for_are_no_harm(rescheduled, kind):
    before, after = run({"jobsCompleted": 12}), run({"jobsCompleted": 2})
    before.footprints[JOB], after.footprints[JOB] = Footprint(jobs_completed=12), Footprint(jobs_completed=2)
    assert kinds(before, after, rescheduled=rescheduled) == [kind]


def test_suspending_a_job_that_was_half_done_is_no_harm():
    before, after = run({"jobsCompleted": 1}), run({"jobsCompleted": 0})
    before.footprints[JOB], after.footprints[JOB] = Footprint(jobs_completed=0.4), Footprint()
    assert kinds(before, after, rescheduled={JOB}) == ["price"]


@pytest.mark.parametrize(
    ("cost", "requested", "ended", "changes", "kind"),
    [
        pytest.param(109, 10, 0, {}, "noise", id="a surge node stays"),
        pytest.param(109, 9, 1, {}, "noise", id="smaller requests"),
        pytest.param(109, 10.1, 1, {}, "noise", id="consolidation takes another course"),
        pytest.param(109, 10.1, 0, {}, "price", id="one more pod needs a node"),
        pytest.param(111, 10, 1, {}, "price", id="more than two nodes"),
        pytest.param(109, 11, 1, {}, "price", id="larger requests"),
        pytest.param(109, 10, 1, {"constrained": {WEB}}, "price", id="new constraints"),
        pytest.param(109, 10, 1, CLUSTER, "price", id="a change of the cluster"),
    ],
)
def test_cost_is_a_price_unless_any_restart_could_have_caused_it(cost, requested, ended, changes, kind):
    before, after = run({"costPerMonth": 100}, ended), run({"costPerMonth": cost}, cpu_requested=requested)
    assert kinds(before, after, changes) == [kind]


@pytest.mark.parametrize(
    ("costs", "requested", "ended", "is_replay", "outcome"),
    [
        pytest.param((97, 97), 10, 1, True, "no difference", id="packing alone"),
        pytest.param((94, 100), 10, 1, True, "no difference", id="no seed would help"),
        pytest.param((94, 94), 10, 1, True, "better", id="a larger saving"),
        pytest.param((97, 97), 9, 1, True, "better", id="lower requests"),
        pytest.param((97, 97), 10, 0, True, "better", id="no consolidation"),
        pytest.param((97, 97), 10, 1, False, "better", id="no real cluster"),
        pytest.param((103, 103), 10, 1, True, "worse", id="a rise counts"),
    ],
)
def test_a_small_saving_beside_consolidation_is_no_gain(costs, requested, ended, is_replay, outcome):
    after = [run({"costPerMonth": cost}, cpu_requested=requested) for cost in costs]
    changes = {"affected": {"": set(), WEB: set()}}
    decision = decided([run({"costPerMonth": 100}, ended)] * 2, after, changes, is_replay=is_replay)
    assert decision.differences["costPerMonth"].outcome == outcome
    assert bool(decision.unresolved) == (outcome == "no difference")
    assert not decision.needs_more_seeds


@pytest.mark.parametrize(
    ("costs", "error", "needs_more"),
    [((92, 99), 0.12, False), ((92, 99), 0.06, True), ((108, 103), 0.12, True), ((90, 106), 0.12, True)],
)
def test_no_seed_is_added_for_a_saving_within_the_backtest_error(costs, error, needs_more):
    before = [run({"costPerMonth": cost}) for cost in (100, 102)]
    after = [run({"costPerMonth": cost}) for cost in costs]
    assert decided(before, after, CLUSTER, cost_error=error).needs_more_seeds == needs_more


@pytest.mark.parametrize(
    ("nodes", "cost", "poor"), [(-0.15, 0.01, False), (-0.15, None, True), (0.3, 0.01, True), (0.0, 0.15, True)]
)
def test_other_node_sizes_at_the_same_cost_are_no_poor_match(nodes, cost, poor):
    totals = tuple(
        BacktestFigure(name=name, title=name, unit="", recorded=1, predicted=1, error=error)
        for name, error in (("nodeHours", nodes), ("cost", cost))
    )
    assert is_poor(Backtest(start="", duration=1, totals=totals, workloads=(), curves=())) == poor


def kills(web, api):
    return [
        run({"oomKills": one + other, "oomKills.shop/web": one, "oomKills.shop/api": other})
        for one, other in zip(web, api, strict=True)
    ]


def test_undecided_harm_to_a_changed_workload_blocks_and_asks_for_seeds():
    decision = decided(kills([0, 0], [0, 9]), kills([0, 2], [0, 9]))
    blocking = [(each.kind, each.text) for each in decision.rulings if each.blocks]
    assert blocking == [("undecided", "may raise OOM kills of shop/web from 0 to 1")]
    assert decision.needs_more_seeds


def test_a_bystander_blocks_only_if_the_total_may_rise():
    assert any(each.blocks for each in decided(kills([0, 0], [0, 0]), kills([0, 0], [0, 2])).rulings)
    assert not any(each.blocks for each in decided(kills([5, 5], [0, 0]), kills([0, 0], [0, 2])).rulings)


def test_harm_needs_no_further_seed():
    decision = decided(kills([0, 0], [0, 0]), kills([3, 4], [0, 2]))
    assert [each.kind for each in decision.rulings] == ["harm", "undecided"]
    assert not decision.needs_more_seeds


@pytest.mark.parametrize("costs", [(97, 99), (92, 99), (108, 103), (80, 82), (101, 100)])
def test_a_goal_on_cost_is_judged_like_the_outcome(costs):
    before, after = ([run({"costPerMonth": cost}) for cost in side] for side in ((100, 102), costs))
    as_goal = decided(before, after, CLUSTER, goals=["costPerMonth"], is_replay=True)
    assert as_goal == decided(before, after, CLUSTER, is_replay=True)


@pytest.mark.parametrize(("after", "is_open"), [((9, 14), True), ((5, 3), False), ((50, 51), False)])
def test_an_undecided_goal_asks_for_seeds_and_counts_at_a_gate_but_is_no_harm(after, is_open):
    runs = ([run({"evictions": count}) for count in side] for side in ((2, 5), after))
    decision = decided(*runs, goals=["evictions"])
    assert decision.needs_more_seeds == ("evictions" in decision.suspected) == is_open
    assert not any(ruling.blocks for ruling in decision.rulings)


@pytest.mark.parametrize(
    ("hours", "cost", "outcome", "needs_more"),
    [((80, 80), 100, "better", False), ((78, 83), 100, "no difference", True), ((78, 83), 70, "no difference", False)],
)
def test_the_replicas_of_a_changed_workload_are_weighed_without_the_noise_of_others(hours, cost, outcome, needs_more):
    def runs(web, monthly):
        return [
            run({"replicaHours": own + others, "replicaHours.shop/web": own, "costPerMonth": monthly})
            for own, others in zip(web, (900, 990), strict=True)
        ]

    decision = decided(runs((100, 101), 100), runs(hours, cost))
    assert (decision.differences["replicaHours"].outcome, decision.needs_more_seeds) == (outcome, needs_more)


@pytest.mark.parametrize(("changes", "kind"), [({}, "noise"), (CLUSTER, "undecided")])
def test_what_chance_did_to_another_workload_leaves_a_clear_result_clear(changes, kind):
    metric = "workRepeated.shop/mail"
    before = [run({"costPerMonth": 1000, metric: 0})] * 2
    after = [run({"costPerMonth": 1230, metric: hours}, cpu_requested=14) for hours in (0.02, 0)]
    decision = decided(before, after, changes)
    assert {ruling.metric: ruling.kind for ruling in decision.rulings} == {"costPerMonth": "price", metric: kind}
    assert not decision.suspected | decision.unsettled


@pytest.mark.parametrize(
    ("ready", "cpu", "same_load", "kind"),
    [
        pytest.param((8, 8, 8), 8, {WEB}, "price", id="more pods throughout"),
        pytest.param((8, 4, 8), 8, {WEB}, "harm", id="fewer pods for a time"),
        pytest.param((8, 8, 8), 4, {WEB}, "harm", id="more pods that request less together"),
        pytest.param((8, 8, 8), 8, (), "harm", id="more load"),
    ],
)
def test_an_autoscaler_at_its_maximum_is_no_harm_while_the_workload_has_as_much_as_today(ready, cpu, same_load, kind):
    metric = "capacityWait.shop/web"
    before = run({metric: 0}, pods=6, cpu_requested=6, ready=(6, 6, 6))
    after = run({metric: 3500}, pods=8, cpu_requested=cpu, ready=ready)
    hpa = SimpleNamespace(target=Key("HorizontalPodAutoscaler", "shop", "web"), workloads=(WEB,))
    assert kinds(before, after, {"records": [hpa]}, same_load=same_load) == [kind]


def capped(wait, ready, peak):
    pods = sum(ready) / len(ready)
    return run({"capacityWait.shop/web": wait}, pods=pods, cpu_requested=pods, ready=ready, peak_replicas=peak)


HPA_CHANGE = {"records": [SimpleNamespace(target=Key("HorizontalPodAutoscaler", "shop", "web"), workloads=(WEB,))]}


@pytest.mark.parametrize(
    ("after", "kind"),
    [
        pytest.param(capped(900, (20, 20, 20), 20), "harm", id="a lower maximum cuts a short peak"),
        pytest.param(capped(900, (20, 20.2, 20), 26), "harm", id="a slower scale-up reaches the peak later"),
        pytest.param(capped(900, (22, 22, 22), 22), "harm", id="a lower target and a maximum below today's peak"),
        pytest.param(capped(900, (24, 25, 24), 26), "price", id="a lower target and a maximum at today's peak"),
    ],
)
def test_a_peak_that_the_means_hide_is_not_cut_without_harm(after, kind):
    assert kinds(capped(0, (20, 20.6, 20), 26), after, HPA_CHANGE, same_load={WEB}) == [kind]


def test_a_higher_maximum_repairs_the_wait_for_capacity():
    before, after = capped(3500, (6, 6, 6), 6), capped(0, (9, 9, 9), 9)
    assert decided([before] * 2, [after] * 2, HPA_CHANGE, same_load={WEB}).repairs == {"capacityWait.shop/web"}


@pytest.mark.parametrize(("costs", "unresolved"), [((90, 90), set()), ((85, 100), {"costPerMonth"})])
def test_only_an_undecided_saving_is_unresolved_within_the_backtest_error(costs, unresolved):
    before, after = [run({"costPerMonth": 100})] * 2, [run({"costPerMonth": cost}) for cost in costs]
    assert decided(before, after, CLUSTER, cost_error=0.2).unresolved == unresolved
