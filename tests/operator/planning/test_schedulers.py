"""`plan` compares with the scheduler that runs, and routes pods as the admission policy does."""

import csv
import json
from copy import deepcopy
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from stowplan_autoscaling.cosim.loading.schedulers.running import running_schedulers, with_snapshot_data
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.diff.view import diff_of
from stowplan_autoscaling.questions.runs.executors.cell import run_cell
from stowplan_operator.cli import cli
from stowplan_operator.planning import Inputs, plan, prepared
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact
from stowplan_scheduler.config import effective_profiles
from support.provider_settings import (
    DESCRIBED,
    aks,
    configuration,
    eks,
    eks_sync_period,
    openshift,
    packing,
    scheduler_profile,
)
from support.pull_requests import workload

DEFAULT, LEAST, MOST = "default-scheduler", "LeastAllocated", "MostAllocated"


@pytest.fixture
def ask(write):
    def ask(cluster, new, base=None, config=None):
        inputs, results, proposal = write([workload(), *cluster], base or [], new)
        if config is not None:
            Path("config.json").write_text(json.dumps(config))
            inputs = replace(inputs, scheduler_config="config.json")
        return inputs, results, proposal if base else replace(proposal, base=())

    return ask


def sides(arguments):
    with prepared(*arguments) as written:
        return list(plan_of(written.source).loaded.values())


def scoring(loaded, name=DEFAULT):
    (profile,) = (found for found in effective_profiles(loaded.scheduler) if found.scheduler_name == name)
    return profile.args["NodeResourcesFit"].scoring_strategy.type, profile.score_weights["NodeResourcesFit"]


def namespace(profile, name="default"):
    labels = {"stowplan.io/profile": profile} if profile else {}
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}


POLICY = {
    "apiVersion": "admissionregistration.k8s.io/v1",
    "kind": "MutatingAdmissionPolicy",
    "metadata": {"name": "stowplan-namespace-profiles"},
}


def with_pods(name, kind="Deployment", labels=(), **spec):
    value = workload(name, kind, cpu="100m")
    value["spec"]["template"]["metadata"]["labels"].update(labels)
    value["spec"]["template"]["spec"].update(spec)
    return value


@pytest.mark.parametrize(
    ("cluster", "base", "config", "today"),
    [
        ([aks(packing())], None, None, (MOST, 10)),
        ([aks(packing("dense"))], None, None, (LEAST, 1)),
        ([], [configuration(packing())], None, (MOST, 10)),
        ([openshift("HighNodeUtilization")], [configuration(packing())], None, (MOST, 5)),
        ([openshift("HighNodeUtilization")], None, DESCRIBED, (MOST, 1)),
    ],
)
def test_the_baseline_is_the_option_then_the_snapshot_then_the_base(ask, cluster, base, config, today):
    current, proposed = sides(ask(cluster, [configuration(packing(weight=11))], base, config))
    assert (scoring(current), scoring(proposed), current.knows_scheduler) == (today, (MOST, 11), True)


def test_an_unchanged_setting_in_the_base_runs_on_both_sides(ask):
    both = sides(ask([], [eks(), workload(cpu="2")], [eks(), workload()]))
    assert [scoring(side) for side in both] == [(MOST, 1), (MOST, 1)]


def test_editing_a_profile_of_the_base_moves_no_workload_to_it(ask):
    current, proposed = sides(ask([], [scheduler_profile(11)], [scheduler_profile(10)]))
    assert (scoring(current, "dense"), scoring(proposed, "dense")) == ((MOST, 10), (MOST, 11))
    assert not proposed.spec.candidates[1].scheduler_name


@pytest.mark.parametrize(
    ("cluster", "new", "tried"),
    [
        ([aks(packing(), packing("dense"))], [aks(packing(weight=11), packing("dense"))], ""),
        ([scheduler_profile()], [scheduler_profile(), workload(cpu="2")], ""),
        ([scheduler_profile()], [scheduler_profile()], "dense"),
        ([aks(packing("idle"))], [aks(packing("idle"), packing("dense"))], "dense"),
    ],
)
def test_an_idle_profile_of_the_cluster_takes_no_workload_as_part_of_another_change(ask, cluster, new, tried):
    assert sides(ask(cluster, new))[1].spec.candidates[1].scheduler_name == tried


def test_pausing_a_routed_profile_is_a_change_that_the_judge_and_the_answer_see(ask):
    paused = scheduler_profile(rollout={"mode": "Paused"})
    changes = changes_between(*sides(ask([scheduler_profile(), namespace("pack"), POLICY], [paused])))
    assert changes.is_cluster_wide
    (shown,) = diff_of(changes.records)
    assert [(field.path, field.old, field.new) for field in shown.fields] == [("namespaces", "default", "[]")]


def test_an_eks_update_changes_only_what_it_names_and_no_account_is_stored(ask):
    both = sides(ask([], [eks_sync_period("12s")], config=DESCRIBED))
    assert [(scoring(side), side.spec.controllers.hpa.sync_period / 1e9) for side in both] == [
        ((MOST, 1), 10),
        ((MOST, 1), 12),
    ]
    assert "111122223333" not in Path("out/data/cluster.json").read_text()


@pytest.mark.parametrize(
    ("new", "base"), [([aks(packing("a"), packing("b"))], None), ([workload()], [workload(), aks(packing())])]
)
def test_a_default_profile_that_is_removed_is_the_stock_one_again(ask, new, base):
    assert [scoring(side) for side in sides(ask([aks(packing())], new, base))] == [(MOST, 10), (LEAST, 1)]


