"""The search on fixed nodes: what it advises, what it refuses, and what is left when it is stopped."""

import csv
import io
from copy import deepcopy
from dataclasses import replace

import msgspec
import numpy as np
import pytest

from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.inputs.formats.result_files import write_files
from stowplan_autoscaling.questions.tune.answer import answer_of
from stowplan_autoscaling.questions.tune.checks import Harm
from stowplan_autoscaling.questions.tune.component import component_of
from stowplan_autoscaling.questions.tune.containers import csv_of
from stowplan_autoscaling.tuning import Budget, result_of
from stowplan_operator.cli.output.answer import print_answer
from support.recorded_cluster import hpa
from support.tuning import Here, deployment, kustomized, prepared, reported, searched, simulation, usage

pytestmark = pytest.mark.slow

MI = 2**20
WAVE = dict(enumerate(2 + 0.6 * np.sin(np.arange(31) / 3)))
PROXY = {"name": "proxy", "image": "proxy", "resources": {"requests": {"cpu": "20m", "memory": "64Mi"}}}


def shop():
    canary = deployment("canary.v2", "2", kind="Rollout")
    canary["spec"]["template"]["spec"]["containers"].insert(0, PROXY)
    objects = [
        *(deployment("web", replicas=10), hpa("web", 40)),
        *(deployment("idle", "2", replicas=6), hpa("idle", minReplicas=6)),
        deployment("late", "1"),
        deployment("tight", "100m", limits={"cpu": "100m"}),
        *(deployment("full"), hpa("full", 50, minReplicas=1, maxReplicas=2)),
        deployment("hungry", memory="256Mi"),
        canary,
    ]
    demand = [
        usage("web", WAVE, peakMemory="400Mi"),
        usage("idle", 0.3),
        # Quiet while the search looks.
        usage("late", {0: 0.2, 22: 0.2, 23: 1.8}),
        usage("tight", 0.3),
        usage("full", 0.7),
        usage("hungry", 0.9, memory="300Mi"),
        usage("canary.v2", 0.4, container="app"),
    ]
    return simulation(objects, demand)


@pytest.fixture(scope="module")
def done(tmp_path_factory):
    folder = tmp_path_factory.mktemp("shop")
    search = searched(folder, shop(), trials=4)
    report, changes = reported(search, folder)
    write_files(folder / "patches", component_of(changes, report, search.inventory.objects).patches)
    settings = {name.partition("/")[2]: each for name, each in search.confirmed.advice.settings.items()}
    return folder, settings, report


