"""Each outcome that a change moves gets a row, and what the history shows is stated beside the replay."""

from io import StringIO
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from autoscaling.cosim.engine.scenes import deployment, scene, steps, visits
from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.results.backtest import Backtest
from stowplan_autoscaling.cosim.results.survey import INCIDENTS_FILE, PastIncident
from stowplan_autoscaling.experiment import plan_of, report_of
from stowplan_autoscaling.inputs.spec.measures import MEASURES, need_measure, split_metric
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.answer.incidents import recorded_wait_sentence
from stowplan_autoscaling.questions.answer.outcome_rows import alternative_outcomes, outcome_rows
from stowplan_autoscaling.questions.judge.confidence.incident_backtest import missed_incidents
from stowplan_autoscaling.questions.judge.confidence.probed_starts import shorter_delay_notes
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import candidate_outcome
from stowplan_autoscaling.questions.judge.verdicts.moved_outcomes import FLOORS, WITHOUT_ROW
from stowplan_autoscaling.questions.judge.verdicts.statistics import band, paired
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.executors.executor import Silent
from stowplan_autoscaling.questions.runs.executors.runner import InProcess, Runner
from stowplan_autoscaling.questions.runs.storage.comparison import (
    Control,
    Finding,
    MetricReport,
    Ruling,
    SideEffectReport,
)
from stowplan_operator.cli.output.answer import print_answer
from support.pooled_scenes import pooled
from support.simulations import write

WEB, API = "Deployment shop/web", "Deployment shop/api"


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("plan")


@pytest.fixture(scope="module")
def plan(folder):
    patch = {"target": {"kind": "Deployment", "namespace": "shop", "name": "web"}, "patch": {"spec": {"replicas": 3}}}
    document = scene(deployment(replicas=2), deployment("api"), demand=[visits(steps(("0s", 1)))], recording={})
    candidates = [{"name": "today"}, {"name": "more", "patches": [patch]}]
    document["spec"] |= {"settle": "1m", "seeds": 1, "candidates": candidates}
    return plan_of(write(folder, document))


@pytest.fixture(scope="module")
def report(plan, folder):
    runner = Runner(str(folder / "out"), plan.load, lambda: False)
    list(runner.run(runner.missing(plan.runs), InProcess(), Silent()))
    return report_of(plan, runner.found)


def moving(report, moves, seeds=3, restarted=None):
    """Return the change with other figures. `moves` has those without it and with it, for all seeds or for each."""
    today, changed = report.candidates
    metrics = {metric.name: metric for metric in report.metrics}
    differences = {difference.metric: difference for difference in report.differences}
    for name, sides in moves.items():
        before, after = (side if isinstance(side, list) else [side] * seeds for side in sides)
        measure, member = need_measure(name), split_metric(name)[1]
        metrics[name] = MetricReport(**{field: getattr(measure, field) for field in MetricReport.__struct_fields__})
        found = paired("more", "today", name, list(zip(after, before, strict=True)), better=measure.better, tolerance=0)
        differences[name] = replace(found, workload=member and f"Deployment {member}")
        today = replace(today, metrics=today.metrics | {name: band(before)})
        changed = replace(changed, metrics=changed.metrics | {name: band(after)})
    if restarted:
        control = Control(workloads=(WEB,), nodes=0, metrics={}, moves_cost=False, outcomes=restarted)
        changed = replace(changed, control=control)
    parts = {"metrics": tuple(metrics.values()), "differences": tuple(differences.values())}
    return Subject(replace(report, candidates=(today, changed), seeds=tuple(range(seeds)), **parts), changed)


def shown(report):
    screen = StringIO()
    print_answer(answer_of(report), screen, {})
    return " ".join(screen.getvalue().split())


def test_each_measure_has_a_floor_or_is_listed_as_having_no_row():
    names = {measure.name.partition(".")[0] for measure in MEASURES if measure.better}
    assert names == FLOORS.keys() | WITHOUT_ROW
    assert WITHOUT_ROW.isdisjoint(FLOORS)


@pytest.mark.parametrize(
    ("before", "after", "figures"), [(450, 0, ("7.5 min", "0 s")), (0, 450, ("0 s", "7.5 min"))], ids=["gain", "loss"]
)
def test_a_move_has_one_row_on_the_screen_and_in_the_comment(report, before, after, figures):
    moved = moving(report, {"downtime": (before, after), "downtime.shop/web": (before, after)}).report
    text = shown(moved)
    assert text.startswith("No harm found")
    assert " ".join(["Downtime of shop/web", *figures]) in text
    assert "in all" not in text
    assert ("if you accept what gets worse in the table" in text) == (after > before)
    assert " | ".join(["Downtime of shop/web", *figures]) in markdown(answer_of(moved)).partition("<details>")[0]


