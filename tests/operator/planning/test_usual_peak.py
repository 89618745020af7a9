"""A change that is planned on a Monday morning is also judged at the load of a weekday."""

import json
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import create_autospec

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting import Signal
from stowplan_autoscaling.questions.fitting.lookback.earlier_peaks import with_earlier_peaks
from stowplan_autoscaling.questions.fitting.lookback.records import ContainerUse, Lookback, ResourceUse, WorkloadUse
from stowplan_autoscaling.questions.fitting.lookback.reducing import LongHistory
from stowplan_autoscaling.questions.plan.peak.running import PeakRun, PeakRunner
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_operator.planning import Inputs, Proposal, driver, plan, prepared, stages, tuning_input
from stowplan_operator.sources.recording import Recording
from support.commands import invoke
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, container
from support.shared_runs import sharing
from support.weeks import DAY, END, HOUR, MIB, MONDAY, TwoWeeks, on_days, on_weekdays

WEB = "Deployment shop/web"
FRIDAY = "Friday 2026-01-02 at 10:00 UTC"
REQUESTS = {"type": "Pods", "pods": {"metric": {"name": "rps"}, "target": {"type": "AverageValue", "averageValue": 5}}}


class PeakCheckedError(Exception):
    pass


@pytest.fixture(scope="module")
def finished_runs(tmp_path_factory):
    return tmp_path_factory.mktemp("finished-runs")


@pytest.fixture(autouse=True)
def shared_runs(monkeypatch, finished_runs):
    """Make each small run and each run at a peak once, as `shares_runs` does for those of the whole cluster."""
    monkeypatch.setattr(InProcess, "run", sharing(InProcess.run, finished_runs))


@pytest.fixture
def at_peak(tmp_path, monkeypatch):
    """Return a function that gives what the peak shows about a change, without a run of the window."""

    def end(inquiry):
        raise PeakCheckedError(inquiry.peak)

    def check(weeks, *sets, **options):
        snapshot = weeks.write(tmp_path / "day.stowplan") if isinstance(weeks, TwoWeeks) else weeks
        with pytest.raises(PeakCheckedError) as ended:
            plan(Inputs(snapshot=snapshot, **options), str(tmp_path / "out"), Proposal(sets=sets), seeds=1, quick=True)
        return ended.value.args[0]

    monkeypatch.setattr(driver, "STAGES", (*stages.STAGES[: stages.STAGES.index(stages.usual_peak) + 1], end))
    return check


def shop():
    """Return a cluster whose web has two replicas on Sundays, and eight on weekdays."""
    return TwoWeeks().app("web", on_weekdays(2.0, 0.4), scaler={}).app("api", 0.2)


