"""The answer to a change of a recorded cluster: a row per workload, alternatives, --only and --details."""

from io import StringIO
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from autoscaling.cosim.engine.scenes import deployment, scene, steps, visits
from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.base.text.one_line import shortened_apart
from stowplan_autoscaling.cosim.results.backtest import Backtest, BacktestFigure
from stowplan_autoscaling.cosim.results.cost_choice import CostChoice
from stowplan_autoscaling.cosim.results.report import FindingCost, FixEdit
from stowplan_autoscaling.cosim.results.review import FieldChange, ObjectChange, Review
from stowplan_autoscaling.experiment import plan_of, report_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.answer.changes import change_lines
from stowplan_autoscaling.questions.judge.verdicts.statistics import band, paired
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.executors.executor import Silent
from stowplan_autoscaling.questions.runs.executors.runner import InProcess, Runner
from stowplan_autoscaling.questions.runs.storage.comparison import Finding, ReplicaWait, Ruling, WaitEffect
from stowplan_operator.cli.output.answer import print_answer
from stowplan_operator.cli.output.compare_tables import print_comparison
from stowplan_operator.handlers.simulations.runner.summary import summary_of
from support.simulations import write

WEB, API = "Deployment shop/web", "Deployment shop/api"
MORE_SEEDS = "--seeds 8 narrows that."


def backtest(web_error):
    """Return a backtest whose total is further off than the change moves it."""
    total, web = (
        BacktestFigure(name=name, title=name, unit="h", recorded=1, predicted=1 + error, error=error)
        for name, error in (("replicaHours", 0.09), (WEB, web_error))
    )
    return Backtest(start="", duration=600, totals=(total,), workloads=(web,), curves=())


@pytest.fixture(scope="module")
def planned(tmp_path_factory):
    """Return a function that plans other numbers of replicas for shop/web, which has 12. Runs are shared."""
    folder = tmp_path_factory.mktemp("plan")

    def plan(*counts, only=(), web_error=0.01, checked=()):
        target = {"kind": "Deployment", "namespace": "shop", "name": "web"}
        candidates = [
            {"name": f"web-{count}", "patches": [{"target": target, "patch": {"spec": {"replicas": count}}}]}
            for count in counts
        ]
        document = scene(deployment(replicas=12), deployment("api"), demand=[visits(steps(("0s", 1)))], recording={})
        document["spec"] |= {"settle": "1m", "seeds": 1, "candidates": [{"name": "today"}, *candidates]}
        document["spec"]["cluster"]["nodeGroups"][0]["price"] = "1"
        made = plan_of(write(folder, document), only=only)
        runner = Runner(str(folder / "out"), made.load, lambda: False)
        list(runner.run(runner.missing(made.runs), InProcess(), Silent()))
        return report_of(made, runner.found, None, backtest(web_error), checked=checked)

    return plan


def shown(report):
    screen = StringIO()
    print_answer(answer_of(report), screen, {})
    return " ".join(screen.getvalue().split())


@pytest.mark.parametrize(("web_error", "status", "mark"), [(0.01, "recommended", ""), (-0.09, "inconclusive", "? ")])
def test_a_workload_is_weighed_against_its_own_backtest_error(planned, web_error, status, mark):
    report = planned(11, web_error=web_error)
    assert {rank.candidate: rank.status for rank in report.verdict.ranking}["web-11"] == status
    text = shown(report)
    assert text.startswith("No harm found.")
    assert f"{WEB} replicas 12 -> 11" in text
    assert "Replicas of shop/web 12 11" in text
    assert ("replicas of shop/web is within its backtest error" in text) == bool(mark)
    assert ("requests 1 fewer" in text) == (not mark)
    assert "Coverage" not in text


def test_growth_that_needs_no_node_is_in_the_open_part_of_the_comment(planned):
    comment = markdown(answer_of(planned(14))).partition("<details>")[0]
    assert "requests 2 more cores" in comment
    assert "| USD a month | 730 | 730 |" in comment


def test_alternatives_share_one_table(planned):
    text = shown(planned(14, 11))
    assert text.startswith("No harm found at web-11, the best alternative.")
    assert "Replicas and requests are those of shop/web." in text
    assert f"web-14 {WEB} replicas 12 -> 14" in text
    for row in ("web-11 No harm found 730 1 11 11", "today baseline 730 1 12 12", "web-14 No harm found 730 1 14 14"):
        assert row in text


