"""`stowplan tune` from the arguments to the files, with a real Prometheus, real kustomize and the real controllers."""

import json
import signal

import pytest
import yaml

from benchmarks import usage_study
from benchmarks.tune_study import Recording, played
from stowplan_autoscaling.questions.tune.checks import Harm
from stowplan_autoscaling.questions.tune.quick.saving import Saving
from support.commands import invoke
from support.processes import CLI, python_piped
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, container, hpa
from support.simulations import write
from support.tuning import deployment, simulation, usage

MI = 2**20
QUICK = ("--seeds", "1", "--jobs", "1", "--no-report")


@pytest.fixture(autouse=True)
def no_cluster(monkeypatch, tmp_path):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "no-kubeconfig"))
    monkeypatch.delenv("STOWPLAN_PROMETHEUS_URL", raising=False)
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def source(tmp_path):
    """With its workloads in a file beside it."""
    (tmp_path / "in").mkdir()
    write(tmp_path / "in", yaml.safe_dump_all([deployment("web", replicas=10), hpa("web", 40)]), "web.yaml")
    document = simulation([], [usage("web", 2)])
    document["spec"]["workloads"] = {"files": ["web.yaml"]}
    return write(tmp_path / "in", document)


def files_of(folder):
    return {path.name: path.read_bytes() for path in folder.iterdir()}


@pytest.mark.slow
@pytest.mark.smoke("tune")
def test_the_results_are_an_ordinary_comparison_and_too_small_a_budget_leaves_no_old_advice(source, tmp_path):
    out = tmp_path / "out"
    done = invoke("tune", "-f", source, "--trials", "2", "--jobs", "1", "--results", out)
    assert "Only 30 min of history, so the advice includes 30% more headroom" in " ".join(done.stdout.split())
    assert done.stdout.startswith("This advice lowers ")
    assert len(done.stdout.splitlines()) <= 40
    page = (out / "report.html").read_text()
    assert "Cost against risk" in page
    assert next(line for line in done.stdout.splitlines() if line.endswith("--merge-into PATH")) in page
    assert f"their undo is in {out / 'undo'}" in page
    assert "--patch-file horizontalpodautoscaler_shop_web.yaml" in page
    assert "Ready replicas over 30 min" in page
    patches = files_of(out / "patches")
    assert json.loads((out / "undo/edits.json").read_bytes())["objects"][0]["target"][2] == "web"
    assert b"Share of the saving: 100%" in patches["horizontalpodautoscaler_shop_web.yaml"].replace(b"\n#", b"")
    offline = invoke(
        "compare", "-f", out / "simulation.yaml", "--results", "again", "--jobs", "1", "--no-report", "-o", "json"
    )
    assert offline.stdout == (out / "comparison.json").read_text()
    assert json.loads(offline.stdout)["verdict"]["recommended"] == "tuned"

    invoke("tune", "-f", source, "--only", "shpo", "--results", out, code=2)
    assert files_of(out / "patches") == patches

    short = json.loads(
        invoke("tune", "-f", source, "--budget", "1ms", "--seed", "7", "--results", out, "-o", "json").stdout
    )
    assert (short["status"], short["changes"]) == ("unconfirmed", [])
    assert short["summary"].startswith("No advice yet: the budget ran out while simulating today")
    assert not any((out / name).exists() for name in ("patches", "undo", "report.html", "comparison.json"))

    # Everything that was run is still there.
    resumed = invoke("tune", "-f", source, "--trials", "2", *QUICK, "--results", out, "-o", "markdown")
    assert " run" not in resumed.stderr
    assert files_of(out / "patches") == patches
    how_to_adopt, _, answer = patches["README.md"].partition(b"\n\n")
    assert b"--merge-into" in how_to_adopt
    assert answer == resumed.stdout.encode()


