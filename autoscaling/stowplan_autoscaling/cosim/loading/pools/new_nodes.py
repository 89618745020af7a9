"""This module adds what a new node gets besides DaemonSets: static pods, Cilium's taint, and a limit on pod IPs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

import msgspec

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.schema.cluster_settings import ClusterSettings
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.config_maps import CILIUM
from stowplan_autoscaling.inputs.ecosystem.clouds.aws import PREFIX_DELEGATION, takes_prefixes
from stowplan_autoscaling.inputs.prices.reservations import PODS, capacity_of
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.supply.cluster_autoscaler.pods import MIRROR
from stowplan_autoscaling.supply.pools import Pool
from stowplan_scheduler.objects import Taint
from stowplan_scheduler.quantity import parse_quantity

from .instance_types import InstanceTypes

_CILIUM_TAINT: Final = "node.cilium.io/agent-not-ready"
_CNI_SETTINGS: Final = (PREFIX_DELEGATION, "ENABLE_IPv6")


def with_static_pods(pools: Sequence[Pool], objects: Sequence[Manifest]) -> tuple[Pool, ...]:
    """Return the pools with the static pods that all their dumped nodes have, or else those of all pools' nodes."""
    by_node: dict[str, dict[str, Manifest]] = defaultdict(dict)
    for pod in objects:
        if pod.kind == "Pod" and MIRROR in at(pod.value, "metadata", "annotations"):
            node = str(at(pod.value, "spec").get("nodeName"))
            by_node[node][pod.name.removesuffix(f"-{node}")] = pod
    everywhere = [node for pool in pools for node in pool.given]

    def completed(pool: Pool) -> Pool:
        # A node that has only just registered has no mirror pods yet.
        nodes = list(pool.given) or everywhere
        found = [by_node[node] for node in nodes if node in by_node]
        if len(found) * 2 < len(nodes) or not found:
            return pool
        pods = {name: typed_object(pod) for name, pod in found[0].items() if all(name in each for each in found)}
        rename = msgspec.structs.replace
        return replace(
            pool, static_pods=tuple(rename(pod, metadata=rename(pod.metadata, name=name)) for name, pod in pods.items())
        )

    return tuple(map(completed, pools))


def _agent_name(container: Mapping[str, Any]) -> str:
    """Return a container's name, or the usual one if its image is the Amazon VPC CNI."""
    return "aws-node" if "/amazon-k8s-cni:" in str(container.get("image")) else str(container.get("name"))


def _agent(objects: Sequence[Manifest], container: str) -> tuple[str, Mapping[str, Any]]:
    """Return the key of the DaemonSet that has a container of that name, and the container."""
    for each in objects:
        for found in entries(each.pod_spec, "containers") if each.kind == "DaemonSet" else ():
            if _agent_name(found) == container:
                return each.key, found
    return "", {}


def with_cilium_taint(
    pools: Sequence[Pool],
    objects: Sequence[Manifest],
    settings: ClusterSettings,
    spec: SimulationSpec,
    warnings: list[str],
) -> tuple[Pool, ...]:
    """Return the pools with the taint that Cilium's operator keeps on a node until the agent is ready there."""
    agent, config = _agent(objects, "cilium-agent")[0], settings.data(CILIUM)
    if not agent or (config and config.get("set-cilium-node-taints") != "true"):
        return tuple(pools)
    key = config.get("agent-not-ready-taint-key") or _CILIUM_TAINT
    declared = {pool.name: taint for pool in pools for taint in pool.startup_taints if taint.key == key}
    if spec.supply.karpenter is not None and (missing := [pool.name for pool in pools if pool.name not in declared]):
        effect = "Karpenter launches extra nodes" if config else "if it does, Karpenter launches more nodes than here"
        warnings.append(
            f"Cilium {'taints' if config else 'may taint'} new nodes with {key}, which is not among the startupTaints "
            f"of {some_of(missing)}: {effect}; add it there"
        )
    taint = Taint(key=key, effect="NoSchedule")
    return tuple(
        replace(pool, agent_taints={agent: declared.get(pool.name, taint)}) if config or pool.name in declared else pool
        for pool in pools
    )


def address_settings(container: Mapping[str, Any]) -> dict[str, Any]:
    """Return the environment of the Amazon VPC CNI with only the values that are read here; nothing for others."""
    env = entries(container, "env") if _agent_name(container) == "aws-node" else []
    kept = [each if each.get("name") in _CNI_SETTINGS else {"name": each.get("name")} for each in env]
    return {"env": kept} if kept else {}


def address_gaps(pools: Sequence[Pool], objects: Sequence[Manifest], types: InstanceTypes) -> Iterator[Gap]:
    """Yield a gap for each pool whose nodes accept more pods than the Amazon VPC CNI has addresses for."""
    env = {each.get("name"): each.get("value") for each in entries(_agent(objects, "aws-node")[1], "env")}
    if not env or env.get("ENABLE_IPv6") == "true":
        return
    is_delegated = env.get(PREFIX_DELEGATION, "false") != "false"
    for pool in pools:
        shapes = [(each, types.hardware(each.name)) for each in pool.preferred_types]
        short = [
            each.name
            for each, hardware in shapes
            if hardware.cloud == "aws" and parse_quantity(each.allocatable[PODS]) > capacity_of(hardware)[PODS]
        ]
        short = [name for name in short if not (is_delegated and takes_prefixes(name))]
        if short:
            yield new_gap(
                "pod-addresses",
                f"NodePool {pool.name} allows more pods on {some_of(short)} than the VPC CNI has addresses for "
                "without prefix delegation. The others would never start, which is not simulated",
            )
