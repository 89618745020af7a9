"""The answer about today states as a fact only what the real cluster bears out."""

from types import SimpleNamespace

import pytest
from msgspec.structs import asdict

from autoscaling.cosim.engine.scenes import deployment, play, write
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.results.findings import finding, sentence
from stowplan_autoscaling.cosim.results.report import FindingCost
from stowplan_autoscaling.cosim.results.survey import PastIncident, PastOutage
from stowplan_autoscaling.questions.answer.finding_order import cluster_findings
from stowplan_autoscaling.questions.judge.today.corroboration import (
    unexplained,
    with_cause,
    with_possibilities,
    with_recorded_outages,
    with_recorded_time,
    with_throttling,
)
from stowplan_autoscaling.questions.judge.today.merging import is_urgent, one_for_each_object
from stowplan_autoscaling.questions.runs.storage.comparison import Finding
from support.pooled_scenes import pooled

WEB = "Deployment shop/web"


def stored(code, objects=(WEB,), cost=None, **evidence):
    found = finding(code, objects, FindingCost(**cost or {}), **evidence)
    return Finding(**asdict(found), text=sentence(found), seeds=(1,))


def outage(cause, **evidence):
    return stored("no-ready-pod", cost={"outage_seconds": 29}, cause=cause, seconds=29, outages=1, **evidence)


def lost_load(cause):
    return stored("requests-failed", cost={"unserved": 29}, cause=cause, share=0.29)


def killed_jobs(cause):
    return stored("pods-killed", cause=cause, pods=29, lost=600)


def policy(**evidence):
    reading = {"metric": "cpu", "value": 96, "target": 60, "metric_unit": "%", "wanted": 23}
    return stored("hpa-held-back", ("HorizontalPodAutoscaler shop/web", WEB), cause="up-policy", **reading, **evidence)


def ordered(*findings):
    return cluster_findings(SimpleNamespace(candidates=[SimpleNamespace(findings=findings, metrics={})]))


THROTTLING = stored("recorded-throttling", where=WEB)
KILLS = stored("recorded-oom-kills", kills=3, where=WEB)
PAST_OUTAGE = stored("recorded-outages", seconds=400, outages=2, at="10:00")
PAST_WAIT = stored("recorded-waits", longest=240, at="10:00", midpoint=0, ago=1800)


@pytest.mark.parametrize(
    ("simulated", "read", "is_fact"),
    [
        (outage("scale-down"), [], False),
        (outage("consolidation"), [PAST_OUTAGE], False),
        (outage("node-lost"), [THROTTLING], False),
        (outage("node-lost"), [PAST_WAIT], False),
        (outage("node-lost"), [PAST_OUTAGE], True),
        (outage("oom"), [KILLS], True),
        (outage("unschedulable", reason="max-pods", said="8"), [], True),
        (killed_jobs("eviction"), [KILLS], False),
        (killed_jobs("oom"), [], False),
        (killed_jobs("oom"), [KILLS], True),
        (killed_jobs("node-pressure"), [stored("recorded-evictions", evictions=3, where=WEB)], True),
        (lost_load("cold-start"), [THROTTLING], False),
        (lost_load("throttled"), [THROTTLING], True),
        (lost_load("throttled"), [stored("recorded-throttling", ["Deployment shop/api"], where="")], False),
    ],
)
def test_harm_of_a_replay_needs_a_sign_in_the_real_cluster(simulated, read, is_fact):
    [found] = with_possibilities([simulated], read)
    assert (is_urgent(found), "29" in found.text, "could" in found.title) == (is_fact, is_fact, not is_fact)


def test_an_ended_incident_yields_only_to_a_finding_that_explains_it():
    assert unexplained([PAST_OUTAGE, PAST_WAIT], [THROTTLING]) == [PAST_OUTAGE, PAST_WAIT]
    assert unexplained([PAST_OUTAGE, PAST_WAIT], [KILLS]) == [PAST_WAIT]
    of_another = stored("recorded-oom-kills", ["Deployment shop/api"], kills=3, where="")
    assert unexplained([PAST_OUTAGE], [of_another]) == [PAST_OUTAGE]
    assert unexplained([PAST_OUTAGE], list(with_possibilities([outage("drift")], []))) == [PAST_OUTAGE]


def test_the_finding_that_explains_an_incident_says_when_it_happened():
    assert with_recorded_time(outage("node-lost"), [PAST_OUTAGE]).why[-1] == "The history shows this from 10:00."
    assert with_recorded_time(lost_load("throttled"), [PAST_OUTAGE]) == lost_load("throttled")


def test_an_ended_incident_follows_a_present_fault_and_is_not_its_cause():
    present = stored("jobs-failed", jobs=1)
    assert one_for_each_object(ordered(PAST_WAIT, present)) == [present, PAST_WAIT]


@pytest.mark.parametrize(("share", "first"), [(0.2, "hpa-held-back"), (1, "requests-failed")])
def test_a_policy_leads_only_the_throttling_that_it_can_explain(share, first):
    recording = SimpleNamespace(incidents=[SimpleNamespace(workload=WEB, throttled=share)])
    hour = SimpleNamespace(spec=SimpleNamespace(recording=recording, duration=3600 * 10**9))
    assert ordered(THROTTLING, lost_load("throttled"), with_throttling(policy(seconds=400), hour))[0].code == first