@pytest.mark.slow
@pytest.mark.further_case
def test_ctrl_c_keeps_the_confirmed_advice(source, tmp_path):
    arguments = ("-f", source, "--trials", "0", "--seeds", "12", "--jobs", "1", "--no-report", "-o", "json")
    with python_piped(CLI, "tune", *arguments) as process:
        assert any("validating with 12 seeds" in line for line in process.stderr)
        process.send_signal(signal.SIGINT)
        report = json.loads(process.stdout.read())
    assert process.returncode == 130
    assert (report["status"], report["unfinished"]) == ("tuned", ["validating with 12 seeds"])
    assert report["summary"].startswith(f"Not fully checked: {12 - report['seeds']} of 12 validation seeds and the")
    assert (tmp_path / "stowplan-tune" / "patches" / "kustomization.yaml").exists()


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["--budget", "1m", "--trials", "3"], "--budget and --trials exclude each other"),
        (["--history", "6h"], "--file and --history exclude each other"),
        (["--tolerance", "0.01"], "not a percentage"),
        (["--allow", "downtime"], "not METRIC=AMOUNT"),
        (["--allow", "downtme=1m"], "downtme"),
        (["--allow", "downtime=lots"], "must be a duration"),
        (["--only", "shpo"], "is no namespace"),
        (["--results", "in"], "would replace"),
        (["--results", "."], "no earlier comparison"),
    ],
)
def test_bad_arguments_get_one_message(arguments, said, source, tmp_path):
    before = files_of(tmp_path / "in")
    assert said in invoke("tune", "-f", source, *arguments, code=2).stderr
    assert files_of(tmp_path / "in") == before


@pytest.mark.slow
def test_the_history_sets_the_floors_and_an_unfinished_search_resumes_without_prometheus(tmp_path):
    cluster = RecordedCluster(1800)
    cluster.node("node-0")
    large = {**container(), "resources": {"requests": {"cpu": "500m", "memory": "2Gi"}}}
    for name in ("uneven", "throttled"):
        cluster.workload(name, [Life()] * 2, 0.2, containers=[large])
    pod = {"namespace": NAMESPACE, "container": "app"}
    cluster.series("container_memory_working_set_bytes", 800 * MI, pod="uneven-abc-1", id="large", **pod)
    cluster.series("container_cpu_cfs_periods_total", lambda at: 10 * at + 9000, pod="throttled-abc-0", **pod)
    cluster.series("container_cpu_cfs_throttled_periods_total", lambda at: 5 * at + 9000, pod="throttled-abc-0", **pod)
    snapshot, history = cluster.write(tmp_path)
    assert "tune needs the load" in invoke("tune", "--snapshot", snapshot, code=2).stderr
    with serving(history, tmp_path / "prometheus") as url:
        arguments = ["tune", "--snapshot", snapshot, "--prometheus-url", url, *cluster.window, *QUICK]
        assert "larger --budget." in invoke(*arguments, "--budget", "1ms").stdout
    done = invoke(*arguments, "--trials", "0", "-o", "json")
    assert "resuming" in done.stderr
    report = json.loads(done.stdout)
    edits = {each["subject"]: {edit["field"]: edit["after"] for edit in each["edits"]} for each in report["changes"]}
    assert edits == {
        "Deployment shop/uneven": {"cpu": "135m", "memory": "1168Mi"},
        "Deployment shop/throttled": {"memory": "192Mi"},
    }
    assert [each["subject"] for each in report["leftAlone"]] == ["Deployment shop/throttled"]
    assert report["backtest"]["totals"][0]["error"] == 0
    assert not (tmp_path / "stowplan-tune" / "trials" / "unfinished").exists()


