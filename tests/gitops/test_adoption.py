"""The way in, outages and the way out, with the installed chart and the commands of docs/adopt.md."""

import json
import re
import shlex
from pathlib import Path

import pytest
import yaml

from gitops.helm import CHART, REPOSITORY, helm
from integration.kube_api import sure
from integration.kubectl import KubectlError
from integration.operator_process import NAMESPACE as SYSTEM
from integration.pod_cluster import IMAGE, pod_cluster
from integration.scheduling_load import HOSTNAME, ZONE, create_all, node, pod

pytestmark = [pytest.mark.rig, pytest.mark.slow]

DEFAULT = "default-scheduler"
PACK = str(REPOSITORY / "examples/profiles/pack.yaml")


@pytest.fixture(scope="module")
def installed(rig, tmp_path_factory):
    values = {"namespaceProfiles": {"enabled": True}, "operator": {"replicas": 1}}
    with pod_cluster(rig, None, tmp_path_factory.mktemp("adoption")) as cluster:
        arguments = ("install", "stowplan", CHART, "--create-namespace", "--wait", "--timeout=240s")
        helm(*arguments, values=values, kubeconfig=cluster.plane.kubeconfig)
        cluster.kubectl("create", "namespace", "shop")
        cluster.until(lambda: cluster.api.all("v1", "ServiceAccount", "shop"), "pods can be created")
        yield cluster


@pytest.fixture
def cluster(installed):
    """The namespace shop is routed to the example profile, which a child worker runs."""
    scale(installed, "stowplan-operator", 1)
    installed.kubectl("apply", "-f", PACK)
    installed.wait("pack", Ready="True")
    follow(installed, "Route a namespace")
    wait_routed(installed, "pack")
    return installed


def commands_of(heading):
    """Return the arguments of each kubectl command in one section of the page."""
    section = (REPOSITORY / "docs/adopt.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    commands = re.findall(r"^    kubectl (.*)", section, re.MULTILINE)
    assert commands
    return [[word.replace("examples/", f"{REPOSITORY}/examples/") for word in shlex.split(line)] for line in commands]


def follow(cluster, heading):
    return "".join(cluster.kubectl(*command) for command in commands_of(heading))


def documented_profile(*left_out):
    """Return the example profile with the lines that the page adds, without some fields of its spec."""
    added, _ = re.findall(r"```yaml\n(.*?)```", (REPOSITORY / "docs/adopt.md").read_text(), re.DOTALL)
    profile = yaml.safe_load(Path(PACK).read_text() + added)
    for field in left_out:
        del profile["spec"][field]
    return profile


def apply(cluster, manifest):
    cluster.kubectl("apply", "-f", "-", stdin=json.dumps(manifest))


def admitted(cluster, metadata=None, **spec):
    """Return the schedulerName that a new pod gets."""
    manifest = pod("probe", DEFAULT, **spec) | {"metadata": {"name": "probe", **(metadata or {})}}
    answer = cluster.api.request("POST", "/api/v1/namespaces/shop/pods?dryRun=All", manifest)
    return sure(answer)["spec"]["schedulerName"]


def wait_routed(cluster, scheduler):
    cluster.until(lambda: admitted(cluster) == scheduler, f"new pods go to {scheduler}")


def scale(cluster, name, replicas):
    def count():
        return sum(pod["metadata"]["name"].startswith(name) for pod in cluster.api.all("v1", "Pod", SYSTEM))

    cluster.kubectl("scale", "-n", SYSTEM, "deployment", name, f"--replicas={replicas}")
    cluster.until(lambda: count() == replicas, f"{name} has {replicas} pods")


def deploy(cluster, name, replicas=1, **spec):
    """Its image cannot be pulled here, so a rollout must not wait for ready pods."""
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": pod(name, DEFAULT, **spec)["spec"]}
    body = {"replicas": replicas, "selector": {"matchLabels": labels}, "strategy": {"type": "Recreate"}}
    manifest = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}}
    cluster.kubectl(
        "apply", "-n", "shop", "-f", "-", stdin=json.dumps(manifest | {"spec": body | {"template": template}})
    )