ROWS = {
    "nothing moves": ({}, {}, []),
    "below the floor": ({"downtime.shop/web": (0, 9)}, {}, []),
    "small moves add up": (
        {"downtime": (0, 18), "downtime.shop/web": (0, 9), "downtime.shop/api": (0, 9)},
        {},
        ["Downtime, in all"],
    ),
    "noise": ({"downtime.shop/web": ([0, 60, 20], [50, 10, 60])}, {}, []),
    "a mechanism": ({"flapping.nodes": (0, 9)}, {}, []),
    "OOM kills": ({"oomKills.shop/api": (4, 0)}, {}, ["OOM kills of shop/api"]),
    "fewer evictions": ({"evictions": (9, 2)}, {"seeds": 1}, ["Evictions, in all"]),
    "more evictions": ({"evictions": (2, 9)}, {}, []),
    "one seed": ({"downtime.shop/web": (0, 60), "downtime.shop/api": (0, 60)}, {"seeds": 1}, ["Downtime of shop/web"]),
    "the control has it": ({"downtime.shop/web": (0, 60)}, {"restarted": {"downtime.shop/web": 40}}, []),
    "the control has little": (
        {"downtime.shop/web": (0, 60)},
        {"restarted": {"downtime.shop/web": 10}},
        ["Downtime of shop/web"],
    ),
}


@pytest.mark.parametrize(("moves", "options", "titles"), ROWS.values(), ids=ROWS)
def test_which_moves_get_a_row(report, moves, options, titles):
    rows, others = outcome_rows(moving(report, moves, **options))
    assert ([row.title for row in rows], others) == (titles, [])


def test_the_three_largest_of_a_kind_are_shown_and_the_others_folded(report):
    subject = moving(report, {f"downtime.shop/{name}": (0, 20 * size) for size, name in enumerate("abcd", 1)})
    titles = [[row[0].text for row in table.rows] for table in alternative_outcomes([subject])]
    assert titles == [[f"more: Downtime of shop/{name}" for name in names] for names in ("dcb", "a")]
    assert "shop/a " not in shown(subject.report)
    assert "More outcomes" in [block.title for block in answer_of(subject.report).folded]


@pytest.mark.parametrize(("after", "is_shown"), [([5, 0, 0], True), ([6, 0, 0], False), ([5, 0], False)])
def test_the_jobs_are_shown_if_three_seeds_agree_that_three_fewer_wait(report, after, is_shown):
    subject = moving(report, {"podsWaited": ([8, 20, 3][: len(after)], after)})
    assert not subject.has_moved("podsWaited")
    assert subject.concerns_jobs == is_shown


def incident(workload, kind="wait", seconds=240):
    return PastIncident(workload=workload, kind=kind, seconds=seconds, at="10:14 UTC")


def test_a_recorded_wait_is_stated_unless_a_finding_has_it(report):
    report = replace(
        report, incidents=(incident(API, "outage"), incident(WEB), incident("Job ci/build", "job-wait", 150))
    )
    both = "In the history, new pods of shop/web waited 4 min for a node, and those of ci/build 2.5 min."
    assert recorded_wait_sentence(report, []) == both
    told = Finding(code="recorded-waits", objects=(WEB,), text="", seeds=())
    assert recorded_wait_sentence(report, [told]).endswith("ci/build waited 2.5 min for a node, from 10:14 UTC.")
    assert recorded_wait_sentence(replace(report, incidents=()), []) == ""


def test_a_wait_without_evidence_of_a_missing_node_is_one_to_be_scheduled(report):
    queued = replace(incident("Job ci/build", "job-wait"), lacked_node=False)
    alone, second = (
        recorded_wait_sentence(replace(report, incidents=(*own, queued)), []) for own in ([], [incident(WEB)])
    )
    assert "ci/build waited 4 min to be scheduled, from" in alone
    assert second.endswith("for a node, and those of ci/build 4 min to be scheduled.")


