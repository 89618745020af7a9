"""A pass has evidence, and each block has a step that leads past it."""

import json
import random
import re
from copy import deepcopy

import pytest
from click.testing import CliRunner

from stowplan_operator.cli import cli
from support.commands import invoke
from support.drill_clusters import Cluster
from support.eks_dump import autoscaler, stored, template
from support.priced_clusters import plan
from support.short_plans import coarsen_runs
from support.sweeps import sampled
from support.syncs import bound_claim, commit, in_git, manifest, reading, webhooks
from support.weeks import DAY, HOUR, MIB, TwoWeeks, on_days, on_weekdays

GATE = "--fail-on=harm,not-evaluated"
SETTINGS = manifest("ConfigMap", "settings", data={"mode": "fast"})
MOUNTS_SETTINGS = reading(volume={"configMap": {"name": "settings"}})
MUTATING = {"kind": "MutatingWebhookConfiguration"}
ACCOUNT = manifest("ServiceAccount", "web")


@pytest.fixture(autouse=True)
def no_cluster(tmp_path, monkeypatch):
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))


@pytest.fixture
def coarse_runs(monkeypatch):
    coarsen_runs(monkeypatch)


def autoscaled():
    return Cluster(3, ["on-demand"]).deployment("web", 3).hpa("web", 3, "100m", 40)


def of_recording(folder, weeks, *options, code=0, **recording):
    inputs = "--snapshot", weeks.write(folder / "day.stowplan", **recording), "--results", folder / "out"
    return " ".join(
        invoke("plan", "--quick", *inputs, "--seeds=1", "-j1", "--no-report", *options, code=code).stdout.split()
    )


@pytest.mark.slow
def test_a_cut_without_a_history_passes_a_gate_only_if_the_window_is_accepted(tmp_path):
    cut = "--set=hpa/web:max=5"
    blocked = plan(tmp_path, autoscaled(), cut, GATE, code=3)
    assert "Not evaluated: the change lowers capacity, and no history was read." in blocked
    assert "with --no-peak." in blocked
    plan(tmp_path, autoscaled(), cut, GATE, "--no-peak")
    assert "Caution: busier days were not checked" in plan(tmp_path, autoscaled(), cut)


@pytest.mark.slow
@pytest.mark.parametrize(("cores", "code"), [(25, 0), (24, 3)])
def test_a_quota_is_no_cut_if_it_holds_each_maximum_with_its_surge(tmp_path, cores, code):
    cluster = autoscaled()
    cluster.add(stored("ResourceQuota", "shop", {"hard": {"requests.cpu": "99"}}))
    old = in_git(cluster.of("ResourceQuota")[0])
    new = old | {"spec": {"hard": {"requests.cpu": str(cores)}}}
    plan(tmp_path, cluster, *commit(tmp_path, [old], [new]), GATE, code=code)


@pytest.mark.slow
@pytest.mark.shares_runs
@pytest.mark.usefixtures("coarse_runs")
def test_a_blocked_cut_keeps_its_side_effects_and_its_step_accepts_the_days_that_were_read(tmp_path):
    weeks, cut = TwoWeeks(days=3).app("web", 0.2, pods=3), "--set=deploy/web:replicas=1"
    blocked = of_recording(tmp_path, weeks, cut, GATE, code=3)
    assert "All pods of Deployment shop/web would be on one node." in blocked
    assert "accept less with --min-history 72h." in blocked
    assert of_recording(tmp_path, weeks, cut, GATE, "--min-history=72h").startswith("Caution")


@pytest.mark.slow
@pytest.mark.usefixtures("coarse_runs")
def test_fewer_accepted_days_still_replay_their_single_peak(tmp_path):
    weeks = TwoWeeks(days=3).app("web", 0.2, memory=on_days([11], 900 * MIB, 100 * MIB), limits={"memory": "2Gi"})
    answer = of_recording(tmp_path, weeks, "--set=deploy/web:memoryLimit=512Mi", GATE, "--min-history=72h", code=3)
    assert "may be weekly" in answer


