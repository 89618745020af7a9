"""An edit gets one verdict and one exit code, whether it is given with --set, --patch, -f or --base."""

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from live.applies.edits import EDITS, draw
from live.applies.objects import autoscaler, key, template, workload
from stowplan_autoscaling.experiment import plan_of, read_comparison
from stowplan_autoscaling.questions.diff.loaded import records_between
from stowplan_autoscaling.questions.diff.view import diff_of
from stowplan_operator.planning import Inputs, Proposal, plan, prepared
from stowplan_operator.planning.proposal.change import ProposedChange
from support.edits import proposed, snapshot_of
from support.four_ways import manifests, options_by_way, outcomes, write_cluster
from support.pull_requests import NODE
from support.sweeps import sampled

pytestmark = pytest.mark.slow

PASSES, HARMS, UNKNOWN = (0, "no difference"), (3, "worse"), (3, "not evaluated")


def judged(old, new, folder):
    write_cluster(old, folder)
    return outcomes(options_by_way(old, new, folder), [f"--snapshot={folder}/cluster.json", "--no-prometheus"], folder)


@pytest.mark.parametrize("number", range(sampled(2 * len(EDITS))))
def test_a_random_edit_gets_one_verdict(tmp_path, number):
    old = {key(value): value for value in manifests()}
    names, new = draw(old, 1, number)
    assert new != old
    found = judged(old, new, tmp_path)
    assert len(set(found.values())) == 1, (names, found)


def web(annotations=None, cpu=400, **container):
    value = workload("Deployment", "shop", "web", cpu, 512, {}, replicas=3)
    template(value)["spec"]["containers"][0] |= container
    if annotations is not None:
        template(value)["metadata"]["annotations"] = annotations
    return value


def java(heap, **others):
    return web(env=[{"name": "A", "value": "hunter2"}, {"name": "JAVA_OPTS", "value": f"-Xmx{heap}"}], **others)


def job(image, annotations=None, **spec):
    pod = {"restartPolicy": "Never", "containers": [{"name": "job", "image": image, "args": ["hunter2"]}]}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "migrate", "namespace": "shop", "annotations": annotations or {}},
        "spec": {"template": {"spec": pod}, **spec},
        "status": {"conditions": [{"type": "Complete", "status": "True"}]},
    }


def storage_class(disk_type, **fields):
    head = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "fast"}}
    return {**head, "provisioner": "ebs.csi.aws.com", "parameters": {"type": disk_type, "a": "hunter2"}, **fields}


HOOK = {"argocd.argoproj.io/hook": "PreSync"}
INJECTED = {"sidecar.istio.io/inject": "true"}


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (java("256m"), java("4g"), UNKNOWN),
        (java("256m"), java("4g", cpu=500), UNKNOWN),
        (java("256m"), java("300m"), PASSES),
        (web(args=["hunter2", "-Xmx256m"]), web(args=["hunter2", "-Xmx4g"]), UNKNOWN),
        (web(args=["hunter2"]), web(args=["hunter2", "--verbose"]), PASSES),
        (web({"a": "hunter2"}), web({"a": "hunter2", "karpenter.sh/do-not-disrupt": "true"}), PASSES),
        (web(INJECTED), web({}), UNKNOWN),
        (web(INJECTED), web(), UNKNOWN),
        (web(INJECTED), web(INJECTED, image="web:2"), PASSES),
        (job("a:1"), job("a:2"), HARMS),
        (job("a:1", HOOK), job("a:2", HOOK), PASSES),
        (job("a:1", ttlSecondsAfterFinished=60), job("a:2", ttlSecondsAfterFinished=60), PASSES),
        (job("a:1"), job("a:1", ttlSecondsAfterFinished=60), PASSES),
        (storage_class("gp2"), storage_class("gp3"), HARMS),
        (storage_class("gp2"), storage_class("gp2", allowVolumeExpansion=True), PASSES),
    ],
)
def test_withheld_and_immutable_fields_are_judged_alike_and_not_stored(tmp_path, old, new, expected):
    found = judged({"one": old}, {"one": new}, tmp_path)
    assert found == dict.fromkeys({"--base", "-f", "--patch", *found}, expected)
    assert not [path for path in (tmp_path / "results").rglob("*.*") if b"hunter2" in path.read_bytes()]


@pytest.mark.parametrize("new", [java("256m"), java("256m", image="web:2"), java("4g")])
def test_without_a_base_the_same_verdict_comes_with_figures(write, new):
    inputs, results, with_base = write([java("256m")], [java("256m")], [new])
    expected = plan(inputs, results, with_base).verdict.ranking
    report = plan(inputs, results, Proposal(files=with_base.files), seeds=1)
    assert report.verdict.ranking == expected
    assert [candidate.metrics["nodes.mean"].median for candidate in report.candidates] == [1, 1]
    assert read_comparison(Path(results, "comparison.json").read_bytes()).verdict == report.verdict
    assert Path(results, "simulation.yaml").is_file()