@pytest.mark.parametrize(("size", "is_told"), [(None, False), ((2, 2), False), ((2, 9), True)])
def test_launches_are_a_likely_reason_only_in_a_pool_that_can_grow(report, tmp_path, size, is_told):
    document = scene(deployment())
    if size:
        document = pooled(deployment(), engine="clusterAutoscaler", pool={"min": size[0], "max": size[1]})
    loaded = load_simulation(write(tmp_path, document))
    stored = tmp_path / INCIDENTS_FILE
    stored.parent.mkdir(exist_ok=True)
    stored.write_bytes(msgspec.json.encode([incident(WEB)]))
    missed = tuple(missed_incidents(loaded, [], report.duration))
    backtest = Backtest(start="", duration=600, totals=(), workloads=(), curves=(), missed_incidents=missed)
    assert ("slow launches" in shown(replace(report, backtest=backtest))) == is_told


@pytest.mark.parametrize(("workload", "is_told"), [(WEB, True), (API, False)])
def test_the_answer_says_that_the_replay_lacks_a_wait_of_a_changed_workload(plan, report, folder, workload, is_told):
    stored = Path(plan.first.source).parent / INCIDENTS_FILE
    stored.parent.mkdir(exist_ok=True)
    stored.write_bytes(msgspec.json.encode([incident(workload), incident(workload, seconds=0)]))
    missed = tuple(missed_incidents(plan.first, [str(folder / "out" / plan.runs[0].folder)], report.duration))
    assert missed == (incident(workload),)
    backtest = Backtest(start="", duration=600, totals=(), workloads=(), curves=(), missed_incidents=missed)
    assert (
        "waited 4 min for a node. The replay lacks that wait" in shown(replace(report, backtest=backtest))
    ) == is_told


@pytest.mark.parametrize(("start", "delay", "is_told"), [(147, 10, True), (200, 10, False), (147, 150, False)])
def test_a_shorter_probe_delay_may_help_if_it_hid_the_start(tmp_path, start, delay, is_told):
    def loaded(delay):
        probe = {"httpGet": {"port": 80}, "initialDelaySeconds": delay}
        web = deployment()
        web["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = probe
        startup = {"target": {"kind": "Deployment", "namespace": "shop", "name": "web"}, "median": f"{start}s"}
        return load_simulation(write(tmp_path, scene(web, recording={}, kubelet={"startups": [startup]})))

    notes = [found.text for found in shorter_delay_notes(loaded(150), loaded(delay))]
    assert ["up to 2.3 min sooner" in text for text in notes] == [True] * is_told


def test_downtime_leads_the_effects_that_end(report):
    def effect(metric, workload, after):
        ruling = Ruling(
            candidate="more", kind="price", text="", metric=metric, workload=workload, before=0, after=after
        )
        return SideEffectReport(kind="ruling", lasts=False, ruling=ruling)

    subject = moving(
        report, {"unserved.shop/web": (0, 0.02), "downtime.shop/web": (0, 51), "downtime.shop/api": (0, 102)}
    )
    effects = (
        effect("unserved.shop/web", WEB, 0.02),
        effect("downtime.shop/web", WEB, 51),
        effect("downtime.shop/api", API, 102),
    )
    today, changed = subject.report.candidates
    changed = replace(changed, outcome=replace(candidate_outcome(subject), side_effects=effects))
    text = shown(replace(subject.report, candidates=(today, changed)))
    assert text.index("shop/api would be down") < text.index("shop/web would be down") < text.index("would drop")


def test_a_long_name_does_not_widen_the_table(report):
    screen = StringIO()
    print_answer(answer_of(moving(report, {f"downtime.shop/{'runner-' * 8}1": (450, 0)}).report), screen, {})
    (row,) = [line for line in screen.getvalue().splitlines() if line.startswith("Downtime of")]
    assert len(row) <= 80


def test_launches_are_no_reason_for_a_wait_that_ended_without_a_new_node(report, tmp_path):
    document = pooled(deployment(), engine="clusterAutoscaler", pool={"min": 2, "max": 9})
    loaded = load_simulation(write(tmp_path, document))
    stored = tmp_path / INCIDENTS_FILE
    stored.parent.mkdir(exist_ok=True)
    stored.write_bytes(msgspec.json.encode([replace(incident(WEB), lacked_node=False)]))
    missed = tuple(missed_incidents(loaded, [], report.duration))
    backtest = Backtest(start="", duration=600, totals=(), workloads=(), curves=(), missed_incidents=missed)
    text = shown(replace(report, backtest=backtest))
    assert "waited 4 min to be scheduled. The replay lacks that wait" in text
    assert "slow launches" not in text