@pytest.mark.slow
@pytest.mark.shares_runs
def test_a_short_recording_passes_a_cut_only_if_its_window_is_accepted(tmp_path):
    weeks, cut = TwoWeeks().app("web", 0.2, pods=4), "--set=deploy/web:replicas=3"
    short = {"window": HOUR, "with_levels": False}
    assert "with --no-peak." in of_recording(tmp_path, weeks, cut, GATE, code=3, **short)
    of_recording(tmp_path, weeks, cut, GATE, "--no-peak", **short)
    of_recording(tmp_path, weeks, cut, GATE, window=HOUR)
    assert of_recording(tmp_path, weeks, cut, **short).startswith("No harm found")


@pytest.mark.slow
@pytest.mark.usefixtures("coarse_runs")
def test_a_gate_finds_the_usual_peak_beside_a_short_window(tmp_path):
    weeks = TwoWeeks().app("web", on_weekdays(3.0, 0.2), scaler={"maxReplicas": 20}, limits={"cpu": "500m"})
    answer = of_recording(tmp_path, weeks, "--set=hpa/web:max=2", "--history=1h", GATE, code=3)
    assert answer.startswith("Harm")
    assert "peak" in answer


@pytest.mark.slow
@pytest.mark.shares_runs
def test_an_old_recording_passes_only_if_its_window_is_named(tmp_path):
    weeks, growth = TwoWeeks().app("web", 0.2), "--set=deploy/web:replicas=3"
    old = {"window": HOUR, "age": 8 * DAY}
    blocked = of_recording(tmp_path, weeks, growth, GATE, code=3, **old)
    assert blocked.startswith("Not evaluated: the recording is 8 days old")
    end = re.search(r"--end (\S+Z)", blocked)[1]
    of_recording(tmp_path, weeks, growth, GATE, "--end", end, **old)
    of_recording(tmp_path, weeks, growth, "--fail-on=harm", **old)
    of_recording(tmp_path, weeks, growth, GATE, window=HOUR, age=6 * DAY)
    assert of_recording(tmp_path, weeks, "--set=deploy/web:cpu=99", GATE, code=3, **old).startswith("Harm")


@pytest.mark.parametrize(("old", "new", "code"), [([reading(), ACCOUNT], [reading()], 3), ([SETTINGS], [SETTINGS], 0)])
def test_an_old_recording_blocks_a_review_only_if_it_is_read(tmp_path, old, new, code):
    weeks = TwoWeeks().app("api", 0.2)
    answer = of_recording(tmp_path, weeks, *commit(tmp_path, old, new), GATE, code=code, window=HOUR, age=30 * DAY)
    assert ("30 days old" in answer) == bool(code)


@pytest.mark.slow
@pytest.mark.shares_runs
@pytest.mark.parametrize(
    ("edit", "options", "met"),
    [
        ("replicas=3", [], None),
        ("replicas=1", ["--no-peak"], ["caution"]),
        ("replicas=1", [], ["not-evaluated"]),
        ("cpu=99", [], ["harm", "caution"]),
    ],
)
def test_failing_on_caution_fails_on_the_graver_verdicts_too(tmp_path, edit, options, met):
    weeks = TwoWeeks().app("web", 0.2)
    options = [f"--set=deploy/web:{edit}", "--fail-on=caution", "-ojson", *options]
    answer = of_recording(tmp_path, weeks, *options, code=3 if met else 0, window=HOUR, with_levels=False)
    assert (json.loads(answer).get("failedGate") or {}).get("conditions") == met