def specs(cluster, app):
    return [pod["spec"] for pod in cluster.api.all("v1", "Pod", "shop") if pod["metadata"]["labels"]["app"] == app]


def wait_pods(cluster, app, scheduler, *, bound, count=1):
    def found():
        return [(spec["schedulerName"], "nodeName" in spec) for spec in specs(cluster, app)]

    cluster.until(lambda: found() == [(scheduler, bound)] * count, f"{app} has pods of {scheduler}, bound: {bound}")


def test_critical_pods_daemons_and_pods_that_opt_out_stay_with_kube_scheduler(cluster):
    def owned_by(kind):
        return {"ownerReferences": [{"apiVersion": "apps/v1", "kind": kind, "name": "owner", "uid": "1"}]}

    assert admitted(cluster, priorityClassName="system-node-critical") == DEFAULT
    assert admitted(cluster, priorityClassName="system-cluster-critical") == DEFAULT
    assert admitted(cluster, nodeName="node-0") == DEFAULT
    assert admitted(cluster, owned_by("DaemonSet")) == DEFAULT
    assert admitted(cluster, owned_by("ReplicaSet")) == "pack"
    assert admitted(cluster, {"labels": {"stowplan.io/route": "false"}}) == DEFAULT
    assert admitted(cluster, {"labels": {"stowplan.io/route": "true"}}) == "pack"


def test_the_example_profile_keeps_replicas_apart(cluster):
    zones = {f"zonal-{number}": f"zone-{number % 2}" for number in range(4)}
    create_all(cluster.plane, [node(name, cpu="4", labels={ZONE: zones[name], "pool": "zonal"}) for name in zones])
    try:
        # No kubelet keeps these nodes ready. One pod on each shows that the worker has seen them all.
        anywhere = {"tolerations": [{"operator": "Exists"}]}
        pins = [pod(name, "pack", cpu="1m", nodeSelector={HOSTNAME: name}, **anywhere) for name in zones]
        create_all(cluster.plane, pins)
        cluster.wait_bound_once(list(zones))
        deploy(cluster, "cart", 3, cpu="500m", nodeSelector={"pool": "zonal"}, **anywhere)
        wait_pods(cluster, "cart", "pack", bound=True, count=3)
        assert {zones[spec["nodeName"]] for spec in specs(cluster, "cart")} == {"zone-0", "zone-1"}
    finally:
        cluster.kubectl("delete", "-n", "shop", "deployment/cart", "--ignore-not-found")
        cluster.kubectl("delete", "nodes", *zones)


def test_a_shadow_reports_on_the_pods_of_kube_scheduler_and_then_takes_over(cluster):
    create, wait = commands_of("Start the profile")
    with pytest.raises(KubectlError, match="already exists"):
        cluster.kubectl(*create[:-1], "-", stdin=json.dumps(documented_profile("workers")))
    (read,) = commands_of("Try it in Shadow mode")
    apply(cluster, documented_profile("workers"))
    try:
        cluster.until(lambda: cluster.status("pack")["running"]["mode"] == "Shadow", "the worker is a shadow")
        cluster.kubectl(*wait)
        wait_routed(cluster, DEFAULT)
        deploy(cluster, "watched")
        cluster.until(lambda: cluster.status("pack").get("shadow", {}).get("placed"), "a placement is compared")
        assert "Same or equally good node" in cluster.kubectl(*read)
    finally:
        apply(cluster, documented_profile("workers", "rollout"))
        cluster.kubectl("delete", "-n", "shop", "deployment/watched", "--ignore-not-found")
    wait_routed(cluster, "pack")


