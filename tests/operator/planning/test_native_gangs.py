"""Kubernetes' own gangs are neither simulated nor routed. The pods of a basic group are simulated."""

import pytest

from support.drill_clusters import Cluster
from support.eks_dump import stored, workload
from support.placebo_trial import PLACEBO, manifests, write_inputs
from support.priced_clusters import plan

GATE = "--fail-on=harm,not-evaluated"
MEMBER = {"schedulingGroup": {"podGroupName": "train"}}
BASIC = {"schedulingPolicy": {"basic": {}}}
GANG = {"schedulingPolicy": {"gang": {"minCount": 2}}}


def with_group(spec, of_template=MEMBER, cpu="100m"):
    """Return a web service beside two pods of the group. Without a spec, the snapshot lacks the group."""
    cluster = Cluster(3).deployment("web", 2)
    cluster.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})
    for pod in cluster.running(workload("Deployment", "train", 2, cpu=cpu, **of_template)):
        pod["spec"] |= MEMBER
    if spec:
        metadata = stored("Pod", "train", {})["metadata"]
        cluster.add({"apiVersion": "scheduling.k8s.io/v1beta1", "kind": "PodGroup", "metadata": metadata, "spec": spec})
    return cluster


@pytest.mark.parametrize(
    ("spec", "name", "code"),
    [
        (GANG, "train", 3),
        (BASIC | {"schedulingConstraints": {"topology": [{"key": "rack"}]}}, "train", 3),
        (None, "train", 3),
        (BASIC, "train", 0),
        (GANG, "web", 0),
    ],
)
def test_more_members_of_a_gang_are_not_evaluated(tmp_path, spec, name, code):
    text = plan(tmp_path, with_group(spec), "-q", "--set", f"deploy/shop/{name}:replicas=3", GATE, code=code)
    assert text.startswith("Not evaluated" if code else "No harm found")
    assert ("PodGroup shop/train is not simulated" in text) == bool(code)


@pytest.mark.slow
@pytest.mark.parametrize(("spec", "of_template"), [(GANG, MEMBER), (BASIC, MEMBER), (BASIC, {})])
def test_a_label_routes_no_pod_with_a_scheduling_group(tmp_path, spec, of_template):
    cluster = with_group(spec, of_template)
    write_inputs(tmp_path, cluster, manifests("routed", PLACEBO))
    text = plan(tmp_path, cluster, "-q", "-f", tmp_path / "new.yaml", GATE)
    assert "Deployment shop/train have a schedulingGroup, so the label does not route them" in text


def test_the_group_is_the_cause_of_pending_members(tmp_path):
    cluster = with_group(GANG, cpu="16")
    for pod in cluster.of("Pod"):
        if "schedulingGroup" in pod["spec"]:
            del pod["spec"]["nodeName"]
            pod["status"] = {"phase": "Pending"}
    assert "places the pods of PodGroup shop/train as a group" in plan(tmp_path, cluster, "-q", "--no-replay")


@pytest.mark.parametrize("has_own_group", [False, True])
@pytest.mark.parametrize(
    ("spec", "pods", "code", "answer"), [(GANG, 4, 3, "Not evaluated"), (BASIC, 2, 0, "No harm found")]
)
def test_a_new_gang_gets_no_simulated_wait_and_a_basic_job_passes(tmp_path, has_own_group, spec, pods, code, answer):
    metadata = {"name": "train", "namespace": "shop", "annotations": {"stowplan.io/run-time": "3m"}}
    containers = [{"name": "app", "image": "app", "resources": {"requests": {"cpu": "2500m"}}}]
    template = {"spec": {"restartPolicy": "Never", "containers": containers, **(MEMBER if has_own_group else {})}}
    job = {"completions": pods, "parallelism": pods, "template": template}
    objects = [{"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": job}]
    if has_own_group:
        objects.append(
            {"apiVersion": "scheduling.k8s.io/v1beta1", "kind": "PodGroup", "metadata": metadata, "spec": spec}
        )
    else:
        job["scheduling"] = spec
    cluster = Cluster(3).deployment("web", 2)
    write_inputs(tmp_path, cluster, objects)
    text = plan(tmp_path, cluster, "-q", "-f", tmp_path / "new.yaml", GATE, code=code)
    assert text.startswith(answer)
    assert "would wait" not in text
    assert ("cannot place all pods of Job shop/train" in text) == bool(code)
