"""Each excuse of the gates has a harmful input that it must not cover, beside a harmless one that it is for."""

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.owners import template_in
from stowplan_autoscaling.cosim.loading.queries.placeholders import PLACEHOLDER, placeholders_of
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.questions.judge.checks.static import static_findings
from support.drill_clusters import Cluster
from support.eks_dump import workload
from support.priced_clusters import grouped, plan


def sides(folder, cluster, **change):
    candidates = [{"name": "current"}, {"name": "proposed", **change}]
    return plan_of(cluster.write(folder, recording={}, candidates=candidates)).loaded.values()


@pytest.mark.parametrize(
    ("image", "annotations", "is_placeholder"),
    [
        ("indexer:4", {}, False),
        ("pause-billing:3", {}, False),
        ("registry.k8s.io/pause:3.10", {}, True),
        ("rancher/mirrored-pause:3.6", {}, True),
        ("busybox", {PLACEHOLDER: "true"}, True),
    ],
)
def test_a_missing_history_marks_no_placeholder(tmp_path, image, annotations, is_placeholder):
    cluster, low = Cluster(), workload("Deployment", "low", 1)
    metadata = {"name": "low", "uid": "low"}
    cluster.add({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": metadata, "value": -1})
    low["metadata"]["annotations"] = annotations
    template_in(low)["spec"]["priorityClassName"] = "low"
    template_in(low)["spec"]["containers"][0]["image"] = image
    cluster.running(low)
    assert bool(placeholders_of(load_simulation(cluster.write(tmp_path, recording={})))) == is_placeholder


def autoscaled(version, flags=()):
    cluster = grouped([("main", 2, 1, 5)], flags=flags)
    template_in(cluster.of("Deployment")[0])["spec"]["containers"][0]["image"] = f"cluster-autoscaler:{version}"
    return cluster


@pytest.mark.parametrize(
    ("flag", "lacking", "first"),
    [("salvo-scale-up", "v1.35.2", "v1.36.0"), ("scale-down-delay-type-local", "v1.29.1", "v1.29.2")],
)
def test_a_flag_is_refused_before_its_first_release(tmp_path, flag, lacking, first):
    spec = {"groupEdits": {"flags": {flag: "true"}}}
    before, after = sides(tmp_path, autoscaled(first), spec=spec)
    assert before.spec.supply != after.spec.supply
    with pytest.raises(InputError, match=f"needs Cluster Autoscaler {first[1:].removesuffix('.0')} or newer"):
        sides(tmp_path, autoscaled(lacking), spec=spec)


@pytest.mark.parametrize(
    ("version", "flags", "edit", "is_harm"),
    [
        ("v1.33.6", [], {"args": ["--max-node-startup-time=30m"]}, True),
        ("v1.35.0", [], {"args": ["--max-node-startup-time=30m"]}, False),
        ("v1.35.0", ["--max-node-startup-time=30m"], {"image": "cluster-autoscaler:v1.34.5"}, True),
        ("v1.33.6-backports", ["--max-node-startup-time=30m"], {"args": ["--expander=random"]}, False),
    ],
)
def test_a_manifest_may_not_give_the_autoscaler_a_flag_that_its_image_lacks(tmp_path, version, flags, edit, is_harm):
    target = {"kind": "Deployment", "namespace": "shop", "name": "cluster-autoscaler"}
    patch = {"spec": {"template": {"spec": {"containers": [{"name": "app", **edit}]}}}}
    findings = static_findings(
        *sides(tmp_path, autoscaled(version, flags), patches=[{"target": target, "patch": patch}])
    )
    harm = "Deployment shop/cluster-autoscaler cannot start: its image lacks the flag --max-node-startup-time"
    assert [finding.message for finding in findings] == [harm] * is_harm


@pytest.mark.slow
@pytest.mark.parametrize(("version", "code"), [("v1.34.5", 3), ("v1.35.0", 0)])
def test_each_scale_up_waits_for_the_scan_interval_before_loops_were_frequent(tmp_path, version, code):
    cluster = autoscaled(version, ["--scan-interval=4m", "--max-nodes-per-scaleup=1"]).deployment("web", 6, cpu="1200m")
    plan(tmp_path, cluster, "--set=deploy/web:replicas=15", "--fail-on=harm", code=code)


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "code"), [(5, 3), (3, 0)])
def test_many_pending_pods_excuse_no_loss_of_a_running_one(tmp_path, replicas, code):
    cluster, api = Cluster().deployment("web", 9, cpu="1200m"), workload("Deployment", "api", 1, cpu="300m")
    cluster.of("Deployment")[0]["spec"]["replicas"] = 39
    metadata = {"name": "high", "uid": "high"}
    cluster.add({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": metadata, "value": 10})
    template_in(api)["spec"] |= {"priorityClassName": "high", "priority": 10}
    cluster.running(api)
    text = plan(tmp_path, cluster, f"--set=deploy/api:replicas={replicas}", "--fail-on=harm", code=code)
    assert ("Harm: Deployment shop/web would" in text) == bool(code)