@pytest.mark.parametrize(
    ("cluster", "new", "gap"),
    [
        ([aks(packing("dense")), with_pods("job", schedulerName="dense")], [aks()], "default/job would stay Pending"),
        ([aks(packing("dense")), with_pods("job", schedulerName="dense")], [aks(), with_pods("job")], None),
        ([], [scheduler_profile(rollout={"mode": "Shadow"}), with_pods("job", schedulerName="dense")], "stay Pending"),
        ([], [scheduler_profile(rollout={"mode": "Shadow"})], None),
        ([openshift("")], [openshift("", mastersSchedulable=True)], "spec.mastersSchedulable is not simulated"),
        ([openshift("", mastersSchedulable=True)], [openshift("NoScoring", policy={"name": ""})], None),
    ],
)
def test_what_a_run_cannot_show_of_a_setting_is_a_gap(ask, cluster, new, gap):
    reasons = [found.reason for found in sides(ask(cluster, new))[1].spec.candidates[1].gaps]
    assert [reason.endswith(gap) for reason in reasons] == ([True] if gap else [])


@pytest.mark.parametrize(
    ("new", "config", "is_said"),
    [(eks(), None, True), (eks(), configuration(), False), (workload(cpu="2"), None, False)],
)
def test_an_answer_about_a_profile_says_when_the_default_was_assumed(ask, new, config, is_said):
    report = plan(*ask([], [new], config=config), seeds=1)
    assert any("--scheduler-config" in premise for premise in report.premises) == is_said


@pytest.mark.parametrize(("name", "is_said"), [("dense", True), (DEFAULT, False)])
def test_an_answer_says_when_workloads_were_pointed_at_the_profile(ask, name, is_said):
    report = plan(*ask([], [aks(packing(name))]), seeds=1)
    assert any(f"given schedulerName: {name}" in premise for premise in report.premises) == is_said


def test_a_file_without_a_setting_is_refused(ask):
    with pytest.raises(InputError, match=r"config\.json: must hold one .* holds 0"):
        sides(ask([], [eks()], config=scheduler_profile()))


def test_the_label_routes_the_pods_that_the_policy_routes(ask):
    elsewhere = with_pods("dns")
    elsewhere["metadata"]["namespace"] = "kube-system"
    stay = [
        elsewhere,
        with_pods("agent", "DaemonSet"),
        with_pods("critical", priorityClassName="system-cluster-critical"),
        with_pods("out", labels={"stowplan.io/route": "false"}),
    ]
    _, proposed = sides(ask(stay, [scheduler_profile(), namespace("pack"), namespace("pack", "kube-system")]))
    # Attempts are not recorded while the cluster settles.
    spec = proposed.spec.model_copy(update={"settle": 0})
    run_cell(replace(proposed, simulation=proposed.simulation.model_copy(update={"spec": spec})), "run")
    rows = list(csv.DictReader(Path("run/attempts.csv").read_text().splitlines()))
    assert len({row["pod"] for row in rows}) == 5
    assert {row["pod"].partition("-")[0] for row in rows if row["profile"] == "dense"} == {"default/web"}


@pytest.mark.parametrize(
    ("label", "new", "routed"),
    [
        ("", [scheduler_profile(), namespace("pack")], [False, True]),
        ("", [scheduler_profile(), namespace("dense")], [False, False]),
        ("pack", [scheduler_profile(), namespace("")], [True, False]),
        ("pack", [scheduler_profile(rollout={"mode": "Paused"}), namespace("pack")], [True, False]),
        ("pack", [namespace("pack")], [True, False]),
    ],
)
def test_a_namespace_is_routed_while_its_label_names_an_active_profile(ask, label, new, routed):
    deployed = [scheduler_profile(), namespace(label)]
    both = sides(ask([*deployed, POLICY], new, deployed))
    assert [side.routes == {"default": "dense"} for side in both] == routed
    assert not both[1].spec.candidates[1].scheduler_name


def test_a_snapshot_keeps_the_settings_without_credentials_or_names():
    leaky = aks(packing("payroll"))
    leaky["spec"]["rawConfig"] += "extenders: [{urlPrefix: 'https://me:hunter2@example.com'}]\n"
    assert "hunter2" not in json.dumps(redact(deepcopy(leaky)))
    names = Anonymizer()
    (noted,) = with_snapshot_data([], {"kubeScheduler": configuration(packing("payroll"))})
    for shared in (names.object(redact(leaky)), {**noted, "data": names.snapshot_data(noted["data"])}):
        assert "payroll" not in json.dumps(shared)
        assert running_schedulers([shared], {}).profiles[names.name("payroll")] == packing(names.name("payroll"))
    assert names.object(redact(openshift("NoScoring"))) == openshift("NoScoring")


def test_a_recording_keeps_the_scheduler_config(tmp_path):
    example = Path(__file__).parents[3] / "examples/bookshop/generated.stowplan"
    config, recording = tmp_path / "config.json", str(tmp_path / "day.stowplan")
    config.write_text(json.dumps(DESCRIBED))
    CliRunner().invoke(cli, ["snapshot", "--snapshot", str(example), "--scheduler-config", str(config), recording])
    (current,) = sides((Inputs(snapshot=recording), str(tmp_path / "out")))
    assert (scoring(current), current.spec.controllers.hpa.sync_period) == ((MOST, 1), 10 * 10**9)