@pytest.mark.slow
def test_deleted_data_passes_once_its_volume_is_retained(tmp_path):
    for policy, code in (("Delete", 3), ("Retain", 0)):
        cluster, claim = Cluster(1).deployment("web", 1), bound_claim("orders", policy)
        cluster.items += claim
        answer = plan(tmp_path, cluster, *commit(tmp_path, [SETTINGS, in_git(claim[0])], [SETTINGS]), GATE, code=code)
        assert ("the data of the volume claim shop/orders would be deleted" in answer) == bool(code)


@pytest.mark.slow
def test_a_deleted_daemon_set_needs_no_service_account(tmp_path):
    cluster = Cluster(2).deployment("web", 1)
    cluster.daemons("agent")
    cluster.of("DaemonSet")[0]["spec"]["template"]["spec"]["serviceAccountName"] = "web"
    for name in ("web", "default"):
        cluster.add(stored("ServiceAccount", name, {}) | {"apiVersion": "v1"}).pop("spec")
    old = [SETTINGS, ACCOUNT, in_git(cluster.of("DaemonSet")[0])]
    assert "No harm found" in plan(tmp_path, cluster, *commit(tmp_path, old, [SETTINGS]), GATE)


@pytest.mark.slow
def test_a_deleted_workload_needs_no_history_of_its_autoscaler(tmp_path):
    cluster = Cluster(2).deployment("web", 1).deployment("api", 1)
    target = {"type": "Value", "value": "1"}
    hpa = cluster.add(
        autoscaler("web", 1, metric={"type": "External", "external": {"metric": {"name": "up"}, "target": target}})
    )
    old = [SETTINGS, in_git(cluster.of("Deployment")[0]), in_git(hpa)]
    assert "No harm found" in plan(tmp_path, cluster, *commit(tmp_path, old, [SETTINGS]), GATE)


@pytest.mark.parametrize(("strategy", "word"), [(None, "Harm"), ("default", "Caution"), ("gradual", "No harm found")])
def test_the_jobs_that_keda_deletes_are_harm_unless_a_strategy_is_named(tmp_path, strategy, word):
    cluster, pod = Cluster(1), template("render", restartPolicy="Never")
    trigger = {"type": "rabbitmq", "metadata": {"queueName": "q", "mode": "QueueLength", "value": "1", "host": "h"}}
    scaled_job = cluster.add(stored("ScaledJob", "render", {"jobTargetRef": {"template": pod}, "triggers": [trigger]}))
    job = cluster.add(stored("Job", "render-a", {"template": pod}, scaled_job, status={"active": 1}))
    cluster.pod("render-a-1", pod, job)
    old, new = in_git(scaled_job), in_git(scaled_job)
    new["spec"]["jobTargetRef"]["template"]["spec"]["containers"][0]["image"] = "render:2"
    if strategy:
        new["spec"]["rollout"] = {"strategy": strategy}
    answer = plan(tmp_path, cluster, *commit(tmp_path, [old], [new]), GATE, "-q", code=3 if word == "Harm" else 0)
    assert answer.startswith(word)


def with_account(name):
    web = reading()
    web["spec"]["template"]["spec"]["serviceAccountName"] = name
    return web


def with_annotation(key, value):
    web = reading()
    web["spec"]["template"]["metadata"]["annotations"] = {key: value} if value else {}
    return web


def service(port, target="http"):
    return manifest(
        "Service", "web", spec={"selector": {"app": "web"}, "ports": [{"port": port, "targetPort": target}]}
    )


def migration(image, hook="acme.com/kind"):
    pod = {"restartPolicy": "Never", "containers": [{"name": "app", "image": image}]}
    return manifest("Job", "migrate", "batch/v1", annotations={hook: "post-upgrade"}, spec={"template": {"spec": pod}})


def with_port(name):
    return reading(ports=[{"containerPort": 8080, "name": name}])


