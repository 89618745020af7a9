"""An edit is called a fix only after it has ended its symptom in a run of the user's cluster, without harm."""

from unittest.mock import patch

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.cosim.edits.remedy import Remedy, Setting
from stowplan_autoscaling.cosim.results.findings import edits
from stowplan_autoscaling.cosim.results.findings.codes import CODES, REASONS
from stowplan_autoscaling.cosim.results.findings.edits import set_argument
from stowplan_autoscaling.cosim.results.report import FixEdit
from stowplan_autoscaling.drills import Settings as DrillSettings
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.plan.fixes import trials as fix_run
from stowplan_autoscaling.questions.plan.fixes.trials import with_tried_fixes
from stowplan_autoscaling.questions.plan.short_runs import ShortRuns
from stowplan_autoscaling.questions.runs.executors.executor import Silent
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.questions.runs.storage.comparison import Finding
from stowplan_operator.planning import Inputs, Proposal, drill, plan
from stowplan_operator.planning.today import Today
from support import priced_clusters
from support.drill_clusters import Cluster
from support.eks_dump import stored
from support.priced_clusters import grouped

pytestmark = pytest.mark.slow

WEB, API = "Deployment shop/web", "Deployment shop/api"


def capped():
    """Return a cluster whose node group is at its maximum, with two Pending pods of web."""
    cluster = grouped([("work", 3, 1, 3)]).deployment("api", 2, "100m").deployment("web", 3, "3")
    cluster.of("Deployment")[-1]["spec"]["replicas"] = 5
    return cluster


def asked(folder, cluster, *sets):
    cluster.write(folder)
    inputs = Inputs(snapshot=str(folder / "cluster.json"), no_prometheus=True)
    proposal = Proposal(sets=sets)
    return plan(inputs, str(folder / "out"), proposal, seeds=1, executor=InProcess(), replays=bool(sets))


def proposing(monkeypatch, *settings):
    monkeypatch.setattr(edits, "remedies", lambda *_: [Remedy(settings=settings, text="do the wrong thing")])
    monkeypatch.setattr(edits.Fixes, "_passes", lambda *_: True)


def pending(candidate):
    return next(found for found in candidate.findings if found.code in {"pods-pending", "no-pool-fits"})


def test_an_edit_that_ends_its_symptom_is_a_fix_with_a_command(tmp_path):
    text = priced_clusters.plan(tmp_path, capped(), "--no-replay", "--quiet")
    assert "Fix Raise the maximum size" in text
    assert "--set nodepool/work:max=6" in text
    assert priced_clusters.candidates(tmp_path)[0]["findings"][0]["trial"] == "fixed"


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ([Setting("NodePool work", "max", "4")], "is not enough: Deployment shop/web has 1 pod still Pending"),
        ([Setting("NodePool work", "max", "6"), Setting(API, "cpu", "100")], "fails a check"),
        ([Setting(WEB, "colour", "red")], "cannot be applied"),
    ],
)
def test_an_edit_that_fails_leaves_the_answer(tmp_path, monkeypatch, settings, words):
    proposing(monkeypatch, *settings)
    found = pending(asked(tmp_path, capped()).candidates[0])
    assert found.trial == "failed"
    assert found.edits == ()
    assert f"No fix: the edit that was tried (do the wrong thing) {words}" in found.text
    assert found.action is None


def test_the_edit_for_a_change_runs_on_top_of_it(tmp_path):
    cluster = grouped([("work", 3, 1, 3)]).deployment("web", 3, "3")
    found = pending(asked(tmp_path, cluster, "deploy/web:replicas=5").candidates[1])
    assert found.trial == "fixed"
    assert [set_argument(edit) for edit in found.edits] == ["nodepool/work:max=6"]


def test_the_early_answer_has_its_tried_command_too(tmp_path):
    provisional, _, final = priced_clusters.plan(tmp_path, capped()).partition("the whole cluster runs now")
    assert "Pending" in provisional
    assert "Raise the maximum size" in final
    assert "--set" in provisional
    assert "--set" in final


def tried(folder, cluster, findings):
    """Return the findings as the answer about a cluster would have them after the run of their edits."""
    # These findings replace the cluster's own, whose fixes therefore need no run.
    with patch.object(Today, "with_tried_fixes", lambda _self, _plan, _progress, report: report):
        report = asked(folder, cluster)
    report = replace(report, candidates=(replace(report.candidates[0], findings=tuple(findings)),))
    runs = ShortRuns(plan_of(str(folder / "out/simulation.yaml")), lambda: "", str(folder), lambda: False)
    return with_tried_fixes(report, runs, Silent()).candidates[0].findings


def offering(code, cause, name, *settings, **evidence):
    fix = tuple(FixEdit(object=target, key=key, value=value) for target, key, value in settings)
    return Finding(code=code, cause=cause, objects=(name,), evidence=evidence, edits=fix, text="", seeds=(0,))


@pytest.mark.parametrize(
    ("key", "value", "trial"), [("cpu", "100", "failed"), ("spec.minReadySeconds", "1", "harmless")]
)
def test_no_proposer_can_pass_off_a_harmful_or_an_idle_edit(tmp_path, key, value, trial):
    """Every cause that has a proposer offers the same wrong edit, in a cluster that has none of their symptoms."""
    causes = [(code, name) for code, record in CODES.items() for name in record.causes or [""]]
    findings = [
        offering(code, cause, WEB, (WEB, key, value))
        for code, cause in causes
        if CODES[code].cause_named(cause).fix.proposers
    ]
    findings += [
        offering("pods-pending", "", WEB, (WEB, key, value), reason=reason)
        for reason, cause in REASONS.items()
        if cause.fix.proposers
    ]
    assert len(findings) > 50
    assert {found.trial for found in tried(tmp_path, Cluster().deployment("web", 3), findings)} == {trial}


