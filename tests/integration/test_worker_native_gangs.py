"""Kubernetes' own gangs, on an API server with the feature gate GenericWorkload."""

from __future__ import annotations

from contextlib import closing

import pytest
import yaml

from gitops.helm import REPOSITORY
from integration.control_plane import API_SERVER, ControlPlane
from integration.kube_api import sure
from integration.scheduling_load import NAMESPACE, create_all, node, pod, pods_of
from integration.test_worker_devices import ROLE
from integration.test_worker_gangs import messages, until
from integration.versions import reference_only
from integration.worker_account import worker_kubeconfig
from integration.worker_process import WorkerProcess, worker_configuration
from stowplan_scheduler.gangs import LABEL

pytestmark = [pytest.mark.rig, pytest.mark.slow, reference_only]

FLAGS = (
    *("--disable-admission-plugins", "TaintNodesByCondition"),
    *("--feature-gates", "GenericWorkload=true", "--runtime-config", "scheduling.k8s.io/v1beta1=true"),
)


@pytest.fixture(scope="module")
def plane(rig, tmp_path_factory):
    with ControlPlane(rig, tmp_path_factory.mktemp("plane"), components=(), flags={API_SERVER: FLAGS}) as plane:
        create_all(plane, [node("n0", cpu="8")])
        yield plane


def group(name, **policy):
    metadata, spec = {"name": name, "namespace": NAMESPACE}, {"schedulingPolicy": policy}
    return {"apiVersion": "scheduling.k8s.io/v1beta1", "kind": "PodGroup", "metadata": metadata, "spec": spec}


def member(name, scheduler="own", **more):
    return pod(name, scheduler, cpu="1", schedulingGroup={"podGroupName": name}, **more)


def bound(api):
    return {each["metadata"]["name"] for each in pods_of(api) if "nodeName" in each["spec"]}


def test_a_worker_binds_basic_groups_with_any_role_and_leaves_gangs_once_it_may_read_them(plane, tmp_path):
    kubeconfig = worker_kubeconfig(plane, tmp_path)
    with closing(plane.api) as api:
        rules = sure(api.read(ROLE))["rules"]
        old = [rule for rule in rules if rule["apiGroups"] != ["scheduling.k8s.io"]]
        assert old != rules
        sure(api.patch(ROLE, {"rules": old}))
        with WorkerProcess(plane, tmp_path, worker_configuration("own"), kubeconfig=kubeconfig) as worker:
            worker.wait_leading()
            create_all(plane, [member("early")])
            until(lambda: bound(api) == {"early"})
            assert worker.status()["error"] == ""
        sure(api.patch(ROLE, {"rules": rules}))
        with WorkerProcess(plane, tmp_path, worker_configuration("own"), kubeconfig=kubeconfig) as worker:
            worker.wait_leading()
            create_all(plane, [group("train", gang={"minCount": 1}), member("train"), member("batch")])
            until(lambda: "Use kube-scheduler" in messages(api) and "batch of scheduling.k8s.io" in messages(api))
            create_all(plane, [group("batch", basic={})])
            until(lambda: bound(api) == {"early", "batch"})


def test_the_routing_policy_leaves_a_member_alone_unless_it_has_a_coscheduling_group(plane):
    policy, binding = yaml.safe_load_all((REPOSITORY / "deploy/kustomize/namespace-profiles/policy.yaml").read_text())
    # There are no profiles here, so the policy keeps only what looks at the pod.
    spec = policy["spec"]
    del spec["paramKind"], spec["matchConstraints"]["namespaceSelector"], binding["spec"]["paramRef"]
    spec["matchConditions"] = [condition for condition in spec["matchConditions"] if "pod-" in condition["name"]]
    patch = "[JSONPatch{op: 'replace', path: '/spec/schedulerName', value: 'routed'}]"
    spec["mutations"][0]["jsonPatch"]["expression"] = patch
    with closing(plane.api) as api:

        def admitted(manifest):
            answer = api.request("POST", f"/api/v1/namespaces/{NAMESPACE}/pods?dryRun=All", manifest)
            return sure(answer)["spec"]["schedulerName"]

        for each in (policy, binding):
            collection = {"MutatingAdmissionPolicy": "policies", "MutatingAdmissionPolicyBinding": "policybindings"}
            sure(api.request("POST", f"/apis/{each['apiVersion']}/mutatingadmission{collection[each['kind']]}", each))
        until(lambda: admitted(pod("probe", "default-scheduler")) == "routed")
        assert admitted(member("probe", "default-scheduler")) == "default-scheduler"
        assert admitted(member("probe", "default-scheduler", labels={LABEL: "train"})) == "routed"