@pytest.mark.parametrize(
    ("old", "new", "code"),
    [
        ([reading()], [with_account("web")], 3),
        ([reading()], [with_account("web"), ACCOUNT], 0),
        ([reading(), ACCOUNT], [reading()], 3),
        ([with_account("web"), ACCOUNT], [with_account("default")], 0),
        ([with_account("web"), ACCOUNT], [reading()], 3),
        ([with_account("web"), ACCOUNT], [reading(), ACCOUNT], 0),
        ([migration("app:1")], [migration("app:2")], 3),
        ([migration("app:1", "argocd.argoproj.io/hook")], [migration("app:2", "argocd.argoproj.io/hook")], 0),
        ([migration("app:1", "helm.sh/hook")], [migration("app:2", "helm.sh/hook")], 0),
        ([with_annotation("acme.com/build", "1")], [with_annotation("acme.com/build", "2")], 0),
        ([with_annotation("acme.com/build", "")], [with_annotation("acme.com/build", "2")], 3),
        ([with_port("http"), service(80)], [with_port("web"), service(80, "web")], 0),
        ([with_port("http"), service(80)], [with_port("web"), service(80)], 3),
        ([service(80)], [service(80, 8080)], 0),
        ([service(80, 8080)], [service(80)], 3),
        ([reading(), service(80)], [reading()], 0),
        ([reading(), service(443)], [reading()], 3),
        ([reading(), webhooks(groups=["acme.io"], resources=["*"]) | MUTATING], [reading()], 0),
        ([reading(), webhooks() | MUTATING], [reading()], 3),
        ([reading(), webhooks(groups=[""], resources=["secrets"]) | MUTATING], [reading()], 0),
        ([reading(), webhooks(groups=[""], resources=["pods/eviction"]) | MUTATING], [reading()], 3),
        ([reading(), webhooks(groups=[""], resources=["nodes"]) | MUTATING], [reading()], 3),
        ([reading(), webhooks(groups=["argoproj.io"], resources=["rollouts"]) | MUTATING], [reading()], 3),
        ([MOUNTS_SETTINGS, SETTINGS], [MOUNTS_SETTINGS], 3),
    ],
)  # fmt: skip
def test_without_a_cluster_only_what_the_manifests_clear_passes(tmp_path, old, new, code):
    answer = invoke("plan", *commit(tmp_path, old, new), GATE, "--results", tmp_path / "out", "--no-report", code=code)
    assert answer.stdout.startswith("Not evaluated" if code else "No harm found")


def test_a_release_without_a_run_says_that_its_rollout_was_not_rehearsed(tmp_path):
    options = commit(tmp_path, [reading()], [reading(image="web:2")])
    assert (
        "Its rollout was not rehearsed."
        in invoke("plan", *options, "--results", tmp_path / "out", "--no-report").stdout
    )


def test_a_repeated_key_is_a_warning_in_a_snapshot_and_an_error_where_a_change_adds_it(tmp_path):
    twice = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: shop}\ndata:\n  a: '1'\n  a: '2'\n"
    texts = {"old": twice, "same": f"{twice}  b: '1'\n", "more": f"{twice}  b: '1'\n  b: '2'\n"}
    texts["dump"] = f"{twice}---\n{json.dumps(reading())}\n"
    for name, text in texts.items():
        (tmp_path / f"{name}.yaml").write_text(text)
    options = "--results", tmp_path / "out", "--no-report"
    assert "twice" not in invoke("plan", "--base", tmp_path / "old.yaml", "-f", tmp_path / "same.yaml", *options).output
    refused = invoke("plan", "--base", tmp_path / "old.yaml", "-f", tmp_path / "more.yaml", *options, code=2)
    assert 'the key "b" occurs twice' in refused.stderr
    read = invoke("plan", "--snapshot", tmp_path / "dump.yaml", "--quick", "--seeds=1", "-j1", *options)
    assert 'the key "a" occurs twice (line 6); the last value counts' in read.stderr