def patched(value, body, folder):
    component = {"patches": [{"target": {"kind": value["kind"]}, "patch": json.dumps(body)}]}
    (folder / "kustomization.yaml").write_text(json.dumps(component))
    # A snapshot is redacted once more when it is read.
    return proposed(snapshot_of([value]), patches=[str(folder)])[1].objects[0]


@pytest.mark.parametrize(
    "body",
    [
        {"apiVersion": "autoscaling/v1", "spec": {"targetCPUUtilizationPercentage": 45}},
        [{"op": "replace", "path": "/spec/targetCPUUtilizationPercentage", "value": 45}],
    ],
)
def test_a_patch_for_the_first_version_of_the_hpa_sets_its_cpu_metric(tmp_path, body):
    (metric,) = patched(autoscaler("shop", "web", 1, 4), body, tmp_path)["spec"]["metrics"]
    assert metric["resource"] == {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 45}}


@pytest.mark.parametrize(
    ("image", "old", "new", "flags"),
    [
        (
            "cluster-autoscaler",
            {"command": ["./ca", "--nodes=2:4:a"]},
            {"command": ["./ca", "--nodes=0:4:a"]},
            ["--nodes=0:4:a"],
        ),
        (
            "cluster-autoscaler",
            {"command": ["./ca", "--nodes=2:4:a"]},
            {"args": ["--nodes=0:4:b"]},
            ["--nodes=2:4:a", "--nodes=0:4:b"],
        ),
        (
            "cluster-autoscaler",
            {"command": ["./ca"], "args": ["--nodes=2:4:a"]},
            {"args": ["--nodes=0:4:a"]},
            ["--nodes=0:4:a"],
        ),
        (
            "karpenter/controller",
            {"env": [{"name": "BATCH_MAX_DURATION", "value": "10s"}]},
            {"env": [{"name": "BATCH_MAX_DURATION", "value": "1m"}]},
            ["--batch-max-duration=1m"],
        ),
    ],
)
def test_the_stored_flags_of_a_node_autoscaler_do_not_override_a_patch(tmp_path, image, old, new, flags):
    body = {"spec": {"template": {"spec": {"containers": [{"name": "main", **new}]}}}}
    result = patched(web(name="main", image=image, **old), body, tmp_path)
    assert template(result)["spec"]["containers"][0]["args"] == flags


@pytest.mark.parametrize(
    ("replicas", "strategy", "is_down"),
    [
        (3, "{type: Recreate}", True),
        (3, "{rollingUpdate: {maxUnavailable: 100%}}", True),
        (1, "{rollingUpdate: {maxSurge: 0, maxUnavailable: 10%}}", True),
        (3, "{rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}", False),
        (1, "{rollingUpdate: {maxUnavailable: 50%}}", False),
    ],
)
def test_a_rollout_that_newly_stops_every_pod_is_a_side_effect(write, replicas, strategy, is_down):
    inputs, results, _ = write([workload("Deployment", "shop", "web", 400, 512, {}, replicas=replicas)], [], [])
    report = plan(inputs, results, Proposal(sets=[f"deploy/web:spec.strategy={strategy}"]), seeds=1)
    kinds = [ruling.kind for ruling in report.rulings if "without a ready pod during each rollout" in ruling.text]
    assert kinds == (["price"] if is_down else [])


def described_twice(old, new, folder):
    """Return what the review of an edit says before and after loading, or None if -f cannot express it."""
    ways = options_by_way(old, new, folder)
    cluster = {"apiVersion": "v1", "kind": "List", "items": snapshot_of([NODE, *old.values()])}
    (folder / "cluster.json").write_text(json.dumps(cluster))
    proposal = Proposal(patches=ways["--patch"][1:]) if "--patch" in ways else Proposal(files=ways["-f"][1:])
    with prepared(Inputs(snapshot=str(folder / "cluster.json")), str(folder / "out"), proposal) as written:
        change = ProposedChange(proposal, {})
        change.against(written.cluster.objects)
        after = diff_of(records_between(*plan_of(written.source).loaded.values()))
    before = change.review("diff").diff_of("proposed")
    return [sorted((replace(entry, workloads=()) for entry in side), key=str) for side in (before, after)]


def labelled(**labels):
    value = web()
    template(value)["metadata"]["labels"] = template(value)["metadata"]["labels"] | labels
    return value


@pytest.mark.parametrize(
    ("old", "new", "bearing", "shown"),
    [
        (web(), labelled(tier="web"), "capacity", "web"),
        (web(), labelled(version="1.2"), "release", "1.2"),
        (web(), web(image="web:2"), "release", "web:2"),
        (web(), web(cpu=500), "capacity", "500m"),
        (java("256m"), java("4g"), "unknown", "(hidden)"),
        (web(), web(args=["--fast"]), "release", "(hidden)"),
    ],
)
def test_an_edit_is_described_alike_before_and_after_loading(tmp_path, old, new, bearing, shown):
    before, after = described_twice({"one": old}, {"one": new}, tmp_path)
    assert before == after
    assert [(change.bearing, change.fields[0].new) for change in after] == [(bearing, shown)]