def with_findings(report):
    findings = tuple(
        Finding(title=f"{name} is idle", text=f"{name} is idle", objects=(name,), seeds=(0,)) for name in (WEB, API)
    )
    return replace(report, candidates=tuple(replace(one, findings=findings) for one in report.candidates))


def test_only_hides_the_findings_and_costs_of_others_but_not_their_harm(planned):
    assert "shop/api" not in markdown(answer_of(with_findings(planned(11, only=["shop/web"])))).split("Evidence")[0]
    harm = Ruling(candidate="web-11", kind="harm", text="stops shop/api", workload=API, blocks=True, check="drill")
    text = shown(planned(11, only=["shop/web"], checked=[harm]))
    assert text.startswith("Harm: the change stops shop/api.")


@pytest.mark.parametrize("code", ["recorded-oom-kills", "recorded-throttling", "recorded-evictions"])
@pytest.mark.parametrize(
    ("only", "is_repaired", "is_shown"), [((), False, True), ((), True, False), (["shop/web"], False, False)]
)
def test_no_harm_found_does_not_hide_the_recorded_harm_that_remains(planned, code, only, is_repaired, is_shown):
    report = planned(11, only=only)
    findings = (
        Finding(code=code, title="shop/api hit its limit", text="shop/api hit its limit", objects=(API,), seeds=(0,)),
    )
    today, changed = report.candidates
    candidates = replace(today, findings=findings), replace(changed, findings=() if is_repaired else findings)
    report = replace(report, candidates=candidates)
    assert ("Already a problem 1. shop/api hit its limit" in shown(report)) == is_shown
    assert markdown(answer_of(report)).count("hit its limit") == (0 if only else 1)


def test_only_lists_a_selected_workload_that_does_not_change(planned):
    assert "shop/api" not in shown(planned(11))
    assert "shop/api" in shown(planned(11, only=["shop"]))


def test_a_mistyped_name_gets_the_nearest_one(planned):
    with pytest.raises(InputError, match=r"--only.*shop/wep.*shop/web"):
        planned(11, only=["shop/wep"])


def test_details_say_nothing_twice(planned):
    screen = StringIO()
    print_comparison(with_findings(planned(11)), screen, "out")
    text = " ".join(screen.getvalue().split())
    for words in ("No harm found", "replicas 12 -> 11", "shop/api is idle", "are extrapolated", "by workload"):
        assert text.count(words) == 1, words


@pytest.mark.parametrize(
    ("costs", "sentence"),
    [
        ([400], ""),
        ([400, 404, 404], ""),
        ([400, 500, 500], f"saved between 230 USD and 330 USD a month. {MORE_SEEDS}"),
        ([900, 900, 1000], f"added between 170 USD and 270 USD a month. {MORE_SEEDS}"),
        ([400, 500] * 4, "saved between 230 USD and 330 USD a month."),
    ],
)
def test_a_cost_that_depends_on_the_seed_says_so(planned, costs, sentence):
    report, metric = planned(11), "costPerMonth"
    choice = CostChoice(rises=tuple(cost - 730 for cost in costs))
    candidates = tuple(
        replace(candidate, metrics=candidate.metrics | {metric: band(values)}, cost_choice=choice)
        for candidate, values in zip(report.candidates, ([730] * len(costs), costs), strict=True)
    )
    cost = paired("web-11", "today", metric, [(value, 730) for value in costs], better="lower", tolerance=7)
    text = markdown(answer_of(replace(report, candidates=candidates, differences=(cost,))))
    assert sentence in text
    assert (" between " in text) == bool(sentence), text
    assert (MORE_SEEDS in text) == (MORE_SEEDS in sentence), text