def drawn_commit(rng, objects):
    """Return both sides of an edit, which may cut `web`, grow it, or delete what it needs."""
    web, hpa = (
        in_git(next(value for value in objects if value["kind"] == kind))
        for kind in ("Deployment", "HorizontalPodAutoscaler")
    )
    old = [web, hpa, SETTINGS, service(443, 8443)]
    web, hpa, *others = deepcopy(old)
    resources = web["spec"]["template"]["spec"]["containers"][0]["resources"]
    match rng.choice(["max", "target", "memory", "cpu", "no-hpa", "account", "service"]):
        case "max":
            hpa["spec"]["maxReplicas"] = rng.choice([2, 3, 30])
        case "target":
            hpa["spec"]["metrics"][0]["resource"]["target"]["averageUtilization"] = rng.choice([40, 400])
        case "memory":
            resources["limits"]["memory"] = rng.choice(["512Mi", "1Gi", "4Gi"])
        case "cpu":
            resources["requests"]["cpu"] = resources["limits"]["cpu"] = rng.choice(["20m", "100m"])
        case "no-hpa":
            return old, [web, *others]
        case "account":
            web["spec"]["template"]["spec"]["serviceAccountName"] = "absent"
        case "service":
            others.pop()
    return old, [web, hpa, *others]


@pytest.mark.slow
@pytest.mark.every_case
@pytest.mark.shares_runs
@pytest.mark.parametrize("seed", range(sampled(12)))
@pytest.mark.usefixtures("coarse_runs")
def test_taking_evidence_away_never_turns_a_failure_into_a_pass(tmp_path, seed):
    rng = random.Random(seed)
    cpu, memory = on_weekdays(rng.choice([1.5, 3.0]), 0.2), on_weekdays(rng.choice([300, 900]) * MIB, 100 * MIB)

    def weeks(days=14, lacks=""):
        made = TwoWeeks(days=days).app(
            "web", cpu, memory=memory, scaler={"maxReplicas": 20}, limits={"cpu": "500m", "memory": "2Gi"}
        )
        made.cluster.add(webhooks("web"))
        made.cluster.add(manifest("ServiceAccount", "default"))
        return made.without(lacks) if lacks else made

    change = commit(tmp_path, *drawn_commit(rng, weeks().cluster.objects))

    def fails(name, *sources):
        options = "--quick", "--seeds=1", "-j1", "--no-report", GATE, "--results", tmp_path / name, *sources, *change
        result = CliRunner().invoke(cli, ["plan", *map(str, options)], catch_exceptions=False)
        assert result.exit_code in {0, 3} or name in {"series", "nothing"}, result.output
        return result.exit_code != 0

    whole = weeks().write(tmp_path / "whole.stowplan")
    series = rng.choice(["CPU", "MEMORY", "REPLICAS"])
    fewer = {
        "series": ["--snapshot", weeks(lacks=series).write(tmp_path / "series.stowplan")],
        "days": ["--snapshot", weeks(days=rng.choice([2, 3, 8])).write(tmp_path / "days.stowplan")],
        "window": ["--snapshot", weeks().write(tmp_path / "window.stowplan", with_levels=False)],
        "hours": ["--snapshot", whole, "--history=1h"],
        "short": ["--snapshot", weeks().write(tmp_path / "short.stowplan", with_levels=False, window=HOUR)],
        "old": ["--snapshot", weeks().write(tmp_path / "old.stowplan", age=rng.choice([8, 400]) * DAY)],
        "objects": ["--snapshot", whole, "--no-prometheus"],
        "nothing": [],
    }
    failed = {"whole": fails("whole", "--snapshot", whole)} | {name: fails(name, *own) for name, own in fewer.items()}
    for more, less in (
        ("whole", "series"),
        ("whole", "days"),
        ("whole", "hours"),
        ("whole", "old"),
        ("window", "short"),
        ("days", "window"),
        ("window", "objects"),
        ("objects", "nothing"),
    ):
        assert failed[less] or not failed[more], f"it fails with {more}, and passes with {less}"