@pytest.mark.parametrize(
    ("simulated", "read", "is_fact"),
    [
        (policy(seconds=400), [], False),
        (policy(seconds=400), [KILLS], False),
        (policy(seconds=400), [policy(seconds=400)], True),
        (policy(seconds=400, throttled=300), [], True),
    ],
)
def test_a_policy_that_held_replicas_back_only_in_the_replay_is_told_with_could(simulated, read, is_fact):
    [found] = with_possibilities([simulated], read)
    assert found.title.endswith("held new replicas back" if is_fact else "could hold new replicas back")


def test_a_stored_policy_finding_without_a_duration_is_still_worded():
    assert policy().why[-1] == "The scale-up policy allows no larger step."


@pytest.mark.parametrize(
    ("symptom", "left"),
    [
        ({"cause": "autoscaler"}, [PAST_OUTAGE, PAST_WAIT]),
        ({"cause": "stuck-terminating"}, [PAST_OUTAGE, PAST_WAIT]),
        ({"cause": "pending", "lasted": 2000}, [PAST_OUTAGE]),
        ({"cause": "pending", "lasted": 900}, [PAST_OUTAGE, PAST_WAIT]),
        ({"cause": "crash"}, [PAST_WAIT]),
        ({"cause": "image", "down": WEB, "lasted": 900}, [PAST_WAIT]),
    ],
)
def test_a_present_symptom_hides_only_an_ended_incident_of_its_own_kind_and_time(symptom, left):
    present = stored("broken-in-snapshot", pods=1, detail="", **symptom)
    assert unexplained([PAST_OUTAGE, PAST_WAIT], [present]) == left


def test_an_ended_wait_gets_the_limit_that_held_its_workload_at_that_time_of_the_replay(tmp_path):
    (tmp_path / "recorded.csv").write_text("seconds,nodes\n0,1\n240,1\n")
    replay = {"start": "2026-01-05T10:00:00Z", "duration": "4m", "recording": {"file": "recorded.csv"}}
    scene = pooled(deployment(replicas=6), pool={"limits": {"cpu": "4"}}, **replay)
    loaded, explanations = load_simulation(write(tmp_path, scene)), play(tmp_path, scene).report.explanations

    def wait_at(minute):
        ended = stored("recorded-waits", longest=240, at="10:00", midpoint=1767607200 + 60 * minute)
        return with_cause(ended, explanations, loaded)

    assert "limit of cpu 4" in wait_at(3).why[0]
    assert wait_at(-5).why == wait_at(10).why == ()
    assert with_cause(PAST_OUTAGE, explanations, loaded) == PAST_OUTAGE
    assert [found.edits for found in explanations if found.code == "replicas-waited"] == [()]


def test_a_wait_yields_only_to_the_cause_that_the_replay_had_at_that_time():
    limit = {"reason": "pool-limit", "bound": "limit"}
    at_limit = stored("replicas-not-ready", cost={"waiting_seconds": 700}, seconds=700, **limit)
    slow = stored("replicas-not-ready", cost={"waiting_seconds": 700}, seconds=700, reason="slow-start", delay=700)
    explained = stored("recorded-waits", **PAST_WAIT.evidence, **limit)
    assert unexplained([PAST_WAIT, explained], [at_limit]) == [PAST_WAIT]
    assert unexplained([explained], [slow]) == [explained]
    assert with_recorded_time(at_limit, [PAST_WAIT]) == at_limit


def beside_history(first, *outages):
    """Return the replay's outage, and what it leaves unexplained of recorded ones, each a begin and a length."""
    own = tuple(PastOutage(begin=begin, seconds=length, at=f"second {begin}") for begin, length in outages)
    total = sum(length for _, length in outages)
    past = [stored("recorded-outages", seconds=total, outages=len(own), at=own[0].at)]
    incidents = [PastIncident(workload=WEB, kind="outage", seconds=total, at=own[0].at, outages=own)]
    of_runs, past = with_recorded_outages([outage("spot-interruption", first=first)], past, incidents, start=0)
    (found,) = with_possibilities(of_runs, past)
    found = with_recorded_time(found, past)
    return found, unexplained(past, [found])


@pytest.mark.parametrize(("first", "real", "is_cause"), [(600, 50, True), (1200, 50, False), (600, 400, False)])
def test_the_replay_explains_a_recorded_outage_only_of_the_same_time_and_a_like_length(first, real, is_cause):
    found, rest = beside_history(first, (660, real))
    assert is_urgent(found) == is_cause
    assert len(rest) == (0 if is_cause else 1)
    assert (f"had no ready pod for {real} s" in found.title) == is_cause


def test_the_cause_of_one_recorded_outage_is_not_given_to_the_others():
    found, (rest,) = beside_history(600, (60, 420), (660, 50), (2700, 60))
    assert found.title.endswith("had no ready pod for 50 s (1 outage)")
    assert found.evidence["recorded_at"] == "second 660"
    assert rest.title.endswith("had no ready pod for 8 min (2 outages)")
    assert rest.evidence["at"] == "second 60"