def test_a_pool_that_is_given_to_the_profile_takes_no_pod_of_kube_scheduler(cluster):
    cluster.kubectl("label", "namespace", "shop", "stowplan.io/profile-")
    wait_routed(cluster, DEFAULT)
    cluster.kubectl("label", "node", "node-0", "pool=ci")
    try:
        deploy(cluster, "runner", 2)
        follow(cluster, "Give a pool to the profile")
        cluster.kubectl("scale", "-n", "shop", "deployment/runner", "--replicas=3")
        wait_pods(cluster, "runner", "pack", bound=True, count=3)
        assert {spec["nodeName"] for spec in specs(cluster, "runner")} == {"node-0"}
        deploy(cluster, "stranger", nodeSelector={"pool": "ci"})
        cluster.until(lambda: "untolerated taint" in str(cluster.api.all("v1", "Pod", "shop")), "the taint rejects it")
        wait_pods(cluster, "stranger", DEFAULT, bound=False)
    finally:
        cluster.kubectl("delete", "-n", "shop", "deployment/runner", "deployment/stranger", "--ignore-not-found")
        cluster.kubectl("patch", "node", "node-0", "--patch", '{"spec": {"taints": null}}')
        cluster.kubectl("label", "node", "node-0", "pool-")


def test_no_pod_is_routed_to_workers_that_cannot_pull_their_image(cluster):
    cluster.kubelet.images.clear()
    try:
        cluster.profiles.create("broken", workers={"group": "broken", "runtime": "Deployment"})
        cluster.until(lambda: "ImagePullBackOff" in str(cluster.profiles.conditions("broken")), "the pull has failed")
        cluster.kubectl("label", "--overwrite", "namespace", "shop", "stowplan.io/profile=broken")
        wait_routed(cluster, DEFAULT)
    finally:
        cluster.kubectl("label", "namespace", "shop", "stowplan.io/profile-")
        cluster.profiles.delete("broken")
        cluster.kubelet.images.add(IMAGE)


def test_a_stopping_operator_ends_the_routing_to_its_child_workers(cluster):
    scale(cluster, "stowplan-operator", 0)
    assert cluster.profiles.shows("pack", Ready="False OperatorStopped", Accepted="True")
    assert cluster.status("pack")["running"]["mode"] == "Stopped"
    wait_routed(cluster, DEFAULT)


def test_deployed_workers_outlive_the_operator_and_the_way_out_needs_neither(cluster):
    cluster.profiles.delete("pack")
    _, wait = commands_of("Start the profile")
    apply(cluster, documented_profile("rollout"))
    cluster.kubectl(*wait)

    def pods_lead():
        workers = {worker["name"] for worker in cluster.status("pack").get("workers", ())}
        return workers == set(cluster.workers("default")) and cluster.profiles.shows("pack", Ready="True")

    cluster.until(pods_lead, "a worker's pod leads")
    scale(cluster, "stowplan-operator", 0)
    wait_routed(cluster, "pack")
    deploy(cluster, "served")
    wait_pods(cluster, "served", "pack", bound=True)

    scale(cluster, "stowplan-worker-default", 0)
    deploy(cluster, "stranded")
    wait_pods(cluster, "stranded", "pack", bound=False)
    follow(cluster, "Outages")
    wait_routed(cluster, DEFAULT)
    assert cluster.status("pack")["running"]["mode"] == "Active", "the status was meant to be stale"

    deploy(cluster, "web")
    follow(cluster, "Route a workload")
    wait_pods(cluster, "web", "pack", bound=False)

    deploy(cluster, "idle", replicas=0, schedulerName="pack")
    job = {"template": {"spec": {**pod("nightly", "pack")["spec"], "restartPolicy": "Never"}}}
    spec = {"schedule": "0 3 * * *", "suspend": True, "jobTemplate": {"spec": job}}
    metadata = {"name": "nightly", "namespace": "shop"}
    sure(cluster.api.create({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata, "spec": spec}))
    way_out = commands_of("Back out")
    commands = [*way_out[2:5], *commands_of("Back out without a worker"), *way_out[7:]]
    printed = "".join(cluster.kubectl(*command) for command in commands)
    workloads = re.findall(r"^(?:Deployment|CronJob) shop/(.*)", printed, re.MULTILINE)
    assert sorted(workloads) == ["idle", "nightly", "web"]
    assert re.search(r"^shop +stranded-\S+ +ReplicaSet$", printed, re.MULTILINE)
    assert re.search(r"^shop +served-", printed, re.MULTILINE)
    wait_pods(cluster, "web", DEFAULT, bound=True)
    wait_pods(cluster, "stranded", DEFAULT, bound=True)
    wait_pods(cluster, "served", "pack", bound=True)
