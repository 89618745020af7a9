"""Pools in mode Scale beside Cluster API's own controllers. `make test-cluster-api` runs these; CI does not."""

from __future__ import annotations

import pytest

from integration.cluster_api import DELETE_MACHINE, FLEET
from integration.kube_api import sure
from integration.pool_bench import grant, pool_bench
from integration.scaled_pools import SCALE, cordoned, pods, run, target, wait_for_scans
from live.cluster_api import Fleet
from live.peers import make_certificates
from stowplan_operator.api.pool_rights import scale_rights

NEVER = {"consolidateAfter": "Never"}
AT_ONCE = {"consolidateAfter": "0s"}


@pytest.fixture(scope="module")
def bench(rig, kwok, repository, tmp_path_factory):
    with pool_bench(rig, kwok, repository, tmp_path_factory.mktemp("plane")) as made:
        grant(made.api, "scale", scale_rights("cluster.x-k8s.io", "machinedeployments", "", machines=True))
        yield made


@pytest.fixture(scope="module")
def fleet(bench, tmp_path_factory):
    return Fleet(bench, make_certificates(tmp_path_factory.mktemp("certificates")).kubelets)


@pytest.fixture
def operator(bench, fleet, tmp_path):
    options = ("--no-leader-election", "--allow-scale-target", f"{SCALE}/{FLEET}/*")
    with bench.operator(tmp_path, options=options) as made:
        made.wait_acting()
        yield made
        assert "Traceback" not in made.log.read_text(encoding="utf-8")
    bench.pools.delete_all()


@pytest.fixture
def until(operator, fleet):
    """Waits, and plays the infrastructure provider meanwhile."""
    return lambda is_so, what: operator.until(lambda: fleet.provision() or is_so(), what)


def create_pool(bench, fleet, name, replicas=0, **spec):
    fleet.create(name, replicas)
    bench.pools.create(name, mode="Scale", target=target(name), labels={"team": name}, **spec)


def nodes(bench, name):
    found = sure(bench.api.request("GET", f"/api/v1/nodes?labelSelector=team={name}"))["items"]
    return {each["metadata"]["name"] for each in found}


def running(bench, name):
    return [each["spec"]["nodeName"] for each in pods(bench, name) if each["status"]["phase"] == "Running"]


def ready(bench, name):
    return bench.pools.status(name).get("readyNodes")


def events(bench, name, reason):
    return [note for found, note in bench.pools.events(name) if found == reason]


def test_it_grows_from_zero_by_what_is_needed_and_shrinks_to_zero(bench, fleet, until):
    create_pool(bench, fleet, "web")
    run(bench, "web", 6)
    until(lambda: len(running(bench, "web")) == 6, "all pods run")
    assert (fleet.replicas("web"), len(nodes(bench, "web"))) == (3, 3)
    assert len(events(bench, "web", "ScaledUp")) == 1

    run(bench, "web", 0)
    until(lambda: not fleet.machines("web") and not nodes(bench, "web"), "Machines and nodes are gone")
    assert fleet.replicas("web") == 0


def test_the_drained_machine_goes_and_not_the_one_that_cluster_api_would_choose(bench, fleet, operator, until):
    create_pool(bench, fleet, "pick", 1, disruption=NEVER)
    until(lambda: ready(bench, "pick") == 1, "the first node is ready")
    (oldest,) = nodes(bench, "pick")
    bench.pools.edit("pick", min=2)
    until(lambda: ready(bench, "pick") == 2, "the second node is ready")
    (newest,) = nodes(bench, "pick") - {oldest}
    bench.kubectl("annotate", "node", newest, "karpenter.sh/do-not-disrupt=true")
    run(bench, "pick", 2, cpu="1")
    until(lambda: set(running(bench, "pick")) == {oldest, newest}, "each node has a pod")

    bench.pools.edit("pick", min=0, disruption=AT_ONCE)
    until(lambda: len(fleet.machines("pick")) == 1 and running(bench, "pick") == [newest] * 2, "one node is left")
    assert (nodes(bench, "pick"), fleet.replicas("pick")) == ({newest}, 1)


def test_a_slow_cluster_api_and_a_restart_cost_no_second_machine(bench, fleet, operator, until):
    create_pool(bench, fleet, "slow", 3, min=2, disruption=NEVER)
    until(lambda: ready(bench, "slow") == 3, "three nodes are ready")
    # A paused Cluster or MachineDeployment would stop the pool too.
    bench.kubectl("annotate", "machinesets", "--all", "--namespace", FLEET, "cluster.x-k8s.io/paused=")
    bench.kubectl("wait", "machinesets", "--all", "--namespace", FLEET, "--for=condition=Paused")
    bench.pools.edit("slow", disruption=AT_ONCE)
    until(lambda: fleet.replicas("slow") == 2, "the replicas are lowered")
    operator.kill()
    operator.start()
    operator.wait_acting()
    wait_for_scans(operator, 5)
    (drained,) = cordoned(bench, "slow")
    (marked,) = (each for each in fleet.machines("slow") if DELETE_MACHINE in each["metadata"].get("annotations", {}))
    assert (marked["status"]["nodeRef"]["name"], fleet.replicas("slow")) == (drained, 2)

    staying = nodes(bench, "slow") - {drained}
    bench.kubectl("annotate", "machinesets", "--all", "--namespace", FLEET, "cluster.x-k8s.io/paused-")
    until(lambda: len(fleet.machines("slow")) == 2, "the Machine is deleted")
    assert nodes(bench, "slow") == staying


def test_a_machine_that_never_starts_is_given_up(bench, fleet, operator, until):
    create_pool(bench, fleet, "stuck", 1, autoscaling={"maxNodeProvisionTime": "15s"})
    run(bench, "stuck", 2)
    until(lambda: len(running(bench, "stuck")) == 2, "the first node is full")
    healthy = nodes(bench, "stuck")
    fleet.broken.add("stuck")
    run(bench, "stuck", 4)
    until(lambda: len(fleet.machines("stuck")) == 2, "a second Machine is ordered")
    until(lambda: len(fleet.machines("stuck")) == 1, "it is deleted")
    bench.wait(operator, "stuck", Degraded="True StartupTimeout")
    assert (nodes(bench, "stuck"), fleet.replicas("stuck")) == (healthy, 1)


def test_no_node_is_drained_during_a_rollout(bench, fleet, operator, until):
    create_pool(bench, fleet, "roll", 2, min=1, disruption=NEVER)
    until(lambda: ready(bench, "roll") == 2, "two nodes are ready")
    old = nodes(bench, "roll")
    fleet.broken.add("roll")
    fleet.roll_out("roll")
    until(lambda: len(fleet.machines("roll")) == 3, "the rollout has begun")
    bench.pools.edit("roll", disruption=AT_ONCE)
    wait_for_scans(operator, 6)
    assert "rolling out" in bench.pools.conditions("roll")["Ready"]["message"]
    assert (fleet.replicas("roll"), cordoned(bench, "roll")) == (2, [])

    fleet.broken.remove("roll")
    until(lambda: len(fleet.machines("roll")) == 1 and ready(bench, "roll") == 1, "one new node is left")
    assert fleet.replicas("roll") == 1
    assert not nodes(bench, "roll") & old
