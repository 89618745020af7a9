"""In the answer about today, a time or a count is the recorded one, or says that it is simulated."""

from types import SimpleNamespace

import numpy as np
import pytest
from msgspec.structs import asdict

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.findings.wording import as_predicted, rendered
from stowplan_autoscaling.cosim.results.survey import PastIncident
from stowplan_autoscaling.inputs.spec.recording import RecordingSpec
from stowplan_autoscaling.questions.answer.cluster_headline import broken_headline
from stowplan_autoscaling.questions.answer.incidents import usual_wait_sentence
from stowplan_autoscaling.questions.judge.today.merging import with_real_figures
from stowplan_autoscaling.questions.judge.today.recorded_figures import slow_starts_of, with_recorded_figures
from stowplan_autoscaling.questions.judge.today.recorded_hpas import _at_bounds
from stowplan_autoscaling.questions.runs.storage.comparison import Finding
from support.drill_clusters import Cluster

WEB = "Deployment shop/web"
HPA = "HorizontalPodAutoscaler shop/web"
JOB = "Job ci/build"


def of_run(code, *objects, **evidence):
    return Finding(**asdict(finding(code, objects, **evidence)), text="", seeds=(1,))


def at_maximum():
    reading = {"metric": "memory", "value": 155, "target": 50, "metric_unit": "%"}
    return of_run("hpa-at-max", HPA, WEB, cause="not-falling", replicas=4, seconds=550, **reading)


def recorded(tmp_path, rows="0,2\n3600,2"):
    (tmp_path / "recorded.csv").write_text(f"seconds,{WEB}\n{rows}\n")
    cluster = Cluster().deployment("web", 2)
    return load_simulation(cluster.write(tmp_path, duration="1h", recording={"file": "recorded.csv"}))


def job_wait(**counts):
    return PastIncident(workload=JOB, kind="job-wait", seconds=420, at="10:14 UTC", **counts)


@pytest.mark.parametrize(
    ("rows", "time"),
    [("0,4\n3600,4", "60 min"), ("0,2\n2400,4\n3600,4", "20 min"), ("0,2\n3600,2", "9.2 min in the simulation")],
)
def test_the_time_at_the_maximum_is_the_recorded_one(tmp_path, rows, time):
    found = with_recorded_figures(at_maximum(), recorded(tmp_path, rows), ())
    assert found.title == f"{HPA} stayed at maxReplicas (4) for {time}"


def test_a_fault_that_the_snapshot_shows_without_a_time_has_no_figure(tmp_path):
    symptom = finding(SYMPTOM, [HPA], cause="at-max")
    (found,) = with_real_figures([with_recorded_figures(at_maximum(), recorded(tmp_path), ())], [symptom])
    assert found.title == f"{HPA} asks for more than its maxReplicas"


@pytest.mark.parametrize(("waits", "time"), [([job_wait()], "7 min to start"), ([], "90 s to start in the simulation")])
def test_the_wait_of_jobs_is_the_recorded_one(tmp_path, waits, time):
    found = with_recorded_figures(of_run("jobs-waited-at-limit", JOB, longest=90), recorded(tmp_path), waits)
    assert found.title.endswith(f"waited up to {time}")


def test_the_cause_in_a_headline_says_that_its_figure_is_simulated(tmp_path):
    lost = of_run("requests-failed", WEB, share=0.2, reason="node-launch", delay=200)
    headline = broken_headline([with_recorded_figures(lost, recorded(tmp_path), ())])
    assert headline.endswith("because new pods waited 3.3 min for a node in the simulation.")


@pytest.mark.parametrize(("pods", "waited", "is_usual"), [(14, 14, True), (14, 8, True), (14, 7, False), (2, 2, False)])
def test_a_wait_is_usual_if_most_pods_had_it(pods, waited, is_usual):
    assert job_wait(pods=pods, waited=waited).is_usual == is_usual


def test_only_a_first_start_that_takes_minutes_longer_is_stated():
    times = [("FirstStart", "45s", WEB), ("FirstRun", "4m30s", "hub"), ("NodeBoot", "8m", "gpu")]
    measured = [{"timing": timing, "value": value, "nodes": 4, "subject": name} for timing, value, name in times]
    (start,) = slow_starts_of(RecordingSpec.model_validate({"measured": measured}))
    assert (start.subject, start.seconds, start.nodes) == ("namespace hub", 270, 4)


def test_a_usual_wait_has_the_recorded_count():
    sentence = usual_wait_sentence(job_wait(pods=14, waited=9))
    assert sentence == "9 of 14 new pods of ci/build waited for a node, for up to 7 min."


def test_replicas_that_start_late_have_one_time_and_do_become_ready():
    late = of_run("replicas-not-ready", WEB, seconds=2580, reason="image-pull", delay=180)
    found = as_predicted(rendered(late, [late]))
    assert found.title == f"Some replicas of {WEB} would take ten minutes or more to become ready"
    assert found.why == ("New pods spent 3 min on average pulling their image.",)


def test_a_usual_wait_names_the_limit_that_its_pool_had_reached():
    sentence = usual_wait_sentence(job_wait(pods=14, waited=9, reached_limit="NodePool ci was at its limit of 8 CPUs"))
    assert sentence.endswith("for up to 7 min, while NodePool ci was at its limit of 8 CPUs.")


@pytest.mark.parametrize(("busy", "times"), [(20, [3000]), (4, [])])
def test_an_hpa_that_lacked_replicas_for_a_while_has_its_whole_time_at_the_maximum(tmp_path, busy, times):
    cluster = Cluster().deployment("web", 2).hpa("web", 2, "100m", 50)
    target = {"type": "Utilization", "averageUtilization": 50}
    cluster.of("HorizontalPodAutoscaler")[0]["spec"]["metrics"][0]["resource"]["target"] = target
    (hpa,) = load_simulation(cluster.write(tmp_path)).of("HorizontalPodAutoscaler")
    pods = np.repeat([hpa.value["spec"]["maxReplicas"], 1], [50, 10])
    series = SimpleNamespace(pods=pods, cpu=pods * np.repeat([0.6, 0.5], [busy, 60 - busy]))
    assert [found.evidence["seconds"] for found in _at_bounds(hpa, series, 1.0, 60)] == times