def test_a_harmful_edit_does_not_take_a_good_one_with_it(tmp_path):
    good = offering("pods-pending", "", WEB, ("NodePool work", "max", "6"))
    bad = offering("oom-killed", "", API, (API, "cpu", "100"))
    assert [found.trial for found in tried(tmp_path, capped(), [good, bad])] == ["fixed", "failed"]


def test_an_edit_that_needs_the_nodes_of_another_gets_both(tmp_path):
    room = offering("pods-pending", "", WEB, ("NodePool work", "max", "12"))
    larger = offering("oom-killed", "", API, (API, "cpu", "2"))
    _, found = tried(tmp_path, capped(), [room, larger])
    assert [set_argument(edit) for edit in found.edits] == ["deploy/shop/api:cpu=2", "nodepool/work:max=12"]


def test_edits_that_do_harm_only_together_say_so(tmp_path):
    cluster = Cluster().deployment("web", 3).deployment("api", 3)
    findings = [offering("oom-killed", "", name, (name, "replicas", "15")) for name in (WEB, API)]
    for found in tried(tmp_path, cluster, findings):
        assert found.trial == "harmless"
        assert "Applying it together with the other edits" in found.text


def test_an_edit_that_never_ran_alone_is_not_blamed_for_the_harm_of_another(tmp_path, monkeypatch):
    monkeypatch.setattr(fix_run, "_MOST_RUNS", 1)
    good = offering("pods-pending", "", WEB, ("NodePool work", "max", "6"))
    bad = offering("oom-killed", "", API, (API, "cpu", "100"))
    found, _ = tried(tmp_path, capped(), [good, bad])
    assert found.edits == ()
    assert "ran only together with others, and their combination fails a check" in found.text


@pytest.mark.parametrize("error", [MemoryError(), KeyError("pod")])
def test_a_trial_that_breaks_leaves_the_answer(tmp_path, monkeypatch, error):
    def broken(*_):
        raise error

    monkeypatch.setattr(ShortRuns, "compared", broken)
    text = priced_clusters.plan(tmp_path, capped(), "--no-replay")
    assert "Try Raise the maximum size" in text
    assert f"not all fixes were tried: {type(error).__name__}" in text
    assert priced_clusters.candidates(tmp_path)[0]["findings"][0]["trial"] == "not-run"


def test_a_pool_grows_by_what_all_of_its_pending_workloads_need(tmp_path):
    cluster = grouped([("work", 3, 1, 3)]).deployment("api", 3, "1800m").deployment("web", 3, "1800m")
    for deployment in cluster.of("Deployment")[-2:]:
        deployment["spec"]["replicas"] = 8
    found = pending(asked(tmp_path, cluster).candidates[0])
    assert found.trial == "fixed"
    assert found.fix == "raise the maximum size from 3 to 12 in NodePool work"
    assert [set_argument(edit) for edit in found.edits] == ["nodepool/work:max=12"]


def under_quota(cluster, **replicas):
    """Return the cluster with a quota that its six pods have used up, and more replicas of some Deployments."""
    cluster.add(stored("ResourceQuota", "share", {"hard": {"pods": "6"}}))
    for deployment in cluster.of("Deployment"):
        name = deployment["metadata"]["name"]
        deployment["spec"]["replicas"] = replicas.get(name, deployment["spec"]["replicas"])
    return cluster


def refused(candidate):
    found = (found for found in candidate.findings if found.code == "replicas-not-created")
    return [(one.trial, [set_argument(edit) for edit in one.edits]) for one in found]


def test_a_quota_grows_by_what_all_of_its_refused_workloads_need(tmp_path):
    cluster = under_quota(Cluster().deployment("api", 3, "100m").deployment("web", 3, "100m"), api=8, web=9)
    assert (
        refused(asked(tmp_path, cluster).candidates[0])
        == [("fixed", ["resourcequota/shop/share:spec.hard.pods=18"])] * 2
    )


def test_a_quota_with_a_full_pool_behind_it_gets_one_fix_for_both(tmp_path):
    cluster = under_quota(grouped([("work", 3, 1, 3)]).deployment("api", 2, "100m").deployment("web", 3, "3"), web=5)
    assert refused(asked(tmp_path, cluster).candidates[0]) == [
        ("fixed", ["resourcequota/shop/share:spec.hard.pods=9", "nodepool/work:max=6"])
    ]


def test_an_edit_is_a_fix_only_for_the_findings_whose_symptom_it_ended(tmp_path):
    room = ("NodePool work", "max", "6")
    findings = [offering("pods-pending", "", name, room) for name in (WEB, API)]
    assert [found.trial for found in tried(tmp_path, capped(), findings)] == ["fixed", "harmless"]


def test_a_drill_raises_a_maximum_that_the_change_sets(tmp_path):
    grouped([("one", 1, 1, 3), ("two", 1, 1, 3)], flags=None).deployment("web", 2, "3").write(tmp_path)
    inputs = Inputs(snapshot=str(tmp_path / "cluster.json"), no_prometheus=True)
    proposal = Proposal(sets=("nodegroup/one:max=1", "nodegroup/two:max=1"))
    report = drill(inputs, str(tmp_path / "out"), proposal, settings=DrillSettings(kinds=("zone",)))
    confirmed = [edit for result in report.drills for fix in result.fixes if fix.confirmed for edit in fix.edits]
    assert {(edit.key, edit.value) for edit in confirmed} == {("max", "2")}