def test_advice_that_lowers_a_minimum_says_that_new_replicas_then_wait(tmp_path, done):
    web = deployment("web", replicas=20)
    probe = {"tcpSocket": {"port": 80}, "initialDelaySeconds": 40}
    web["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = probe
    objects = [web, hpa("web", 50, minReplicas=20, maxReplicas=40)]
    search = searched(tmp_path, simulation(objects, [usage("web", {0: 1, 10: 1, 30: 3.5})]), trials=2)
    report, _ = reported(search, tmp_path)
    (side_effect,) = report.side_effects
    assert side_effect.startswith("New replicas of shop/web would wait about 4")
    assert "would wait" not in done[2].summary


def test_a_cautious_hpa_gets_a_higher_target_and_an_idle_workload_fewer_and_smaller_pods(done):
    _, settings, report = done
    assert settings["web"].target == 55
    assert settings["idle"].minimum == 2
    assert 150 <= settings["idle"].cpu <= 300
    assert report.totals[1].replica_hours < 0.8 * report.totals[0].replica_hours
    assert "no node autoscaler" in report.summary
    assert sum(each.share for each in report.changes) == pytest.approx(1, abs=0.001)
    assert all(each.reason for each in report.changes)


def test_memory_stays_above_the_peak_of_the_largest_pod_plus_the_margin(done):
    _, settings, _ = done
    assert (settings["web"].memory, settings["idle"].memory) == (464 * MI, 240 * MI)


def test_what_is_too_small_is_repaired_and_listed_apart_from_the_savings(done):
    _, _, report = done
    repairs = {each.subject.partition("/")[2]: each.text for each in report.changes if each.is_repair}
    assert repairs == {
        "tight": "cpu 100m -> 200m, cpu limit 100m -> 200m",
        "full": "maxReplicas 2 -> 5",
        "hungry": "memory 256Mi -> 352Mi",
    }
    assert "3 workloads need higher requests, maxReplicas or limits. The repair adds 0.20" in report.summary
    assert report.notice.startswith("Only 30 min of history")
    assert report.has_short_history
    assert report.summary.endswith(report.notice)


def test_the_csv_has_a_row_for_each_container_and_no_saving_that_no_run_showed(done):
    rows = {(row["workload"], row["container"]): row for row in csv.DictReader(io.StringIO(csv_of(done[2])))}
    web = rows["web", "app"]
    sizes = [int(web[f"memory_{name}_bytes"]) // MI for name in ("request", "advised_request", "usage")]
    assert (sizes, web["saving_per_month"]) == ([1024, 464, 400], "")
    assert "HPA target 40% -> 55%" in web["hpa_changes"]
    assert rows["tight", "app"]["cpu_advised_limit_millicores"] == "200"
    assert (rows["canary.v2", "proxy"]["kind"], rows["canary.v2", "proxy"]["share_of_saving"]) == ("Rollout", "0.0")
    assert sum(float(row["share_of_saving"]) for row in rows.values()) == pytest.approx(1, abs=0.001)


@pytest.mark.parametrize("width", [80, 100])
def test_the_table_keeps_all_columns_for_long_names(done, monkeypatch, width):
    monkeypatch.setenv("COLUMNS", str(width))
    web = next(row for row in done[2].containers if row.workload.endswith("/web"))
    row = msgspec.structs.replace(web, workload=f"Deployment {'n' * 63}/{'w' * 63}", container="c" * 63, share=0.5)
    out = io.StringIO()
    print_answer(answer_of(msgspec.structs.replace(done[2], containers=(row,), saving=246_000.0)), out, {})
    cells = next(line for line in out.getvalue().splitlines() if line.startswith("nnn")).split()
    assert (cells[-5:-2], cells[-1]) == (["1Gi", "->", "464Mi"], "400Mi")
    assert max(map(len, out.getvalue().splitlines())) <= width


def test_throttled_and_capped_workloads_keep_their_cpu_and_their_hpa_target(done):
    _, settings, _ = done
    assert (settings["full"].cpu, settings["full"].target) == (500, 50)


def test_the_whole_history_sizes_a_workload_whose_peak_comes_late(done):
    _, settings, _ = done
    assert (settings["late"].cpu, settings["late"].memory) == (1000, 240 * MI)


def test_hpa_advice_that_fails_on_the_held_out_history_is_dropped(tmp_path):
    objects = [deployment("late", "2", replicas=4), hpa("late", 60, minReplicas=4, maxReplicas=400)]
    search = searched(tmp_path, simulation(objects, [usage("late", {0: 0.3, 22: 0.3, 22.2: 4.5})]), trials=0)
    assert search.confirmed.advice.settings == {}
    assert "held-out" in search.dropped["CPU and replica settings of Deployment shop/late"]


def test_hpa_advice_that_fails_on_the_most_demanding_day_is_dropped(tmp_path):
    objects = [deployment("web", "2", replicas=4), hpa("web", 60, minReplicas=4, maxReplicas=400)]
    typical, peak = (simulation(objects, [usage("web", cores)]) for cores in (0.3, {0: 0.3, 12: 0.3, 12.2: 4.5}))
    peak["spec"]["candidates"] = [{"name": "current"}]
    search = searched(tmp_path, typical, peak=peak, trials=0)
    assert "most demanding day" in search.dropped["CPU and replica settings of Deployment shop/web"]


@pytest.mark.parametrize(("burst", "has_fewer"), [("1m", True), ("25m", False)])
def test_replicas_stay_if_fewer_would_be_throttled_more(tmp_path, burst, has_fewer):
    objects = [deployment("web", replicas=6, limits={"cpu": "800m"}), hpa("web", 70, minReplicas=6)]
    demand = [usage("web", 0.6, bursts=[{"container": "app", "size": burst, "threads": 8}])]
    search = searched(tmp_path, simulation(objects, demand), trials=0, keep=("cpu",))
    assert (search.confirmed.advice.settings["Deployment shop/web"].minimum < 6) == has_fewer
    assert has_fewer or "would throttle fewer replicas" in str(search.dropped)


@pytest.mark.parametrize(("settled_by", "is_advised"), [(2, True), (4, False)])
def test_undecided_advice_gets_more_seeds_before_it_is_dropped(tmp_path, monkeypatch, settled_by, is_advised):
    seeds = []

    def harms(found, _):
        seeds.append(len(found.runs))
        return [] if seeds[-1] >= settled_by else [Harm("Deployment shop/web", "may get worse", is_undecided=True)]

    monkeypatch.setattr("support.tuning.plan_of", lambda source: replace(plan_of(source), most_seeds=3))
    search = prepared(tmp_path, simulation([deployment("web")], [usage("web", 0.1)]), trials=0)
    monkeypatch.setattr(search.judge, "harms", harms)
    search.run()
    assert seeds == [1, 2, 3][:settled_by]
    assert bool(search.confirmed.advice.settings) == is_advised


def test_a_second_search_on_what_kustomize_makes_of_the_patches_does_not_spiral(done):
    folder, settings, _ = done
    document = shop()
    bare = deepcopy(document["spec"]["workloads"]["objects"])
    for each in bare:
        del each["metadata"]["namespace"]
    built = kustomized(folder / "overlay", bare, "../patches", namespace="shop")
    proxy, app = built["Rollout", "canary.v2"]["spec"]["template"]["spec"]["containers"]
    assert (proxy, app["image"]) == (PROXY, "app")
    assert app["resources"]["requests"] == {"cpu": f"{settings['canary.v2'].cpu}m", "memory": "240Mi"}
    assert built["HorizontalPodAutoscaler", "idle"]["spec"]["minReplicas"] == 2
    document["spec"]["workloads"]["objects"] = list(built.values())
    again = searched(folder / "again", document, trials=4, only=["shop/idle", "shop/late", "shop/hungry", "shop/tight"])
    assert again.confirmed.advice.settings == {}
    assert reported(again, folder / "again")[0].summary.startswith("Nothing worth changing")


def test_a_workload_of_the_same_name_in_another_namespace_is_not_patched(done):
    staging = deployment("web", namespace="staging")
    assert kustomized(done[0] / "staging", [staging], "../patches") == {("Deployment", "web"): staging}


def small(**spec):
    return simulation([deployment("web", replicas=10), hpa("web", 40)], [usage("web", WAVE)], **spec)


def test_a_search_that_is_stopped_anywhere_advises_only_what_it_validated_and_resumes_to_the_same_end(tmp_path):
    uninterrupted = Here()
    whole = searched(tmp_path / "whole", small(seeds=2), uninterrupted, trials=2)
    seeds, summaries = [], []
    for _ in range(uninterrupted.runs):
        here = Here()
        budget = Budget(is_interrupted=lambda here=here: here.runs >= 1)
        search = searched(tmp_path / "stopped", small(seeds=2), here, budget, trials=2)
        seeds.append(len(search.confirmed.runs) if search.confirmed else 0)
        if search.confirmed is None:
            summaries.append(result_of(search, None).summary)
    assert summaries[0].startswith("No advice yet: it was interrupted while simulating today")
    assert seeds == [0, 0, 1, *[2] * (uninterrupted.runs - 3)]
    assert (search.confirmed.advice, search.unfinished) == (whole.confirmed.advice, [])
    assert search.confirmed.runs[1].measures == whole.confirmed.runs[1].measures


def test_a_budget_for_the_search_alone_lets_the_first_checks_finish(tmp_path):
    search = prepared(tmp_path, small(), budget=Budget(left=lambda: -1.0, bounds_only_search=True))
    search.rehearse = lambda _, stop: None if stop() else []
    search.run()
    assert search.confirmed.advice.settings
    assert (search.unchecked, search.losses, search.tried) == ([], [], 0)
    assert "trying the finalists" in search.unfinished


def test_a_tight_budget_goes_to_validation_and_not_to_more_trials(tmp_path):
    here = Here()
    search = searched(tmp_path, small(), here, Budget(left=lambda: 2.5 - here.runs))
    assert here.steps[:3] == ["simulating today", "screening settings", "validating"]
    assert search.confirmed.advice.settings
    assert "trying the finalists" in search.unfinished


@pytest.mark.parametrize(("allowed", "is_shrunk"), [({}, False), ({"latency": "10s"}, True)])
def test_an_outcome_gets_worse_only_as_far_as_the_user_allows(allowed, is_shrunk, tmp_path):
    """A pod has one core at most, so its latency rises with its utilization."""
    visits = {**usage("web", 40), "web": {"cpuPerRequest": "100m"}}
    del visits["usage"]
    objects = [deployment("web", "1", replicas=12, limits={"cpu": "1"}), hpa("web", 35)]
    search = searched(tmp_path, simulation(objects, [visits]), trials=0, allowed=allowed)
    assert bool(search.confirmed.advice.settings) == is_shrunk
    assert any("latency.web got worse" in each for each in search.dropped.values()) != is_shrunk
