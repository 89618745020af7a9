"""Running pools in mode Scale, and what can happen to their Machines."""

from dataclasses import replace

from pool_simulation.untidy import MINUTE, UntidyWorld
from pool_simulation.world import TARGET
from stowplan_operator.handlers.node_pools.engine.settings import AllowedTarget
from stowplan_scheduler.timestamps import format_time

CLUSTER_NAME = "cluster.x-k8s.io/cluster-name"
TERMINATED = {"type": "InfrastructureReady", "status": "False", "reason": "InstanceTerminated"}


def full(machines, **spec):
    """Return a running pool with one pod of `web` on each node."""
    world = UntidyWorld()
    world.pool(mode="Scale", **spec)
    world.workload("web", machines)
    for _ in range(machines):
        world.place("web", world.machine(used=0))
    world.run(MINUTE)
    return world


def replicas(world):
    return world.scale["spec"]["replicas"]


def end_pods(world, node):
    for pod in world.pods_on(node):
        del world.pods[pod["metadata"]["name"]]


def lose(world, *names):
    for name in names:
        end_pods(world, name)
        del world.nodes[name]


def reclaim(world, *names, condition=TERMINATED):
    lose(world, *names)
    for name in names:
        world.machines[name]["status"]["conditions"] = [condition] if condition else []


def begin_deletion(world, name):
    world.undeletable.add(name)
    world.machines[name]["metadata"]["deletionTimestamp"] = format_time(world.now)
    taints = [{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}]
    world.touch(world.nodes[name])["spec"] |= {"unschedulable": True, "taints": taints}
    end_pods(world, name)


class Fleet(UntidyWorld):
    """One Cluster with several targets, each with a pool. `scale` and `machines` are those of the last one used."""

    def __init__(self, sizes, *, has_control_plane, timeout="15m"):
        super().__init__()
        self.target["spec"], self.targets = {"clusterName": "prod"}, {}
        allowed = (AllowedTarget.parse(f"machinedeployments.cluster.x-k8s.io/{name}/md") for name in sizes)
        self.settings = replace(self.settings, targets=tuple(allowed))
        self.restart()
        self.workload("web", sum(sizes.values()))
        for name, size in sizes.items():
            scale = {"metadata": {"resourceVersion": "1"}, "spec": {"replicas": size}, "status": {"selector": name}}
            self.targets[name] = (scale, {})
            self.pool(name, mode="Scale", max=2 * size, target=TARGET | {"namespace": name})
        if has_control_plane:
            self.node("control", taints=[{"key": "control-plane", "effect": "NoSchedule"}])
            joined = {"spec": {"providerID": "test://control"}, "status": {"nodeRef": {"name": "control"}}}
            self.other_machines = [{"metadata": {"name": "control"}, **joined}]
        for name in sizes:
            self.pool(name, disruption={"consolidateAfter": "Never"}, autoscaling={"maxNodeProvisionTime": timeout})
        self.run(3 * MINUTE)

    def all_machines(self):
        return {name: machine for _, machines in self.targets.values() for name, machine in machines.items()}

    def live_machines(self):
        return {name for name, machine in self.all_machines().items() if "deletionTimestamp" not in machine["metadata"]}

    def _run_cluster_api(self):
        for target in self.targets.values():
            self.scale, self.machines = target
            super()._run_cluster_api()

    def _answer(self, method, path, query, body):
        if query.get("labelSelector", "").startswith(CLUSTER_NAME):
            return 200, {"items": [*self.all_machines().values(), *self.other_machines]}
        for name in self.targets.keys() & path:
            self.scale, self.machines = self.targets[name]
        return super()._answer(method, path, query, body)
