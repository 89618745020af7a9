"""Workloads and a pool, without a cluster: their price, and a load that is assumed but proves nothing."""

import json
import re
import shutil
from pathlib import Path

import pytest
import yaml

from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.fitting import Settings, fit, read_objects
from stowplan_autoscaling.questions.judge.confidence.manifests import manifest_notes
from stowplan_operator.planning import Inputs, prepared
from support.commands import invoke

pytestmark = pytest.mark.shares_runs

EXAMPLE = Path(__file__).parents[3] / "examples/manifests"
NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}, "status": {"allocatable": {"cpu": "8"}}}


def target(resource, **amount):
    kind = "Utilization" if "averageUtilization" in amount else "AverageValue"
    return {"metrics": [{"type": "Resource", "resource": {"name": resource, "target": {"type": kind, **amount}}}]}


@pytest.mark.parametrize(
    ("hpa", "others", "microcores"),
    [
        ({}, [], ["4200000u"]),
        ({"minReplicas": 8}, [], ["5600000u"]),
        ({"metrics": []}, [], ["4800000u"]),
        (target("cpu", averageValue="250m"), [], ["1500000u"]),
        (target("memory", averageUtilization=70), [], []),
        ({}, [NODE], []),
    ],
)
def test_a_load_is_assumed_only_for_a_cpu_target_and_without_nodes(hpa, others, microcores):
    objects = read_objects(str(EXAMPLE))
    next(value for value in objects if value["kind"] == "HorizontalPodAutoscaler")["spec"].update(hpa)
    spec = yaml.safe_load(fit([*objects, *others], None, None, Settings())["simulation.yaml"])["spec"]
    assert [entry["series"]["constant"]["value"] for entry in spec.get("demand", ())] == microcores


def plan(results, *options, code=0):
    common = ("--snapshot", EXAMPLE, "--seeds=1", "-j1", "--no-report", "--results", results)
    return invoke("plan", *common, *options, code=code)


@pytest.mark.slow
def test_the_example_goes_from_its_price_to_its_first_limit(tmp_path):
    price = plan(tmp_path, "--no-replay").stdout
    assert re.match(
        r"These manifests would cost an estimated \d+ USD a month as a new installation,\son 2 nodes", price
    )
    assert "--set load=3x" in price
    grown = plan(tmp_path, "--set", "load=3x").stdout
    assert "maxReplicas (10)" in grown
    assert "shop/web is assumed" in grown
    cut = "--set", "hpa/web:target=90", "--fail-on=harm,not-evaluated"
    assert plan(tmp_path, *cut, code=3).stdout.startswith("Not evaluated: the change lowers capacity")
    fewer = " ".join(plan(tmp_path, *cut, "--no-peak").stdout.split())
    assert fewer.startswith("Caution: Deployment shop/web would have fewer replicas, and the real load is unknown.")
    assert "Next: plan it on the cluster that runs these manifests" in fewer
    refused = invoke("tune", "-f", tmp_path / "simulation.yaml", "--results", tmp_path / "tuned", code=2)
    assert "no evidence" in refused.output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("edit", "gaps", "is_too_costly"),
    [
        ("hpa/web:min=6", [], True),
        ("load=1.05x", ["usage-unknown"], False),
        ("hpa/web:max=12", [], False),
    ],
)
def test_the_assumed_load_clears_no_gap_and_lowers_no_gated_cost(tmp_path, edit, gaps, is_too_costly):
    result = plan(tmp_path, "--set", edit, "--max-cost-increase=10%", "-o", "json", code=3 if is_too_costly else 0)
    assert [gap["code"] for gap in json.loads(result.stdout)["coverage"]["gaps"] if gap["candidates"]] == gaps


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "rise"), [("40", r"\d\d USD a month"), ("30%", "33%")])
def test_a_gate_reads_the_price_of_one_more_idle_replica(tmp_path, limit, rise):
    """Six replicas are written, and the minimum is three."""
    result = plan(tmp_path, "--set", "hpa/web:min=4", "--max-cost-increase", limit, code=3)
    assert re.search(f"costs {rise} more by its requests at minReplicas", result.stderr)


@pytest.mark.slow
def test_a_scoring_that_gains_nothing_is_not_to_be_applied(tmp_path):
    answer = " ".join(plan(tmp_path, "--set", "scheduler/default:scoring=MostAllocated").stdout.split())
    assert "so replicas still spread" in answer
    assert "Next: keep the cluster as it is, unless" in answer


@pytest.mark.parametrize(
    ("fields", "is_assumed"),
    [
        ({}, True),
        ({"status": {"replicas": 0}}, True),
        ({"status": {"replicas": 6}}, False),
        ({"metadata": {"name": "web", "uid": "1"}}, False),
    ],
)
def test_a_pool_is_assumed_for_written_workloads_and_not_for_a_dump(tmp_path, fields, is_assumed):
    file = tmp_path / "web.json"
    file.write_text(json.dumps(read_objects(str(EXAMPLE / "workloads.yaml"))[0] | fields))
    objects = Inputs(snapshot=str(file)).connect().read_cluster().objects
    assert any(value["kind"] == "NodePool" for value in objects) == is_assumed


