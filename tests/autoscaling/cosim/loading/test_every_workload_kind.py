"""What reads a pod's spec finds it in every kind of workload."""

import pytest

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_autoscaling.cosim.loading.manifests import Files, Manifests
from stowplan_autoscaling.cosim.loading.owners import long_running, pod_spec_in, put
from stowplan_autoscaling.cosim.loading.validation.api_names import refused_names
from stowplan_autoscaling.cosim.loading.workloads.downward import reads_of
from stowplan_autoscaling.cosim.loading.workloads.heaps import heaps_of
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.fitting.snapshot import limit_of
from stowplan_operator.planning.proposal.mistakes import refuse_mistakes

CONTAINER = {
    "name": "app",
    "resources": {"limits": {"memory": "2Gi"}},
    "env": [
        {"name": "JAVA_TOOL_OPTIONS", "value": "-Xmx1g"},
        {"name": "WORKERS", "valueFrom": {"resourceFieldRef": {"resource": "requests.cpu"}}},
    ],
}
TEMPLATE = {"metadata": {"labels": {"bad key": "x"}}, "spec": {"containers": [CONTAINER]}}


each_kind = pytest.mark.parametrize("kind", WORKLOAD_KINDS.values(), ids=WORKLOAD_KINDS)


@each_kind
def test_the_pod_template_of_each_kind_is_read(kind):
    workload = put({"apiVersion": kind.api_version, "kind": kind.name}, kind.template_path, TEMPLATE)
    assert [heap.size for heap in heaps_of(workload)] == [2**30]
    assert [read.variable for read in reads_of(workload)] == ["WORKERS"]
    assert limit_of(workload, "app", "memory") == 2**31
    assert len(list(refused_names(workload))) == 1


def test_a_pod_of_a_list_from_the_api_server_is_read_although_it_names_no_kind():
    manifests = Manifests(Files(""), "")
    pod = {"metadata": {"name": "web"}, "spec": {"containers": [CONTAINER]}}
    manifests.add_inline([{"apiVersion": "v1", "kind": "PodList", "items": [pod]}], "")
    assert pod_spec_in(manifests.objects[0].value) == {"containers": [CONTAINER]}


def test_sidecars_run_as_long_as_their_pod_and_other_init_containers_do_not():
    proxy = {"name": "proxy", "restartPolicy": "Always"}
    pod = {"initContainers": [{"name": "migrate"}, proxy], "containers": [CONTAINER]}
    assert long_running(pod) == [CONTAINER, proxy]


def test_a_scaled_jobs_sleep_beyond_the_grace_period_is_refused_unless_a_base_may_give_more():
    container = {"name": "app", "image": "app:1", "lifecycle": {"preStop": {"sleep": {"seconds": 60}}}}
    head = {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledJob", "metadata": {"name": "work"}}
    patch = put(head, ("spec", "jobTargetRef", "template", "spec", "containers"), [container])
    refuse_mistakes(ObjectEdit("patch.yaml", None, patch))
    whole = put(patch, ("spec", "triggers"), [{"type": "cron"}])
    with pytest.raises(InputError, match=r"spec.jobTargetRef.template.spec.containers\[0\].lifecycle.preStop"):
        refuse_mistakes(ObjectEdit("whole.yaml", None, whole))
