"""Prepare a simulation for its rebuilt cluster: replace the nodes of some pools, and take away the owned pods."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection, Iterator, Mapping
from typing import TYPE_CHECKING, NamedTuple

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.owners import Owners, at, changed, entries
from stowplan_autoscaling.cosim.loading.preparing.freezing import is_kept
from stowplan_autoscaling.inputs.keys import JOBS, LONG_RUNNING
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL

from .caps import beyond_caps
from .successors import Successor, successors_of, with_heirs

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.supply.pools import Pool


class Home(NamedTuple):
    """The node that a pod of the snapshot ran on."""

    pod: str
    node: str


class Stripped(NamedTuple):
    """A simulation without what is replaced. `homes` and `frozen_pods` are by workload."""

    simulation: LoadedSimulation
    replaced_nodes: frozenset[str]
    homes: dict[str, list[Home]]
    frozen_pods: dict[str, list[Manifest]]
    """The pods to create again whose controller is not simulated."""


def stripped(simulation: LoadedSimulation, pools: Collection[str], today: LoadedSimulation | None) -> Stripped:
    """Return the simulation with successors for the nodes of `pools` and drifted ones, and without owned pods.

    `today` is the simulation without the change. If it is None, no node has a successor.
    """
    if today is not None:
        simulation = with_heirs(simulation)
    due = {name for pool in simulation.pools for name in (pool.given if pool.name in pools else pool.drifted)}
    replaced = frozenset(due.difference(_nodes_with_local_volumes(simulation)))
    successors = {} if today is None else successors_of(simulation, today, replaced)
    if today is not None:
        # A node with a local volume is the last to go, but no cap makes an exception for it.
        nodes = {node.name: node for node in simulation.of("Node") if node.name not in replaced}
        nodes |= {name: successor.node for name, successor in successors.items()}
        replaced = replaced.union(beyond_caps(simulation, nodes, sorted(due - replaced)))
    gone = replaced.difference(successors)
    owners = Owners(simulation.objects)
    homes: dict[str, list[Home]] = {}
    frozen_pods: dict[str, list[Manifest]] = {}
    objects: list[Manifest] = []
    for manifest in simulation.objects:
        if manifest.kind == "Node" and manifest.name in successors:
            objects.append(successors[manifest.name].node)
            continue
        if manifest.kind != "Pod":
            objects += _without_state(manifest, owners, gone)
            continue
        workload, node = owners.chain(manifest)[-1], at(manifest.value, "spec").get("nodeName", "")
        owner = owners.objects.get(manifest.owner)
        if is_kept(manifest) and (manifest.owner or node in replaced):
            frozen_pods.setdefault(workload, []).append(manifest)
        elif owner is None or owner.kind not in {*LONG_RUNNING, *JOBS}:
            if node not in gone:
                objects.append(manifest)
            continue
        if node and node not in gone:
            homes.setdefault(workload, []).append(Home(manifest.key, node))
    renewed = tuple(_with_successors(pool, successors, gone) for pool in simulation.pools)
    start = dataclasses.replace(simulation, objects=tuple(objects), pools=renewed)
    return Stripped(start, replaced, homes, frozen_pods)


def _without_state(manifest: Manifest, owners: Owners, gone: Collection[str]) -> Iterator[Manifest]:
    """Yield an object other than a pod as the rebuilt cluster starts with it, if it does."""
    owner = owners.objects.get(manifest.owner)
    if manifest.kind == "Node" and manifest.name in gone:
        return
    if manifest.kind == "ReplicaSet" and owner is not None and not at(owner.value, "spec").get("paused"):
        # Its Deployment makes a new one, of the current template.
        return
    if manifest.kind == "Job" and not manifest.dumped:
        # A new Job runs in the replay, and has ended by the time that all pods and nodes are replaced.
        return
    if manifest.traits.has_stable_names:
        # All pods have to exist before any of them gets a node.
        manifest = changed(manifest, ("spec", "podManagementPolicy"), "Parallel")
    if at(manifest.value, "spec", "updateStrategy", "rollingUpdate").get("partition"):
        # A partition only puts off the current template.
        manifest = changed(manifest, ("spec", "updateStrategy", "rollingUpdate", "partition"), 0)
    yield manifest


def _with_successors(pool: Pool, successors: Mapping[str, Successor], gone: Collection[str]) -> Pool:
    """Return a pool that starts with its remaining nodes, and with new ones up to its minimum."""
    given = {name: machine for name, machine in pool.given.items() if name not in gone}
    given |= {name: (new.machine, new.offer) for name, new in successors.items() if name in given}
    spec = pool.spec if len(given) == len(pool.given) else pool.spec.model_copy(update={"initial": pool.replicas})
    periods = {name: period for name, period in pool.grace_periods.items() if name not in successors}
    return dataclasses.replace(pool, spec=spec, given=given, drifted=frozenset(), grace_periods=periods)


def _nodes_with_local_volumes(simulation: LoadedSimulation) -> Iterator[str]:
    """Yield the nodes that a PersistentVolume names. Drivers use label keys of their own for that."""
    named = {
        value
        for volume in simulation.of("PersistentVolume")
        for term in entries(at(volume.value, "spec", "nodeAffinity", "required"), "nodeSelectorTerms")
        for requirement in (*entries(term, "matchExpressions"), *entries(term, "matchFields"))
        for value in requirement.get("values") or ()
    }
    for node in simulation.of("Node"):
        if node.name in named or labels_of_node(node).get(HOSTNAME_LABEL) in named:
            yield node.name


def job_pod(cron_job: Manifest) -> Manifest:
    """Return a pod like those of a CronJob."""
    template = cron_job.template
    name = f"{cron_job.name}-next"
    metadata = {**at(template, "metadata"), "name": name, "namespace": cron_job.namespace}
    value = {"kind": "Pod", "metadata": metadata, "spec": template["spec"]}
    return dataclasses.replace(cron_job, kind="Pod", api_version="v1", name=name, value=value, dumped=False)