def with_quota(weeks):
    meta = {"name": "cpu", "namespace": NAMESPACE}
    weeks.cluster.add({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": meta, "spec": {"hard": {"cpu": "10"}}})
    return weeks


def with_node_group(weeks):
    for node in (value for value in weeks.cluster.objects if value["kind"] == "Node"):
        node["metadata"]["labels"]["eks.amazonaws.com/nodegroup"] = "main"
    groups = json.dumps({"nodeGroups": [{"name": "main", "health": {"minSize": 3, "maxSize": 9}}]})
    meta = {"name": "cluster-autoscaler-status", "namespace": "kube-system"}
    weeks.cluster.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": {"status": groups}})
    return weeks


def harmed(found):
    return {ruling.workload for ruling in found.rulings if ruling.blocks}


def is_clean(found):
    return not (found.rulings or found.checks or found.gaps.get("proposed"))


def test_a_maximum_below_the_weekdays_fails_the_gate_with_a_fix_for_that_peak(tmp_path):
    options = "--snapshot", shop().write(tmp_path / "day.stowplan"), "--results", tmp_path / "out", "--seeds=1"
    result = invoke("plan", "--quick", *options, "--set=hpa/web:max=3", "--fail-on=harm", code=3)
    assert result.stdout.startswith(f"Harm: {WEB} would have too few replicas")
    assert FRIDAY in " ".join(result.stdout.split())
    assert "on 10 of the last 14 days" in " ".join(result.stdout.split())
    assert "--set hpa/shop/web:max=8" in result.stdout
    assert "The usual peak" in (tmp_path / "out/report.html").read_text()


def test_a_maximum_above_every_peak_passes(at_peak):
    found = at_peak(shop(), "hpa/web:max=12")
    assert is_clean(found)
    assert [peak.workload for peak in found.summary.replayed] == [WEB]
    assert found.summary.candidates == ("proposed",)
    assert found.coverage["proposed"].most_replicas == {WEB: 8}


@pytest.mark.parametrize("options", [{"no_peak": True}, {"history": 6 * HOUR}])
def test_a_window_stands_alone_if_the_user_says_so(at_peak, options):
    found = at_peak(shop(), "hpa/web:max=3", **options)
    assert (is_clean(found), found.notes, found.coverage["proposed"].not_run) == (True, [], "left-out")


def test_a_recording_without_levels_makes_a_cut_a_caution(at_peak, tmp_path):
    found = at_peak(shop().write(tmp_path / "old.stowplan", with_levels=False), "hpa/web:max=3")
    assert ([check.is_caution for check in found.records["proposed"]], found.rulings, found.gaps) == ([True], [], {})


@pytest.mark.parametrize(("since", "kinds"), [(0, []), (END - 6 * DAY, ["price"])])
def test_a_single_peak_is_named_and_is_a_caution_only_if_it_may_be_weekly(at_peak, since, kinds):
    found = at_peak(
        TwoWeeks().app("api", 0.2).app("web", on_days([10], 2.0, 0.4), scaler={}, since=since), "hpa/web:max=3"
    )
    assert [ruling.kind for ruling in found.rulings] == kinds
    assert [note.code for note in found.notes] == ["single-peak"]
    assert not found.summary.replayed


@pytest.mark.parametrize(
    ("days", "limit", "kinds", "gaps"),
    [
        ([3, 10], "800Mi", {"harm"}, []),
        ([3, 10], "1050Mi", set(), ["memory-peak-unknown"]),
        ([3, 10], "4Gi", set(), []),
        ([10], "800Mi", {"price"}, []),
    ],
)
def test_a_memory_limit_is_held_against_the_peaks_of_the_busiest_pod(at_peak, days, limit, kinds, gaps):
    weeks = TwoWeeks().app("web", 0.2, memory=on_days(days, 1000 * MIB, 100 * MIB), limits={"memory": "8Gi"})
    found = at_peak(weeks, f"deploy/web:memoryLimit={limit}")
    assert {ruling.kind for ruling in found.rulings} == kinds
    assert [gap.code for gap in found.gaps["proposed"]] == gaps


@pytest.mark.parametrize(("most", "gaps"), [(7, ["peak-not-replayed"]), (8, [])])
def test_a_maximum_below_the_replicas_of_another_metric_is_not_evaluated(at_peak, most, gaps):
    weeks = TwoWeeks().app("web", 0.2, replicas=on_weekdays(8, 2), scaler={"metrics": [REQUESTS]})
    found = at_peak(weeks, f"hpa/web:max={most}").gaps["proposed"]
    assert [gap.code for gap in found] == gaps
    assert all("--end 2026-01-02T22:00:00Z" in gap.remedy for gap in found)


def test_a_peak_of_memory_counts_although_cpu_has_its_peak_at_another_time(at_peak):
    memory = on_days([1, 8], 1000 * MIB, 100 * MIB, hours=(2, 4))
    weeks = TwoWeeks().app("web", on_weekdays(0.6, 0.2), memory=memory, limits={"memory": "8Gi"})
    assert harmed(at_peak(weeks, "deploy/web:memoryLimit=800Mi")) == {WEB}


@pytest.mark.slow
def test_one_autoscaled_workload_among_the_changed_ones_gets_a_run_with_late_pods(at_peak, monkeypatch):
    weeks = TwoWeeks().app("web", on_weekdays(1.0, 0.4), scaler={}).app("api", on_weekdays(0.4, 0.2))
    with_node_group(weeks)
    with_late_pods = create_autospec(PeakRun.with_late_pods, side_effect=PeakRun.with_late_pods)
    monkeypatch.setattr(PeakRun, "with_late_pods", with_late_pods)
    assert is_clean(at_peak(weeks, "hpa/web:max=12", "deploy/api:memory=250Mi"))
    with_late_pods.assert_called_once()


@pytest.mark.slow
def test_the_target_of_a_container_without_requests_is_judged(at_peak):
    cpu = {"name": "cpu", "container": "app", "target": {"type": "AverageValue", "averageValue": "250m"}}
    scaler = {"metrics": [{"type": "ContainerResource", "containerResource": cpu}]}
    weeks = TwoWeeks().app("web", on_weekdays(2.0, 0.4), scaler=scaler)
    web = next(value for value in weeks.cluster.objects if value["kind"] == "Deployment")
    web["spec"]["template"]["spec"]["containers"][0]["resources"].clear()
    assert harmed(at_peak(weeks, "hpa/web:max=3")) == {WEB}


def test_replicas_of_older_requests_do_not_block_a_maximum_that_serves_the_load(at_peak):
    weeks = TwoWeeks().app("web", on_weekdays(1.0, 0.4), replicas=on_weekdays(16, 2), scaler={})
    assert is_clean(at_peak(weeks, "hpa/web:max=6"))


@pytest.mark.slow
def test_a_lower_minimum_harms_at_a_sudden_rise_hours_before_the_peak(at_peak):
    def load(times):
        return on_weekdays(2.2, 0.1, hours=(9, 18))(times) + on_weekdays(0.2, 0.0, hours=(14, 16))(times)

    weeks = TwoWeeks().app("web", load, pods=6, scaler={"minReplicas": 6}, limits={"cpu": "500m"})
    assert harmed(at_peak(weeks, "hpa/web:min=1")) == {WEB}


@pytest.mark.parametrize(("replicas", "harms"), [(20, {WEB}), (4, set())])
def test_growth_must_fit_beside_the_peak_of_its_neighbours(at_peak, replicas, harms):
    found = at_peak(shop(), f"deploy/api:replicas={replicas}")
    assert harmed(found) == harms
    assert bool(found.summary.replayed) == bool(harms)


@pytest.mark.slow
@pytest.mark.every_case
@pytest.mark.parametrize(("cores", "harms"), [(3, {WEB}), (8, set())])
def test_a_quota_must_hold_the_peak_of_its_namespace(at_peak, cores, harms):
    weeks = with_quota(shop())
    assert harmed(at_peak(weeks, f"resourcequota/cpu:spec.hard.cpu={cores}")) == harms


@pytest.mark.slow
def test_a_steady_neighbour_does_not_hide_the_replicas_of_a_peak(at_peak):
    weeks = (
        TwoWeeks()
        .app("web", on_weekdays(1.0, 0.5), scaler={})
        .app("big", 6.0, pods=3, replicas=3, scaler={"maxReplicas": 3})
    )
    assert WEB in harmed(at_peak(with_quota(weeks), "resourcequota/cpu:spec.hard.cpu=3"))


@pytest.mark.parametrize(("cores", "has_harm"), [(2, True), (8, False)])
def test_a_quota_must_hold_the_usual_replicas_of_a_workload_that_lends_no_load(at_peak, cores, has_harm):
    weeks = TwoWeeks().app("web", 0.2, replicas=on_weekdays(8, 2), scaler={"metrics": [REQUESTS]})
    assert at_peak(with_quota(weeks), f"resourcequota/cpu:spec.hard.cpu={cores}").has_harm == has_harm


def test_a_single_peak_is_named_for_a_shared_setting(at_peak):
    weeks = TwoWeeks().app("web", on_weekdays(2.0, 0.4), scaler={}, since=END - 3 * DAY).app("api", 0.2)
    found = at_peak(with_quota(weeks), "resourcequota/cpu:spec.hard.cpu=3")
    assert is_clean(found)
    assert [note.code for note in found.notes] == ["single-peak"]


@pytest.mark.slow
@pytest.mark.every_case
@pytest.mark.parametrize(
    ("busy_days", "release_day", "is_suggested"),
    [(range(12), 12, False), ([0, 1, 2, 3, 4, 7, 8], 9, True), ([0, 1, 2, 3, 4, 7, 8, 11], 9, False)],
)
def test_no_peak_is_suggested_only_if_the_peak_stayed_away_since_a_release(
    at_peak, busy_days, release_day, is_suggested
):
    load = on_days([day for day in busy_days if day % 7 < 5], 2.0, 0.4)
    found = at_peak(TwoWeeks().app("web", load, scaler={}).release("web", MONDAY + release_day * DAY), "hpa/web:max=3")
    assert harmed(found) == {WEB}
    assert any("--no-peak" in note.remedy for note in found.notes) == is_suggested


def gap_codes(found):
    return [gap.code for gap in found.gaps.get("proposed", ())]


def limited(cpu=0.2, memory=100 * MIB, *, store=None, **options):
    return (store or TwoWeeks()).app("web", cpu, memory=memory, limits={"cpu": "500m", "memory": "8Gi"}, **options)


@pytest.mark.parametrize(("limit", "gaps"), [("4Gi", ["weeks-not-read"]), ("9Gi", [])])
def test_only_a_cut_needs_the_two_weeks_that_could_not_be_read(at_peak, tmp_path, limit, gaps):
    found = at_peak(limited().write(tmp_path / "a.stowplan", failure="HTTP 500"), f"deploy/web:memoryLimit={limit}")
    assert (gap_codes(found), found.rulings, found.coverage["proposed"].not_run) == (gaps, [], "query-failed")


@pytest.mark.slow
@pytest.mark.every_case
@pytest.mark.shares_runs
@pytest.mark.parametrize(
    ("limit", "gate", "word", "code"),
    [
        ("4Gi", [], "Caution: busier days", 0),
        ("4Gi", ["--fail-on=harm,worse,not-evaluated"], "Not evaluated: the change lowers capacity", 3),
        ("9Gi", ["--fail-on=harm,worse,not-evaluated"], "No harm found", 0),
    ],
)
def test_a_cut_on_one_day_of_history_is_a_caution_that_fails_a_gate(tmp_path, limit, gate, word, code):
    recording = limited(store=TwoWeeks(days=1)).write(tmp_path / "day.stowplan")
    options = "--snapshot", recording, "--results", tmp_path / "out", "--seeds=1", "--no-report", "-j1"
    edit = f"--set=deploy/web:memoryLimit={limit}"
    text = " ".join(invoke("plan", "--quick", *options, edit, *gate, code=code).stdout.split())
    assert text.startswith(word)
    assert "24 hours of history" in text


@pytest.mark.parametrize(
    ("store", "days", "replicas", "gaps"),
    [
        pytest.param({"days": 10}, [9], 2, ["peak-may-be-weekly"], id="no other Wednesday"),
        pytest.param({"days": 10}, [9], 4, [], id="enough for that peak"),
        pytest.param({"days": 10}, [12], 2, [], id="the other Saturday was quiet"),
        pytest.param({"hole": (MONDAY + 9 * DAY, MONDAY + 10 * DAY)}, [2], 2, ["peak-may-be-weekly"], id="a lost day"),
        pytest.param({"hole": (MONDAY + 59 * HOUR, MONDAY + 59 * HOUR + 600)}, [9], 2, [], id="ten lost minutes"),
        pytest.param({"days": 7}, [], 2, [], id="one flat week"),
    ],
)
def test_harm_at_a_peak_that_may_be_weekly_is_not_evaluated(at_peak, store, days, replicas, gaps):
    weeks = limited(on_days(days, 1.3, 0.1), pods=5, store=TwoWeeks(**store))
    found = at_peak(weeks, f"deploy/web:replicas={replicas}")
    assert (gap_codes(found), found.rulings) == (gaps, [])


def test_a_short_history_still_shows_harm(at_peak):
    weeks = limited(on_weekdays(1.3, 0.1), pods=5, store=TwoWeeks(days=5))
    assert harmed(at_peak(weeks, "deploy/web:replicas=2")) == {WEB}


def until_thursday(before, after):
    return lambda times: np.where(times < MONDAY + 10 * DAY, before, after)


@pytest.mark.slow
@pytest.mark.every_case
@pytest.mark.parametrize(
    ("pods", "scaler", "limit", "harms", "gaps"),
    [
        (6, None, "1Gi", set(), ["peak-before-scale-out"]),
        (6, None, "6Gi", set(), []),
        (3, None, "800Mi", {WEB}, []),
        (6, {"minReplicas": 6}, "1Gi", {WEB}, []),
    ],
)
def test_memory_from_before_a_scale_out_by_hand_proves_no_harm(at_peak, pods, scaler, limit, harms, gaps):
    memory = until_thursday(1300 * MIB, 500 * MIB)
    weeks = limited(memory=memory, pods=pods, replicas=until_thursday(2, pods), scaler=scaler)
    found = at_peak(weeks, f"deploy/web:memoryLimit={limit}")
    assert (harmed(found), gap_codes(found)) == (harms, gaps)


@pytest.mark.slow
def test_a_weekly_peak_of_memory_is_harm_despite_daily_releases_and_says_how_long_it_lasts(at_peak):
    weeks = limited(on_weekdays(0.4, 0.2), on_days([2, 9], 1500 * MIB, 100 * MIB, hours=(1, 9)))
    found = at_peak(weeks.release("web", *range(MONDAY + DAY, END - DAY, DAY)), "deploy/web:memoryLimit=1Gi")
    (harm,) = found.rulings
    assert harm.title.startswith(f"{WEB} would be OOM-killed at the usual peak, as on Wednesday")
    assert "app used 1500Mi" in harm.why[0]
    assert "on 2 of the last 14 days, for up to 8 hours" in harm.why[1]
    assert not found.notes


def test_the_gap_of_a_higher_peak_takes_the_place_of_that_of_the_window(at_peak):
    found = at_peak(limited(memory=on_weekdays(950 * MIB, 600 * MIB)), "deploy/web:memoryLimit=1Gi")
    (gap,), (milder,) = found.gaps["proposed"], found.milder_gaps["proposed"]
    assert ("950Mi" in gap.reason, "600Mi" in milder.reason) == (True, True)


@pytest.mark.slow
@pytest.mark.every_case
@pytest.mark.parametrize(("most", "harms"), [(3, {WEB}), (12, set())])
def test_an_undecided_run_is_repeated_at_the_time_of_its_harm(at_peak, monkeypatch, most, harms):
    monkeypatch.setattr(PeakRunner, "had_room", lambda *_: False)
    weeks = shop().app("night", on_weekdays(3.0, 0.4, hours=(1, 3)), scaler={})
    assert harmed(at_peak(weeks, f"hpa/web:max={most}", "hpa/night:max=400")) == harms


@pytest.mark.slow
@pytest.mark.every_case
@pytest.mark.parametrize(("limit", "harms"), [("900m", set()), ("300m", {WEB})])
def test_a_schedule_runs_on_the_clock_of_its_own_peak(at_peak, limit, harms):
    weeks = TwoWeeks().app("backup", on_weekdays(0.4, 0.1, hours=(2, 3)))
    weeks.app("web", on_weekdays(3.0, 0.2), replicas=on_weekdays(6, 2, hours=(9, 18)), limits={"cpu": "1"})
    hours = {"timezone": "UTC", "start": "0 9 * * 1-5", "end": "0 18 * * 1-5", "desiredReplicas": "6"}
    spec = {"scaleTargetRef": {"name": "web"}, "minReplicaCount": 2, "triggers": [{"type": "cron", "metadata": hours}]}
    meta = {"name": "web", "namespace": NAMESPACE}
    weeks.cluster.add({"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": meta, "spec": spec})
    edits = "deploy/backup:memory=250Mi", "deploy/web:cpu=300m", f"deploy/web:cpuLimit={limit}"
    assert harmed(at_peak(weeks, *edits)) == harms


@pytest.mark.parametrize(("days", "cores", "gaps"), [([2, 9], 6, ["peak-not-replayed"]), ([2, 9], 7, []), ([9], 6, [])])
def test_a_lower_quota_must_hold_the_usual_peak_of_jobs(at_peak, days, cores, gaps):
    weeks = with_quota(limited())
    for resource, amount in {"cpu": 6, "pods": 3}.items():
        weeks.record(Signal.ONE_OFF_REQUESTS, on_days(days, amount, np.nan), namespace=NAMESPACE, resource=resource)
    assert gap_codes(at_peak(weeks, f"resourcequota/cpu:spec.hard.cpu={cores}")) == gaps


@pytest.mark.parametrize(
    ("days", "most", "gaps"), [([2, 9], 5, ["peak-not-replayed"]), ([2, 9], 7, []), (range(14), 5, [])]
)
def test_a_smaller_pool_must_hold_the_jobs_that_the_window_lacks(at_peak, days, most, gaps):
    weeks = with_node_group(limited())
    job = {"parallelism": 6, "template": {"spec": {"containers": [container(cpu="3")], "restartPolicy": "Never"}}}
    meta, spec = {"name": "etl", "namespace": NAMESPACE}, {"schedule": "0 10 * * 3", "jobTemplate": {"spec": job}}
    weeks.cluster.add({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": meta, "spec": spec})
    weeks.record(Signal.JOB_OWNERS, 1, namespace=NAMESPACE, job_name="etl-1", owner_kind="CronJob", owner_name="etl")
    owner = {"namespace": NAMESPACE, "owner_kind": "Job", "owner_name": "etl-1", "container": "app"}
    weeks.record(Signal.LARGEST_MEMORY, on_days(days, MIB, np.nan), **owner)
    assert gap_codes(at_peak(weeks, f"nodegroup/main:max={most}")) == gaps


@pytest.mark.parametrize(("limit", "is_caution"), [("4Gi", True), ("9Gi", False)])
def test_only_a_cut_is_a_caution_if_no_prometheus_was_found(at_peak, monkeypatch, limit, is_caution):
    connect = Inputs.connect
    monkeypatch.setattr(
        Inputs, "connect", lambda *given: replace(connect(*given), absence="there is none", wants_prometheus=True)
    )
    found = at_peak(limited(), f"deploy/web:memoryLimit={limit}")
    (record,) = found.records["proposed"]
    assert (record.is_caution, found.coverage["proposed"].not_run) == (is_caution, "no-prometheus")


@pytest.mark.parametrize(("is_released", "harms"), [(True, set()), (False, {"StatefulSet shop/db"})])
def test_the_start_of_a_stateful_sets_release_is_no_load(at_peak, is_released, harms):
    weeks, box = limited(), container()
    box["resources"]["limits"] = {"cpu": "4"}
    weeks.cluster.workload("db", [Life(-2 * DAY, -2 * DAY + 10)] * 2, 0.0, kind="StatefulSet", containers=[box])
    owner = {"namespace": NAMESPACE, "owner_kind": "StatefulSet", "owner_name": "db", "container": "app"}
    weeks.record(Signal.CPU, on_weekdays(3.0, 0.1, hours=(10, 10.25)), **owner)
    if is_released:
        weeks.record(Signal.REVISIONS, on_weekdays(1, np.nan, hours=(10, 10.1)), namespace=NAMESPACE, statefulset="db")
    assert harmed(at_peak(weeks, "sts/db:cpuLimit=1")) == harms


@pytest.mark.parametrize(("most", "gaps"), [(3, ["peak-not-replayed"]), (4, [])])
def test_a_maximum_below_the_usual_jobs_of_a_scaled_job_is_not_evaluated(at_peak, most, gaps):
    weeks, meta = limited(), {"name": "etl", "namespace": NAMESPACE}
    job = {"template": {"spec": {"containers": [container()], "restartPolicy": "Never"}}}
    hours = {"timezone": "UTC", "start": "0 10 * * 3", "end": "0 14 * * 3", "desiredReplicas": "4"}
    spec = {"jobTargetRef": job, "maxReplicaCount": 9, "triggers": [{"type": "cron", "metadata": hours}]}
    weeks.cluster.add({"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledJob", "metadata": meta, "spec": spec})
    weeks.record(Signal.ONE_OFF_REQUESTS, on_days([2, 9], 4, np.nan), namespace=NAMESPACE, resource="pods")
    for name in "abcdef":
        weeks.record(Signal.JOB_OWNERS, 1, namespace=NAMESPACE, job_name=name, owner_kind="ScaledJob", owner_name="etl")
        owner = {"namespace": NAMESPACE, "owner_kind": "Job", "owner_name": name, "container": "app"}
        weeks.record(Signal.LARGEST_MEMORY, on_days([2, 9], MIB, np.nan), **owner)
    assert gap_codes(at_peak(weeks, f"scaledjob/etl:spec.maxReplicaCount={most}")) == gaps


def test_a_gap_at_a_single_peak_says_how_to_accept_it(at_peak):
    weeks = limited(memory=on_days([9], 950 * MIB, 100 * MIB), store=TwoWeeks(days=10))
    found = at_peak(weeks, "deploy/web:memoryLimit=1Gi")
    assert "may be weekly" in found.gaps["proposed"][0].remedy
    assert [peak.is_usual for peak in found.summary.replayed] == [False]


@pytest.mark.parametrize(("days", "is_said"), [(3, True), (10, False)])
def test_a_drill_says_if_its_history_lacks_weekdays(tmp_path, days, is_said):
    recording = limited(store=TwoWeeks(days=days)).write(tmp_path / "day.stowplan")
    options = "--snapshot", recording, "--results", tmp_path / "out", "--no-confirm", "--no-report", "-j1"
    assert (f"only {days} days of history" in " ".join(invoke("drill", "node", *options).stdout.split())) == is_said


@pytest.mark.parametrize(("hours", "nodes"), [((0, 24), 3 + 112 / 168), ((10, 11), None)])
def test_the_first_answer_has_the_cost_of_the_week_if_it_differs(tmp_path, hours, nodes):
    weeks = shop()
    weeks.record(Signal.NODES, on_weekdays(1, np.nan, hours=hours), node="gone")
    (tmp_path / "prices.csv").write_text("type,price\nsize-4,1\n")
    inputs = Inputs(snapshot=weeks.write(tmp_path / "day.stowplan"), prices=str(tmp_path / "prices.csv"))
    monthly = plan(inputs, str(tmp_path / "out"), replays=False).usual_peak.week_monthly
    assert monthly == (nodes and pytest.approx(730 * nodes, rel=0.01))


@pytest.mark.parametrize(("options", "least", "most"), [([], 1.1, 1.3), (["--no-peak"], 9, 10)])
def test_the_headroom_of_a_drill_is_that_of_a_weekday(tmp_path, options, least, most):
    recording = TwoWeeks().app("web", on_weekdays(0.8, 0.05), limits={"cpu": "500m"}).write(tmp_path / "day.stowplan")
    options = [*options, "--snapshot", recording, "--results", tmp_path / "out", "--no-confirm", "--no-report"]
    (drill,) = json.loads(invoke("drill", "traffic", *options, "-o", "json").stdout)["drills"]
    assert least <= drill["headroom"] <= most


@pytest.mark.slow
def test_the_cheapest_alternative_is_not_recommended_if_it_harms_at_the_peak(tmp_path):
    weeks = TwoWeeks().app("web", on_weekdays(1.3, 0.1), pods=5, limits={"cpu": "500m"}).app("api", 0.2)
    inputs, change = Inputs(snapshot=weeks.write(tmp_path / "day.stowplan")), Proposal(sets=["deploy/web:replicas=2,4"])
    report = plan(inputs, str(tmp_path / "out"), change, seeds=1, quick=True)
    _, two, four = report.candidates
    assert (two.outcome.word, report.verdict.recommended) == ("Harm", four.name)


@pytest.mark.slow
def test_a_real_prometheus_and_its_recording_give_the_same_peak(at_peak, tmp_path):
    cluster, box = RecordedCluster(4 * DAY, interval=120), container()
    box["resources"]["limits"] = {"cpu": "500m"}
    cluster.node("node-0")
    load = on_days([0, 1], 1.3, 0.1)
    cluster.workload("web", [Life()] * 4, lambda seconds: load(MONDAY + seconds), containers=[box])
    cluster.job("once", DAY, HOUR)
    for uid, since, until in (("old", 0, DAY), ("new", DAY, 4 * DAY)):
        cluster.series("kube_pod_created", END + since, since, until, namespace=NAMESPACE, pod="db-0", uid=uid)
    snapshot, history = cluster.write(tmp_path)
    recording = str(tmp_path / "day.stowplan")
    with serving(history, tmp_path / "prometheus") as url:
        live = at_peak(str(snapshot), "deploy/web:replicas=2", prometheus_url=url, end=END + 4 * DAY)
        source = "--snapshot", snapshot, "--prometheus-url", url, *cluster.window[2:]
        invoke("snapshot", *source, "--history=24h", recording)
    weeks = Inputs(snapshot=recording).connect().recording.levels(END + 4 * DAY)
    requests = {series.label("resource"): series.values.max() for series in weeks.of(Signal.ONE_OFF_REQUESTS)}
    assert requests == {"cpu": 1, "pods": 1}
    assert [(series.label("statefulset"), len(series.times)) for series in weeks.of(Signal.REVISIONS)] == [("db", 1)]
    assert harmed(live) == {WEB}
    assert at_peak(recording, "deploy/web:replicas=2") == live


@pytest.mark.parametrize(("cut", "days", "cautions"), [("web", 3, [WEB]), ("api", 14, [])])
def test_history_is_counted_for_the_workload_that_is_cut(at_peak, cut, days, cautions):
    weeks = TwoWeeks().app("api", 0.2).app("web", 0.2, since=END - 3 * DAY)
    found = at_peak(weeks, f"deploy/{cut}:cpu=400m")
    assert [record.subject for record in found.records["proposed"] if record.is_caution] == cautions
    assert found.coverage["proposed"].hours == 24 * days


@pytest.mark.parametrize(("limit", "cautions", "gaps"), [("1600Mi", 0, 1), ("1650Mi", 1, 0), ("2100Mi", 0, 0)])
def test_a_lower_limit_is_judged_by_the_days_until_growing_memory_reaches_it(at_peak, limit, cautions, gaps):
    weeks = limited(memory=lambda times: (1500 + 40 * (times - END) / DAY) * MIB)
    found = at_peak(weeks, f"deploy/web:memoryLimit={limit}")
    assert (len(found.rulings), len(gap_codes(found))) == (cautions, gaps)
    assert all("in 4 days, on Friday 2026-01-09" in ruling.title for ruling in found.rulings)


@pytest.mark.parametrize(
    ("days", "extra", "releases", "grows"),
    [(14, 0, [], False), (3, 0, [], True), (14, 100, [], True), (14, 0, [END - 6 * HOUR], True)],
)
def test_a_daily_wave_is_growth_only_if_the_earlier_days_do_not_explain_it(tmp_path, days, extra, releases, grows):
    def wave(times):
        return (500 + 50 * np.cos(2 * np.pi * (times - END) / DAY) + extra * (times > END - DAY / 2)) * MIB

    recording = limited(memory=wave, store=TwoWeeks(days=days)).release("web", *releases).write(tmp_path / "a.stowplan")
    with prepared(Inputs(snapshot=recording), str(tmp_path / "out")):
        assert ("stillGrows" in (tmp_path / "out/simulation.yaml").read_text()) == grows


@pytest.mark.parametrize(
    ("edit", "code", "said"),
    [
        ("memory=3Gi", 0, "No harm found"),
        ("memory=1Gi", 0, "Caution: CronJob shop/report used 1200Mi"),
        ("memory=1Gi memoryLimit=1Gi", 3, "Harm: CronJob shop/report would be OOM-killed"),
        ("memoryLimit=4Gi", 3, "were sampled at up to 1200Mi"),
        ("cpu=500m", 3, "replay that day"),
    ],
)
@pytest.mark.slow
def test_a_cron_job_that_did_not_run_in_the_window_is_judged_by_its_earlier_runs(tmp_path, edit, code, said):
    weeks = TwoWeeks().app("web", 0.2)
    box = container() | {"resources": {"requests": {"cpu": "1", "memory": "4Gi"}, "limits": {"memory": "8Gi"}}}
    job = {"spec": {"template": {"spec": {"containers": [box], "restartPolicy": "Never"}}}}
    meta, spec = {"name": "report", "namespace": NAMESPACE}, {"schedule": "0 10 * * 3", "jobTemplate": job}
    weeks.cluster.add({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": meta, "spec": spec})
    weeks.record(Signal.JOB_OWNERS, 1, namespace=NAMESPACE, job_name="r-1", owner_kind="CronJob", owner_name="report")
    owner = {"namespace": NAMESPACE, "owner_kind": "Job", "owner_name": "r-1", "container": "app"}
    weeks.record(Signal.LARGEST_MEMORY, on_days([2, 9], 1200 * MIB, np.nan), **owner)
    options = ["--snapshot", weeks.write(tmp_path / "a.stowplan"), "--results", tmp_path / "out", "--no-report"]
    options += ["--seeds=1", "-j1", *(f"--set=cronjob/report:{setting}" for setting in edit.split())]
    result = invoke("plan", "--quick", *options, "--fail-on=harm,not-evaluated", code=code)
    assert said in " ".join(result.stdout.split())


@pytest.mark.parametrize(
    ("days", "mebibytes", "for_raise", "is_busier"),
    [(range(12), 1500, 1500, True), (range(9), 1500, 300, True), ([9], 300, 300, False)],
)
def test_the_lookback_of_tune_gets_the_usual_peaks_of_a_recording(tmp_path, days, mebibytes, for_raise, is_busier):
    weeks = TwoWeeks().app("web", on_days(days, 2.0, 0.4), memory=on_days(days, 1500 * MIB, 300 * MIB))
    series = Recording(weeks.write(tmp_path / "a.stowplan")).levels(END)
    sunday = ContainerUse(memory=ResourceUse(level=300 * MIB, peak=300 * MIB))
    lookback = Lookback(
        seconds=DAY, workloads={WEB: WorkloadUse(seconds=DAY, peak_cores=0.4, containers={"app": sunday})}
    )
    use = with_earlier_peaks(lookback, weeks.cluster.objects, series, END - DAY).workloads[WEB]
    memory = use.containers["app"].memory
    assert (memory.current or memory).level == for_raise * MIB
    assert (memory.level, use.busier_at is not None) == (mebibytes * MIB, is_busier)


def test_tune_reads_the_two_weeks_of_a_recording(tmp_path, monkeypatch):
    recording = limited(memory=on_weekdays(1500 * MIB, 300 * MIB)).write(tmp_path / "a.stowplan")
    with prepared(Inputs(snapshot=recording), str(tmp_path / "out")) as day:
        cpu, memory = day.history.of(Signal.CPU), day.history.of(Signal.LARGEST_MEMORY)
        usage = LongHistory(cpu, cpu, memory, throttled=[], oom_kills=[], limits=[], owners=day.history)
        monkeypatch.setattr(type(day.sources), "read_long_history", lambda *_: usage)
        options = SimpleNamespace(picks_days=False, lookback=14 * DAY)
        lookback = tuning_input._read_lookback(day, day.sources, options, END - DAY, print)
    assert lookback.workloads[WEB].containers["app"].memory.level == 1500 * MIB


def test_daily_peaks_that_rise_and_fall_are_no_growth(at_peak):
    weeks = limited(memory=on_days(range(1, 14, 2), 1500 * MIB, 1400 * MIB))
    assert is_clean(at_peak(weeks, "deploy/web:memoryLimit=1700Mi"))


def test_growth_that_pauses_at_weekends_is_growth(at_peak):
    def memory(times):
        weeks, days = np.divmod((times - END) / DAY, 7)
        return (1500 + 40 * (5 * weeks + np.minimum(days, 5))) * MIB

    (caution,) = at_peak(limited(memory=memory), "deploy/web:memoryLimit=1700Mi").rulings
    assert "would reach its new memory limit" in caution.title


def test_a_leak_that_each_release_resets_is_no_daily_wave(tmp_path):
    weeks = limited(memory=lambda times: (500 + 500 * ((times - END - 1) / DAY % 2)) * MIB)
    recording = weeks.release("web", *range(END - 12 * DAY, END, 2 * DAY)).write(tmp_path / "a.stowplan")
    with prepared(Inputs(snapshot=recording), str(tmp_path / "out")):
        assert "stillGrows" in (tmp_path / "out/simulation.yaml").read_text()