def test_the_first_start_of_manifests_is_before_the_run():
    files = fit(read_objects(str(EXAMPLE)), None, None, Settings())
    assert yaml.safe_load(files["simulation.yaml"])["spec"]["settle"] == "5m"


@pytest.mark.slow
def test_a_copy_of_the_assumed_pool_gives_the_same_price_as_the_users_own(tmp_path):
    app = shutil.copytree(EXAMPLE, tmp_path / "app", ignore=shutil.ignore_patterns("pool.yaml"))
    command = "plan", "--snapshot", app, "--seeds=1", "-j1", "--results", tmp_path / "out"
    assumed = invoke(*command).stdout
    header = re.search(r"<header>.*?</header>", (tmp_path / "out/report.html").read_text(encoding="utf-8"))[0]
    assert re.search(r"seed, [\w ]+\. Made on \d{4}-\d\d-\d\d by Stowplan \d", header)
    cheaper = invoke(*command, "--no-report", "--set=nodepool/assumed:instanceTypes=c5.xlarge").stdout
    assert "Next: add a NodePool with these settings" in cheaper
    shutil.copy(tmp_path / "out/data/assumed-pool.yaml", app)
    own = invoke(*command, "--no-report").stdout
    assert all(text.startswith("These manifests would cost an estimated 280 USD") for text in (assumed, own))
    assert ["have no node pool" in text for text in (assumed, own)] == [True, False]


@pytest.mark.slow
def test_a_lost_zone_gets_a_soft_spread_where_karpenter_cannot_keep_a_hard_one(tmp_path):
    result = invoke("drill", "zone", "--snapshot", EXAMPLE, "-j1", "--no-report", "--results", tmp_path, "-o", "json")
    (fix,) = json.loads(result.stdout)["drills"][0]["fixes"]
    assert fix["confirmed"]
    assert "ScheduleAnyway" in fix["edits"][0]["value"]


def test_missing_requests_and_an_unrendered_kustomization_are_named(tmp_path):
    def codes():
        with prepared(Inputs(snapshot=str(app)), str(tmp_path / "out")) as written:
            return [note.code for note in manifest_notes(plan_of(written.source).first)]

    app = shutil.copytree(EXAMPLE, tmp_path / "app")
    assert codes() == []
    (app / "kustomization.yaml").write_text("kind: Kustomization\nresources: [workloads.yaml]")
    (app / "workloads.yaml").write_text((EXAMPLE / "workloads.yaml").read_text().replace("requests:", "#"))
    assert codes() == ["not-rendered", "no-requests"]


@pytest.mark.slow
def test_a_report_that_cannot_be_written_leaves_the_exit_code_of_the_gate(tmp_path, monkeypatch):
    def disk_full(*_, **__):
        raise OSError("No space left on device")

    monkeypatch.setattr("stowplan_autoscaling.questions.report.write.render", disk_full)
    change = "--set=hpa/web:min=6", "--max-cost-increase=10%"
    result = invoke("plan", "--snapshot", EXAMPLE, *change, "--seeds=1", "-j1", "--results", tmp_path, code=3)
    assert "the report could not be written: No space left" in result.stderr


def write_manifests(path, limit="1Gi", sidecars=(), *, has_cron_job=True, **cron_job):
    main = {"name": "app", "image": "app:1", "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}}}
    job = {"template": {"spec": {"restartPolicy": "Never", "containers": [main]}}}
    limited = main | {"resources": main["resources"] | {"limits": {"memory": limit}}}
    template = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [limited, *sidecars]}}
    web = {"selector": {"matchLabels": {"app": "web"}}, "template": template}
    ping = {"schedule": "* * * * *", "concurrencyPolicy": "Replace", "jobTemplate": {"spec": job}}
    objects = [
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop"}, "spec": web},
        {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "ping", **cron_job}, "spec": ping},
    ]
    path.write_text(yaml.safe_dump_all(objects if has_cron_job else objects[:1]))
    return path


def answer_for(tmp_path, snapshot, *options):
    common = "--seeds=1", "-j1", "--no-report", "--results", tmp_path / "out"
    return " ".join(invoke("plan", "--snapshot", snapshot, *common, *options).stdout.split())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("edit", "start"),
    [
        ({"limit": "256Mi"}, "Caution: Deployment shop/web would get a lower limit, and the real usage is unknown."),
        ({"limit": "2Gi"}, "No harm found"),
        ({"sidecars": [{"name": "log", "image": "log:1", "resources": {"limits": {"cpu": "10m"}}}]}, "No harm found"),
    ],
)
def test_manifests_clear_no_lower_limit(tmp_path, edit, start):
    old = write_manifests(tmp_path / "old.yaml")
    # A CronJob in the change would make each run last a day.
    new = write_manifests(tmp_path / "new.yaml", has_cron_job=False, **edit)
    assert answer_for(tmp_path, old, "-f", new).startswith(start)


@pytest.mark.slow
@pytest.mark.parametrize(("annotations", "is_named"), [({}, False), ({"stowplan.io/run-time": "90s"}, True)])
def test_only_a_stated_run_time_starts_a_finding(tmp_path, annotations, is_named):
    manifests = write_manifests(tmp_path / "app.yaml", annotations=annotations)
    assert ("got replaced" in answer_for(tmp_path, manifests)) == is_named
