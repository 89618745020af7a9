"""Under a verdict of harm, the first chart and the node map show the harmed workload at the time of the harm."""

import json
import re
import shutil

import pytest
from msgspec.structs import replace

from autoscaling.cosim.engine.scenes import deployment, hpa, scene, steps, visits
from autoscaling.questions.judge.test_outcomes import compared, container, patch
from stowplan_autoscaling.questions.judge.verdicts.outcomes import HARMS
from stowplan_autoscaling.questions.report.harm import harm_of, pictured_candidate
from stowplan_autoscaling.questions.report.runs import load_runs
from stowplan_autoscaling.questions.runs.harm_signs import SIGNS
from stowplan_autoscaling.report import write_report
from support.pooled_scenes import job

from .conftest import Written
from .opened_pages import opened

pytestmark = pytest.mark.slow

WEB = {"namespace": "shop", "name": "web"}
RUSH = steps(("0s", 10), ("5m", 300), ("13m", 10))
LOSS = {"at": "5m", "duration": "8m", "nodeLost": {"names": ["node-1"]}}
QUEUE = {"name": "mail", "target": WEB, "series": RUSH, "worker": {"waitPerMessage": "10ms"}}
JOBS = {
    "name": "render",
    "series": steps(("0s", 0), ("5m", 1), ("320s", 0)),
    "jobs": {"namespace": "shop", "template": {"spec": job("4")["spec"]}, "runTime": {"median": "90s", "sigma": 0}},
}


def beside_another(*objects, **spec):
    return scene(*objects, deployment("web-api"), duration="20m", **spec)


def with_cores(cores):
    return {"cluster": {"nodeGroups": {"node": {"capacity": {"cpu": cores}}}}}


def worst_seconds(harm):
    return harm.excess.times[harm.excess.values == harm.excess.values.max()]


def page_of(report, folder):
    write_report(report, str(folder / "out"), str(folder / "report.html"))
    return Written(report, folder / "out", folder / "report.html")


@pytest.fixture(scope="module")
def capped(tmp_path_factory):
    folder = tmp_path_factory.mktemp("capped")
    document = beside_another(deployment(), hpa(), demand=[visits(RUSH)])
    return page_of(compared(folder, document, patches=[patch("HorizontalPodAutoscaler", maxReplicas=1)]), folder)


def test_each_kind_of_harm_has_its_signs():
    assert set(SIGNS) == set(HARMS)


@pytest.mark.parametrize(
    ("document", "change", "title"),
    [
        (
            beside_another(deployment(), demand=[visits(RUSH, timeout="1s")]),
            {"spec": with_cores("2")},
            "Load of shop/web that is not served",
        ),
        (
            beside_another(deployment(), demand=[visits(steps(("0s", 10), ("5m", 95), ("13m", 10)))]),
            {"patches": [container(resources={"limits": {"cpu": "1"}})]},
            "Latency of shop/web",
        ),
        (scene(deployment(), duration="20m"), {"spec": {"faults": [LOSS]}}, "Replicas of shop/web that are not ready"),
        (
            beside_another(deployment(replicas=4), demand=[QUEUE]),
            {"patches": [patch(replicas=2)]},
            "Backlog of shop/web",
        ),
        (beside_another(demand=[JOBS], cpu="128"), {"spec": with_cores("13")}, "Pending pods of shop/render"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_harm_has_the_chart_of_its_kind_and_is_worst_while_its_cause_lasts(tmp_path, document, change, title):
    report = compared(tmp_path, document, **change)
    harm = harm_of(report, load_runs(report, tmp_path / "out"))
    first = harm.charts[0]
    assert first["x"].title == title
    assert sum(first["x"].median) > sum(first["today"].median)
    assert all(5 * 60 <= seconds <= 14 * 60 for seconds in worst_seconds(harm))


def test_oom_kills_are_counted_for_the_workload(tmp_path):
    """Three pods leak, and reach their limit once, after 7.5 minutes of which one is before the run."""
    document = scene(deployment(replicas=3), demand=[visits(steps(("0s", 1)), memoryGrowthPerHour="8Gi")])
    report = compared(tmp_path, document, patches=[container(resources={"limits": {"memory": "1Gi"}})])
    report = replace(report, rulings=tuple(ruling for ruling in report.rulings if ruling.metric.startswith("oomKills")))
    harm = harm_of(report, load_runs(report, tmp_path / "out"))
    assert harm.charts[0]["x"].title == "OOM kills of shop/web in the last 5 minutes"
    assert (harm.excess.values.max(), worst_seconds(harm)[0]) == (3, pytest.approx(390, abs=30))


def test_the_page_opens_on_the_harmed_workload_in_the_rush(browser, capped):
    with opened(browser, capped, unfold=False) as watched:
        page = watched.page
        first, second = page.locator("#verdict .panel h3").all_inner_texts()
        assert first.startswith("Replicas that shop/web needs and its autoscaler does not add")
        assert second.startswith("Ready replicas of shop/web")
        caption = page.locator("#verdict figcaption").last.inner_text()
        assert caption == "where the two differ most: 6 pods (today), 1 pods (x)."
        assert 5 <= int(re.search(r"T\d\d:(\d\d):.*harm to Deployment shop/web", page.inner_text(".map-when"))[1]) <= 13
        assert page.inner_text(".map-status") == "today: 6 pods on 1 node. x: 1 pod on 1 node."


@pytest.mark.parametrize(("recommended", "pictured"), [("today", "x"), ("other", "other")])
def test_a_harmed_alternative_is_pictured_unless_another_is_recommended(capped, recommended, pictured):
    today, harmed = capped.comparison.candidates
    first, second = capped.comparison.verdict.ranking
    ranking = (first, replace(second, candidate="other"), second)
    verdict = replace(capped.comparison.verdict, recommended=recommended, ranking=ranking)
    report = replace(capped.comparison, candidates=(today, replace(harmed, name="other"), harmed), verdict=verdict)
    assert pictured_candidate(report).name == pictured
    assert (harm_of(report, load_runs(report, capped.folder)) is not None) == (pictured == "x")


def test_runs_of_an_earlier_release_show_the_harm_in_the_ready_replicas(capped, tmp_path):
    folder = shutil.copytree(capped.folder, tmp_path / "out")
    for path in folder.glob("runs/*/*/measures.json"):
        measures = json.loads(path.read_text())
        del measures["autoscalerTargets"], measures["demandTargets"]
        path.write_text(json.dumps(measures))
    harm = harm_of(capped.comparison, load_runs(capped.comparison, folder))
    assert [chart["x"].title for chart in harm.charts] == ["Ready replicas of shop/web"]
    assert 5 * 60 <= worst_seconds(harm)[0] <= 13 * 60


def test_a_harm_that_is_not_in_the_runs_has_no_chart_that_looks_better(capped, tmp_path):
    rulings = tuple(replace(ruling, check="peak") for ruling in capped.comparison.rulings)
    write_report(replace(capped.comparison, rulings=rulings), str(capped.folder), str(tmp_path / "report.html"))
    verdict = (tmp_path / "report.html").read_text().split("</section>")[0].split('id="verdict"')[1]
    assert "data-chart" not in verdict
    assert 'aria-pressed="true">Peak<' in verdict
    assert 'value="Deployment shop/web"' in verdict
