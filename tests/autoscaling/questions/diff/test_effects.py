"""The sets of workloads that the judge reads from a change: what is cut, started, ended, or exposed to evictions."""

import pytest

from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.diff.memory_metrics import off_memory
from support.drill_clusters import ZONE, Cluster
from support.sides import edit_container, edit_pod, edit_pool, edit_spec, load_sides

WEB = "Deployment shop/web"
CPU = {"cpu": {WEB}}
MEMORY = {"memory": {WEB}}
PROXY = {"name": "proxy", "image": "proxy:1", "resources": {"limits": {"memory": "64Mi"}}}


def shop():
    """Return a cluster in which web requests 500m and 1Gi, and is limited to 500m."""
    return Cluster(2, karpenter=["on-demand"]).deployment("web", 2).deployment("idle", 0)


def resize(**resources):
    return edit_container(resources=resources)


@pytest.mark.parametrize(
    ("change", "reduced", "tightened", "capped"),
    [
        (resize(requests={"cpu": "200m"}), CPU, {}, set()),
        (resize(requests={"memory": "1000Mi"}), MEMORY, {}, set()),
        (resize(requests={"memory": "1100M"}), {}, {}, set()),
        (resize(requests={"memory": None}), MEMORY, {}, set()),
        # The API server takes the limit for a missing request.
        (resize(requests={"cpu": None}), {}, {}, set()),
        (resize(requests={"cpu": "400m"}, limits={"cpu": "400m"}), CPU, CPU, {WEB}),
        (resize(limits={"memory": "8Gi"}), {}, MEMORY, {WEB}),
        (resize(limits={"cpu": None}), {}, {}, set()),
        (edit_pod(containers=[PROXY]), {}, MEMORY, set()),
        (edit_spec("Deployment", "web", replicas=1), CPU, {}, set()),
        (edit_spec("Deployment", "web", replicas=3), {}, {}, set()),
    ],
)
def test_a_lower_request_a_lower_or_first_limit_and_fewer_replicas_are_cuts(
    tmp_path, change, reduced, tightened, capped
):
    found = changes_between(*load_sides(tmp_path, shop(), change))
    assert (found.reduced, found.tightened, found.capped) == (reduced, tightened, capped)
    assert found.workloads == [WEB]


@pytest.mark.parametrize(("running", "reduced"), [(["200m", "200m"], {}), (["200m", "300m"], CPU)])
def test_going_back_to_the_request_of_all_running_pods_is_no_cut(tmp_path, running, reduced):
    cluster = shop()
    for pod, cpu in zip(cluster.of("Pod"), running, strict=True):
        pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] = cpu
    assert changes_between(*load_sides(tmp_path, cluster, resize(requests={"cpu": "200m"}))).reduced == reduced


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (edit_container(image="web:2"), {"releases": [WEB]}),
        (edit_pod(nodeSelector={ZONE: "a"}), {"constrained": {WEB}, "exposed": {WEB}}),
        (edit_spec("Deployment", "web", replicas=0), {"stopped": [WEB], "exposed": {WEB}}),
        (
            edit_spec("Deployment", "idle", replicas=1),
            {"started": ["Deployment shop/idle"], "exposed": {"Deployment shop/idle"}},
        ),
    ],
)
def test_an_edit_has_its_own_effect_and_no_other(tmp_path, change, expected):
    found = changes_between(*load_sides(tmp_path, shop(), change))
    names = "releases", "constrained", "exposed", "stopped", "started", "is_cluster_wide"
    assert {name: getattr(found, name) for name in names if getattr(found, name)} == expected


def test_an_edit_of_a_pool_affects_the_cluster_and_no_workload(tmp_path):
    found = changes_between(*load_sides(tmp_path, shop(), edit_pool(weight=5)))
    assert (found.is_cluster_wide, found.workloads) == (True, [])


@pytest.mark.parametrize(("old", "new", "constrained"), [(1, 2, set()), (1, 0, {WEB}), ("0%", 1, {WEB})])
def test_only_a_budget_that_can_refuse_every_eviction_may_keep_nodes(tmp_path, old, new, constrained):
    change = edit_spec("PodDisruptionBudget", "web", maxUnavailable=new)
    found = changes_between(*load_sides(tmp_path, shop().budget("web", maxUnavailable=old), change))
    assert (found.exposed, found.constrained) == ({WEB}, constrained)


def metric(resource):
    target = {"type": "Utilization", "averageUtilization": 50}
    return {"type": "Resource", "resource": {"name": resource, "target": target}}


@pytest.mark.parametrize(("resources", "cleared"), [(["cpu"], [WEB]), (["cpu", "memory"], [])])
def test_unknown_memory_stops_mattering_once_no_metric_reads_it(tmp_path, resources, cleared):
    cluster = shop().hpa("web", 2, "100m", 5)
    cluster.of("HorizontalPodAutoscaler")[0]["spec"]["metrics"] = [metric("memory")]
    change = edit_spec("HorizontalPodAutoscaler", "web", metrics=list(map(metric, resources)))
    before, after = load_sides(tmp_path, cluster, change)
    gap = new_gap("memory-assumed-flat", "it is not known", workloads=[WEB, "Deployment shop/idle"])
    assert off_memory(gap, changes_between(before, after), after) == cleared
