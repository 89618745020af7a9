"""A small shop on a real control plane, with its history in a real Prometheus and an operator that may read both."""

import time
from contextlib import ExitStack, closing, contextmanager
from types import SimpleNamespace

import pytest

from integration.kube_api import sure
from integration.operator_bench import operator_bench
from integration.simulation_bench import PATIENCE
from support import recorded_cluster
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, container, hpa

POOL_DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: nodepools.karpenter.sh}
spec:
  group: karpenter.sh
  scope: Cluster
  names: {kind: NodePool, plural: nodepools}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
"""
POOL = """
apiVersion: karpenter.sh/v1
kind: NodePool
metadata: {name: default}
spec:
  template: {spec: {requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [size-4]}]}}
  disruption: {consolidationPolicy: WhenEmpty, consolidateAfter: 1m}
"""


def recorded(seconds):
    """Six nodes in two zones under a steady load, from `seconds` ago until well after the tests have ended."""
    cluster = RecordedCluster(seconds + 2100)
    for number in range(6):
        labels = {"karpenter.sh/nodepool": "default", "karpenter.sh/capacity-type": "on-demand"}
        cluster.node(f"node-{number}", 4, labels={**labels, "topology.kubernetes.io/zone": "ab"[number % 2]})
    app = container(cpu="1")
    app["resources"]["limits"] = {"memory": "512Mi"}
    for name, replicas, load in (("web", 9, 4.4), ("search", 3, 1.5), ("checkout", 3, 1.0)):
        lives = [Life(node=f"node-{(number + len(name)) % 6}") for number in range(replicas)]
        cluster.workload(name, lives, load, memory=300 * 2**20, containers=[app])
    cluster.add(hpa("web", 50, minReplicas=2, maxReplicas=20))
    spec = {"selector": {"app": "checkout"}, "ports": [{"port": 80}]}
    metadata = {"name": "checkout", "namespace": NAMESPACE}
    cluster.add({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    return cluster


def create(bench, objects):
    """Create the objects of a dump, with their owners and the status of its pods."""
    uids = {}
    for value in objects:
        dumped = value["metadata"].pop("uid")
        for owner in value["metadata"].get("ownerReferences", ()):
            owner["uid"] = uids[owner["uid"]]
        uids[dumped] = sure(bench.api.create(value))["metadata"]["uid"]
        if value["kind"] == "Pod":
            sure(bench.api.patch(value, {"status": value["status"]}, subresource="status"))


def open_shop(bench, folder, seconds):
    """Create the shop with its nodes, and return so many seconds of its history, for `serving`."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(recorded_cluster, "START", int(time.time()) - seconds)
        cluster = recorded(seconds)
        history = cluster.write(folder)[1]
    bench.kubectl("create", "namespace", NAMESPACE)
    bench.kubectl("apply", "--filename=-", stdin=POOL_DEFINITION)
    bench.kubectl("wait", "--for=condition=Established", "crd", "--all", "--timeout=50s")
    bench.kubectl("apply", "--filename=-", stdin=POOL)
    create(bench, cluster.objects)
    return history


@contextmanager
def recorded_shop(rig, repository, folder, seconds, *options):
    """Yield the shop with so many seconds of history. The operator has the shipped roles, which the chart renders."""
    with ExitStack() as stack:
        bench = stack.enter_context(operator_bench(rig, repository, folder))
        api = stack.enter_context(closing(bench.api))
        bench.kubectl("delete", "nodes", "--all")
        history = open_shop(bench, folder, seconds)
        bench.kubectl("apply", f"--filename={repository}/deploy/kustomize/components/live-simulations/rbac.yaml")
        url = stack.enter_context(serving(history, folder / "prometheus"))
        options = ["--simulation-live", "--simulation-prometheus", url, *options]
        operator = stack.enter_context(bench.operator(folder, options=options))
        operator.patience = PATIENCE
        operator.wait_acting()
        yield SimpleNamespace(bench=bench, api=api, operator=operator, url=url)