@pytest.mark.parametrize(
    ("path", "old", "new", "text"),
    [
        ("plugins.score.disabled[ImageLocality].name", None, "ImageLocality", "ImageLocality disabled for score"),
        ("plugins.score.disabled[*].name", None, "*", "all default plugins disabled for score"),
        ("plugins.multiPoint.enabled[NodePorts].name", "NodePorts", None, "NodePorts no longer enabled"),
        ("pluginConfig[A].args.defaultingType", "System", "List", "A defaultingType System -> List"),
    ],
)
def test_a_change_of_plugins_is_put_in_words(planned, path, old, new, text):
    weight = FieldChange(path="plugins.score.disabled[A].weight", old=None, new="0", bearing="capacity")
    fields = (FieldChange(path=path, old=old, new=new, bearing="capacity"), weight)
    change = ObjectChange(kind="Scheduler", namespace="", name="a", action="changed", bearing="capacity", fields=fields)
    assert f"Scheduler a {text} Simulated" in shown(replace(planned(11), review=Review(diff=(change,))))


@pytest.mark.parametrize(
    ("costs", "text"),
    [
        ([407, 407], "No harm found. Saves 323 USD a month (44%)."),
        ([390, 424], "No harm found. Saves about 323 USD a month (44%)."),
    ],
)
def test_a_saving_is_the_tables_and_is_called_rough_if_its_seeds_differ(planned, costs, text):
    report, metric = planned(11), "costPerMonth"
    choice = CostChoice(rises=tuple(cost - 730 for cost in costs))
    candidates = tuple(
        replace(candidate, metrics=candidate.metrics | {metric: band(values)}, cost_choice=choice)
        for candidate, values in zip(report.candidates, ([730] * 2, costs), strict=True)
    )
    cost = paired("web-11", "today", metric, [(value, 730) for value in costs], better="lower", tolerance=7)
    assert shown(replace(report, candidates=candidates, differences=(replace(cost, outcome="better"),))).startswith(
        text
    )


def test_a_replay_that_is_far_off_is_said_in_the_headline(planned):
    report = planned(11)
    assert "far off" not in shown(report)
    total = replace(report.backtest.totals[0], error=-0.3)
    headline = answer_of(replace(report, backtest=replace(report.backtest, totals=(total,)))).filled[0]
    assert "Caution: the replay is far off the recording (replicaHours -30.0%)" in headline.text


@pytest.mark.slow
def test_a_clear_wait_leads_a_cost_that_stays_and_has_its_rows(planned):
    report = planned(11)
    before, after = (ReplicaWait(total=node, autoscaler=0, node=node, start=0) for node in (10, 90))
    wait = WaitEffect(workloads=(WEB,), before=before, after=after, stage="node", is_clear=True)
    today, changed = report.candidates
    report = replace(report, candidates=(today, replace(changed, wait=wait)))
    text = shown(report)
    assert text.startswith("No harm found. New replicas of shop/web would wait about 90 s")
    assert "Of that, for a node" in text
    assert "Mean seconds until a new replica is ready" in markdown(answer_of(report, details=True))


def stuck(workload, code="pods-pending"):
    message = f"{workload} is stuck"
    cost = FindingCost(waiting_seconds=600)
    return Finding(code=code, objects=(workload,), cost=cost, message=message, text=message, seeds=(0,))


@pytest.mark.parametrize(
    ("before", "after", "title"),
    [
        ([stuck(WEB)], [], "Fixed"),
        ([stuck(WEB)], [stuck(WEB)], "Still a problem"),
        pytest.param([stuck(WEB)], [stuck(WEB, "replicas-not-ready")], "Still a problem", id="another symptom"),
        pytest.param([stuck(API)], [], "Change", id="gone elsewhere"),
        pytest.param([stuck(API)], [stuck(API)], "Change", id="left elsewhere"),
    ],
)
def test_the_verdict_is_followed_by_the_findings_that_the_change_fixes_or_leaves(planned, before, after, title):
    report = planned(11)
    sides = zip(report.candidates, (before, after), strict=True)
    candidates = tuple(replace(candidate, findings=tuple(findings)) for candidate, findings in sides)
    titles = [getattr(block, "title", "") for block in answer_of(replace(report, candidates=candidates)).unfolded]
    assert list(filter(None, titles)) == [
        *dict.fromkeys(["Change", "Simulated, mean of the recorded 10 minutes", title]),
        "Not certain",
    ]