@pytest.mark.slow
def test_by_default_all_days_size_the_containers_and_two_of_them_are_replayed(tmp_path):
    """The second of three days has twice the load, and the first a memory peak."""
    day = 86_400
    cluster = RecordedCluster(3 * day, interval=120)
    cluster.node("node-0")
    load, memory = (lambda at: 0.4 + 0.4 * (at // day == 1)), (lambda at: MI * (100 + 100 * (at // 600 == 9)))
    cluster.workload("web", [Life()] * 2, load, memory=memory)
    snapshot, history = cluster.write(tmp_path)
    with serving(history, tmp_path / "prometheus") as url:
        invoke("tune", "--snapshot", snapshot, "--prometheus-url", url, *cluster.window[2:], "--budget", "1ms", *QUICK)
    out = tmp_path / "stowplan-tune"
    use = json.loads((out / "data/lookback.json").read_text())["workloads"]["Deployment shop/web"]
    assert use["seconds"] == pytest.approx(3 * day, rel=0.01)
    assert (use["containers"]["app"]["cpu"]["level"], use["containers"]["app"]["memory"]["peak"]) == (0.4, 200 * MI)
    starts = [
        yaml.safe_load((each / "simulation.yaml").read_text())["spec"]["start"] for each in (out, out / "data/peak")
    ]
    assert starts == ["2026-01-07T08:00:00Z", "2026-01-06T08:00:00Z"]


def test_the_lookback_covers_what_is_replayed():
    assert "must not be shorter" in invoke("tune", "--history", "6h", "--lookback", "1h", code=2).stderr


@pytest.mark.slow
def test_a_day_that_cannot_be_used_is_named_with_the_lookback_that_leaves_it_out(tmp_path):
    """On the first of two days, only a workload ran that was deleted since."""
    day = 86_400
    cluster = RecordedCluster(2 * day, interval=300)
    cluster.node("node-0")
    cluster.workload("old", [Life(deleted=day)], 2)
    del cluster.objects[1:]
    cluster.workload("web", [Life(day + 600, day + 610)], 0.2)
    cluster.lines = [each for each in cluster.lines if "kube_deployment_spec_replicas" not in each]
    snapshot, history = cluster.write(tmp_path)
    with serving(history, tmp_path / "prometheus") as url:
        arguments = ["tune", "--snapshot", snapshot, "--prometheus-url", url, *cluster.window[2:], "--budget", "1ms"]
        said = "the most demanding day, which ends at 2026-01-06T08:00:00Z; --lookback 1d leaves it out"
        assert said in invoke(*arguments, code=2).stderr
        invoke(*arguments, "--lookback", "1d")
    use = json.loads((tmp_path / "stowplan-tune/data/lookback.json").read_text())["workloads"]["Deployment shop/web"]
    assert use["containers"]["app"]["cpu"]["level"] == 0.2


@pytest.mark.shared
def test_the_sizing_rule_is_safer_than_the_percentile_rule_on_real_usage(shared_data):
    found = usage_study.table(shared_data("usage/google_2011_jobs.csv.gz"))
    (cores, size, risk, over), rule = found["tune"], found["percentile rule"]
    assert cores < 1.15 * rule[0]
    assert size < 1.1 * rule[1]
    assert risk < rule[2] / 2
    assert over <= rule[3]


@pytest.mark.oracle
@pytest.mark.slow
@pytest.mark.usefixtures("oracle")
@pytest.mark.further_case
def test_the_real_controllers_confirm_the_advice_for_a_hot_pod_and_a_starved_service(tmp_path):
    recording = Recording(tmp_path, ["hot-pod", "memory-limit", "istio", "starved"])
    with recording.served() as url:
        report, day = recording.tuned(url, "--trials", "1", *QUICK)
    real, today = played(day), recording.truth["truth"]["current"]
    assert report["totals"][1]["replicaHours"] == pytest.approx(real["replicaHours"], rel=0.05)
    assert real["replicaHours"] < today["replicaHours"]
    assert real["oomKills"] <= today["oomKills"]
    assert real["cpuAboveRequests"] < today["cpuAboveRequests"]
    assert day.apps["billing"].memory > day.apps["billing"].used


@pytest.mark.slow
def test_advice_is_merged_into_a_component_once(source, tmp_path):
    command = ("tune", "--quick", "-f", source, *QUICK, "--merge-into")
    assert "overlaps stowplan-tune" in invoke(*command, "stowplan-tune/patches", code=2).stderr
    (tmp_path / "chart").mkdir()
    (tmp_path / "chart/values.yaml").write_text("replicas: 1")
    assert "has no kustomization and no plain manifests" in invoke(*command, "chart", code=2).stderr
    assert not (tmp_path / "stowplan-tune").exists()
    assert "Next: add the new component git/advice" in invoke(*command, "git/advice").stdout
    merged = files_of(tmp_path / "git/advice")
    assert "horizontalpodautoscaler_shop_web.yaml" in merged
    again = invoke(*command, "git/advice", "-o", "json")
    assert json.loads(again.stdout)["status"] == "tuned"
    assert "merged: Nothing was edited" in again.stderr
    assert files_of(tmp_path / "git/advice") == merged


def test_only_the_repairs_of_advice_that_showed_harm_are_merged(tmp_path, monkeypatch):
    saving = Saving(doubt="one run showed downtime", harms=[Harm("Deployment shop/web", "downtime got worse")])
    monkeypatch.setattr("stowplan_autoscaling.questions.tune.quick.search.saving_of", lambda *_: saving)
    objects = [deployment("web"), deployment("idle"), deployment("starved", cpu="100m", memory="256Mi")]
    file = write(tmp_path, simulation(objects, [usage("web", 0.1), usage("idle", 0.1), usage("starved", 2)]))
    (tmp_path / "git").mkdir()
    manifests = tmp_path / "git/all.yaml"
    manifests.write_text(yaml.safe_dump_all(objects))
    answer = " ".join(invoke("tune", "--quick", "-f", file, *QUICK, "--merge-into", "git").stdout.split())
    assert "in 1 file. Only repairs were merged, since a run of the advice showed harm." in answer
    assert "The savings are left out, since one run showed downtime." in answer
    *others, starved = yaml.safe_load_all(manifests.read_text())
    assert others == objects[:2]
    assert starved != objects[2]