@pytest.mark.parametrize(("before", "is_left"), [((API,), False), ((API, WEB), True)])
def test_a_cost_that_the_change_itself_adds_is_not_still_a_problem(planned, before, is_left):
    def kept(*objects):
        edits = tuple(FixEdit(object=name, key="replicas", value="1") for name in objects)
        cost = FindingCost(monthly=100 * len(objects))
        return replace(stuck(API, "node-kept"), cause="pool-minimum", objects=objects, cost=cost, edits=edits)

    report = planned(11)
    today, changed = report.candidates
    changed = replace(changed, findings=(kept(API, WEB),))
    report = replace(report, candidates=(replace(today, findings=(kept(*before),)), changed))
    assert bool(Subject(report, changed).remaining()) == is_left


def test_shortened_names_still_differ():
    names = [f"network/public-gateway-{side}-proxy-controller" for side in ("internal", "external")]
    assert shortened_apart([*names, "shop/web"], 24) == [
        "network/..internal-pro..",
        "network/..external-pro..",
        "shop/web",
    ]
    alike = [f"a/{'x' * 30}{digit}{'y' * 30}" for digit in "12"]
    assert shortened_apart(alike, 24) == alike


def test_the_status_of_a_cluster_has_what_is_broken_before_what_costs_money(planned):
    report = planned()
    findings = (
        Finding(title="Kept", text="kept", seeds=(1,), code="node-kept", cause="pdb", cost=FindingCost(monthly=300)),
        Finding(title="Failing", text="failing", seeds=(1,), code="hpa-failing", cause="target"),
    )
    report = replace(report, candidates=(replace(report.candidates[0], findings=findings),))
    summary = summary_of(SimpleNamespace(report=report), has_change=False)
    assert [finding["code"] for finding in summary["findings"]] == ["hpa-failing", "node-kept"]


@pytest.mark.parametrize(("saving", "is_same"), [(0.62, True), (62, False)])
def test_a_saving_of_cents_is_about_the_same_cost(planned, saving, is_same):
    cost = paired("web-11", "today", "costPerMonth", [(1856 - saving, 1856)] * 2, better="lower", tolerance=0)
    text = shown(replace(planned(11), differences=(cost,)))
    assert ("The cost is about the same." in text) == is_same


def test_added_objects_that_do_not_affect_capacity_share_a_line(planned):
    kinds = {"Deployment": "capacity", "Service": "none", "ConfigMap": "none"}
    diff = [ObjectChange(kind=kind, namespace="a", name="b", action="added", bearing=kinds[kind]) for kind in kinds]
    text = shown(replace(planned(11), review=Review(diff=tuple(diff))))
    assert "Deployment a/b added 2 more objects added, and do not affect capacity" in text


@pytest.mark.parametrize(("metric", "is_told"), [("downtime.shop/api", True), ("notRunning.shop/api", False)])
def test_a_harmful_change_states_its_saving_only_if_downtime_is_all_the_harm(planned, metric, is_told):
    report = planned(11)
    harm = Ruling(candidate="web-11", kind="harm", text="stops shop/api", workload=API, blocks=True, metric=metric)
    (cost,) = (found for found in report.differences if found.metric == "costPerMonth")
    saving = replace(cost, outcome="better", median=-300.0, share=-0.3)
    text = shown(replace(report, rulings=(harm,), differences=(saving,)))
    assert text.startswith("Harm: the change stops shop/api. It would save ") == is_told, text


def test_another_image_of_the_autoscaler_lists_its_flags_without_its_defaults(planned):
    def changed(path, old, new):
        return FieldChange(path=path, old=old, new=new, bearing="capacity")

    image = changed("spec.template.spec.containers[autoscaler].image", "autoscaler:v1.33.0", "autoscaler:v1.35.0")
    flags = (
        changed("supply.clusterAutoscaler.flags.frequent-loops-enabled", "false", None),
        changed("supply.clusterAutoscaler.flags.max-node-startup-time", None, "20m"),
    )
    diff = tuple(
        ObjectChange(kind=kind, namespace="", name=name, action="changed", bearing="capacity", fields=fields)
        for kind, name, fields in (("Deployment", "autoscaler", (image,)), ("Simulation", "", flags))
    )
    assert change_lines(replace(planned(11), review=Review(diff=diff)), "web-11") == [
        "Deployment autoscaler: image v1.33.0 → v1.35.0",
        "Autoscaler default: max-node-startup-time unset → 20m",
    ]
