"""Causes for which a workload has too few ready replicas."""

from __future__ import annotations

from math import ceil
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.field_paths import NULL
from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.edits.remedy import (
    Problem,
    Remedy,
    Setting,
    Values,
    in_drills,
    on_objects,
)
from stowplan_autoscaling.cosim.loading.admission.pod_rules import RuleKind, with_rules
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries, is_selected_by
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.selectors import required_node_affinity_matches
from stowplan_scheduler.tolerations import find_untolerated_taint

from . import faults, needs, resources, room
from .autoscalers import RAISE_MAXIMUM, bounds_of
from .cause import Cause, Fix, Next
from .pod_rules import min_domains_advice, selector_of, spread
from .traits import Trait

_BUDGET: Final = "a PodDisruptionBudget of maxUnavailable: 1"
_TOPOLOGIES: Final = {"zone": ZONE_LABEL, "node": HOSTNAME_LABEL}


def at_least(workload: Manifest, replicas: int, origins: Origins) -> list[Setting]:
    """Return the settings for at least this many replicas. Under an autoscaler, spec.replicas must stay out of Git."""
    scaler = origins.scaler_of(workload)
    if scaler is None:
        return [Setting(workload.described, "replicas", str(replicas))] if workload.replicas < replicas else []
    bounds = zip(("min", "max"), bounds_of(scaler), strict=True)
    return [Setting(scaler.described, key, str(replicas)) for key, bound in bounds if bound < replicas]


def _protect(problem: Problem) -> Remedy:
    """Keep a second replica: behind a budget where nodes are drained, and elsewhere where they are lost."""
    origins, is_drained = problem.origins, problem.drill not in {"zone", "node"}
    topology = ZONE_LABEL if problem.drill == "zone" else HOSTNAME_LABEL
    existing = origins.loaded.of("PodDisruptionBudget")
    counts, spreads, budgets = [], [], []
    for workload in problem.objects:
        if workload.traits.is_stateless:
            counts += at_least(workload, 2, origins)
        elif not workload.traits.rolls_out or (workload.replicas < 2 and at_least(workload, 2, origins)):
            return Remedy()
        if not is_drained:
            spreads += _own_spread(workload, topology, problem)
        elif not any(is_selected_by(origins.template_holder(workload), budget) for budget in existing):
            budgets.append(_budget(workload, origins))
    if counts:
        # A manifest need not show that its program is a singleton, and a run cannot find out.
        text = "run at least 2 replicas if the application allows it"
        if spreads:
            text += f", spread over {topology}"
        elif budgets:
            text += f", with {_BUDGET}"
        elif not is_drained:
            text += ", and leave their spread to admission"
    else:
        text = f"add {_BUDGET}" if is_drained else f"spread the replicas over {topology}"
    if spreads:
        text += f" with maxSkew: 1, {problem.when_unsatisfiable}, nodeTaintsPolicy: Honor"
        if any(workload.traits.revision_label for workload in problem.objects):
            text += " and the revision in matchLabelKeys"
        text += min_domains_advice(topology, origins, problem.when_unsatisfiable)
    return Remedy(settings=[*counts, *spreads], added=budgets, text=text)


def _own_spread(workload: Manifest, topology: str, problem: Problem) -> list[Setting]:
    """Return a spread for the template, unless admission sets one. It may overwrite that, or no longer add its own."""
    if any(rule.kind is RuleKind.SPREAD for rule in problem.origins.added_rules(workload.described)):
        return []
    return [spread(workload, topology, problem.origins, problem.when_unsatisfiable)]


def _budget(workload: Manifest, origins: Origins) -> Object:
    name = workload.name
    while f"PodDisruptionBudget {workload.namespace}/{name}" in origins.objects:
        name += "-pods"
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": name, "namespace": workload.namespace},
        "spec": {"maxUnavailable": 1, "selector": selector_of(workload, origins)},
    }


def _spare_replicas(problem: Problem) -> Remedy:
    """Run so many replicas that the loss of a zone or a node leaves as many as today. Other drills double them."""
    origins, topology = problem.origins, _TOPOLOGIES.get(problem.drill)
    settings = []
    for name in problem.names:
        workload, replicas = origins.written(name), max(problem.shortages[name].replicas, 1)
        if workload is None or not workload.traits.is_stateless:
            return Remedy()
        added = origins.added_rules(workload.described)
        spec = at(with_rules(origins.template_holder(workload).template, added), "spec")
        domains = _usable_domains(spec, topology, origins) if topology else 1
        if domains < 2 and topology == ZONE_LABEL:
            continue
        settings += at_least(workload, replicas + ceil(replicas / max(domains - 1, 1)), origins)
        is_spread = any(rule.get("topologyKey") == topology for rule in entries(spec, "topologySpreadConstraints"))
        if topology and not is_spread:
            settings += _own_spread(workload, topology, problem)
    if topology:
        return Remedy(
            settings=settings, text=f"run enough replicas to lose one {problem.drill}, and spread them evenly"
        )
    return Remedy(settings=settings, text="run twice the replicas (minReplicas under an HPA)")


def _usable_domains(pod_spec: Object, topology: str, origins: Origins) -> int:
    """Return the number of zones or nodes whose labels and taints allow a pod."""
    spec = pod_of({}, pod_spec).spec
    affinity = spec.affinity.node_affinity if spec.affinity else None
    domains = set()
    for node in map(typed_object, origins.loaded.of("Node")):
        labels, name = node.metadata.labels, node.metadata.name
        is_open = not node.spec.unschedulable and find_untolerated_taint(node.spec.taints, spec.tolerations) is None
        if (
            is_open
            and topology in labels
            and required_node_affinity_matches(spec.node_selector, affinity, labels, name)
        ):
            domains.add(labels[topology])
    return len(domains)


def _one_more(problem: Problem) -> Remedy:
    """Give the first stateless workload a spare replica. Those of kube-system belong to the cluster's provider."""
    # No run can tell whether a node that the snapshot lacks would take the replica.
    unknown = {name for gap in problem.origins.loaded.gaps if gap.code == "node-missing" for name in gap.workloads}
    for workload in problem.objects:
        is_own = workload.namespace != "kube-system"
        if workload.traits.is_stateless and is_own and workload.described not in unknown:
            replicas = workload.replicas + 1
            text = f"run {replicas} replicas of {workload.described}"
            return Remedy(settings=at_least(workload, replicas, problem.origins), text=text, caveat="if it allows that")
    return Remedy()


def _enough_replicas(problem: Problem) -> Remedy:
    """Add replicas for the share of the load that was not served. Under an autoscaler, other findings have the edit."""
    served = 1 - float(problem.evidence.get("share", 1))
    fixed = [workload for workload in problem.objects if problem.origins.scaler_of(workload) is None]
    settings = [
        Setting(workload.described, "replicas", str(ceil(workload.replicas / served)))
        for workload in fixed
        if served > 0 and workload.traits.is_stateless
    ]
    return Remedy(settings=settings)


def _recreate(problem: Problem, workload: Manifest) -> Values:
    """Stop the old pod first, if that is the only other one that needs the volume."""
    is_alone = problem.evidence["by"] == workload.described and workload.replicas == 1
    if not is_alone or at(workload.value, "spec", "strategy").get("type") == "Recreate":
        return {}
    return {"spec.strategy.type": "Recreate", "spec.strategy.rollingUpdate": NULL}


def _keeping_replicas(advice: str) -> Fix:
    """Return a fix that takes for granted that the workload can run a spare replica."""
    return Fix(advice, for_need=needs.instead_of_replicas)


_MORE: Final = in_drills(_spare_replicas)
_SPARE_REPLICAS: Final = Fix("raise minReplicas", _MORE, for_need=needs.instead_of_scaling_out)
_ON_DEMAND: Final = _keeping_replicas("keep enough replicas on on-demand nodes")
_OUT_OF_SERVICE: Final = "have dead nodes tainted node.kubernetes.io/out-of-service, and run replicas in other zones"
_SPREAD: Final = Fix(
    "spread at least 2 replicas with a topologySpreadConstraint",
    in_drills(_protect),
    for_need=needs.instead_of_spread,
)
_PROTECT: Final = "run at least 2 replicas and add a PodDisruptionBudget that keeps one available"
PROTECT: Final = Fix(_PROTECT, _protect, for_need=needs.instead_of_budget)
SPARE_REPLICA: Final = Fix("add a replica", _one_more, for_need=needs.instead_of_replicas)
FREE_VOLUME: Final = Fix(
    "give each pod a claim of its own, as a StatefulSet does",
    on_objects(["Deployment"], _recreate, "set the strategy to Recreate, which stops the old pod first"),
)
PRELOAD: Final = "preload the image on the nodes"
GIVE_CONTROLLER: Final = "run the pods under a controller, such as a Deployment"
ROLL_GENTLY: Final = "use a RollingUpdate with maxUnavailable: 0, a readiness probe and at least 2 replicas"
TOLERATE_LESS: Final = "replace the toleration of all taints by tolerations of the keys that the pods need"

REASONS: Final = {
    "on-lost-node": Cause("{by} is not replaced while it is bound to the lost node {said}", _OUT_OF_SERVICE),
    "image-pull": Cause("new pods spent {delay:duration} on average pulling their image", PRELOAD),
    "slow-start": Cause("new pods took {delay:duration} to become ready"),
    "volume-in-use": Cause(
        "a new pod cannot attach the ReadWriteOnce volume of {claims}, which a pod of {by} has on another node",
        FREE_VOLUME,
    ),
    "not-starting": Cause(
        "the kubelet reports: {said}", Next("find out what keeps its containers from becoming ready")
    ),
}

OUTAGES: Final = {
    "expiry": Cause(
        "its nodes expired, and expiry ignores NodePool disruption budgets",
        PROTECT,
        traits=Trait.CHURN | Trait.AUTOSCALER_EVICTION,
    ),
    "consolidation": Cause(
        "Karpenter consolidated the node of its last ready pod",
        PROTECT,
        traits=Trait.CHURN | Trait.BY_CHANCE | Trait.PLANNED | Trait.AUTOSCALER_EVICTION,
    ),
    "drift": Cause(
        "Karpenter replaced the drifted node of its last ready pod",
        PROTECT,
        traits=Trait.CHURN | Trait.PLANNED | Trait.AUTOSCALER_EVICTION,
    ),
    "upgrade": Cause("the upgrade drained the node of its last ready pod", PROTECT, traits=Trait.PLANNED),
    "scale-down": Cause(
        "the Cluster Autoscaler drained the node of its last ready pod",
        PROTECT,
        traits=Trait.CHURN | Trait.BY_CHANCE | Trait.PLANNED | Trait.AUTOSCALER_EVICTION,
    ),
    "static-pool": Cause(
        "its static NodePool got fewer replicas, which drained its last ready pod", PROTECT, traits=Trait.PLANNED
    ),
    "deleted-pool": Cause(
        "the deletion of its NodePool drained all nodes at once, which ignores the pool's disruption budgets",
        PROTECT,
        traits=Trait.PLANNED,
    ),
    "spot-interruption": Cause(
        "a spot interruption took its last ready pod", _ON_DEMAND, traits=Trait.CHURN | Trait.BY_CHANCE | Trait.PLANNED
    ),
    "node-lost": Cause("the node of its last ready pod failed", _SPREAD),
    "preemption": Cause("its last ready pod was preempted{detail: by %}", room.NO_PREEMPTION),
    "node-pressure": Cause(
        "the kubelet evicted its last ready pod under memory pressure",
        resources.RAISE_REQUEST,
        traits=Trait.LACKS_MEMORY | Trait.CRASH,
    ),
    "oom": resources.OOM,
    "probe": Cause(
        "its probes failed{detail: (%)}",
        "give the probes more time, with a startupProbe for the start-up",
        traits=Trait.CRASH,
    ),
    "rollout": Cause(
        "its controller deleted the last ready pod before a new one was serving",
        _keeping_replicas(ROLL_GENTLY),
        traits=Trait.PLANNED,
    ),
    "unschedulable": Cause("its pods were Pending{detail: (%)}", traits=Trait.LACKS_NODE, fault=faults.NO_NODE),
    "not-created": Cause("no pod could be created{detail: (%)}", traits=Trait.REFUSED, fault=faults.NOT_CREATED),
    "not-started": Cause(
        "its pods did not finish starting{detail: (%)}",
        Next("check the image, the init containers and the start-up time"),
        traits=Trait.NOT_READY | Trait.CRASH,
        fault=faults.CONTAINERS,
    ),
}

STAGES: Final = {
    "detection": "the wait until the lost node was marked NotReady",
    "toleration": "tolerationSeconds",
    "removal": "the wait until the old pod was removed",
    "creation": "the wait until a new pod could be created",
    "no-node": "the new pod's wait for a node",
    "volume": "the new pod's wait until its volume was detached from the old node",
    "start": "the start of the new pod",
}
"""The stages of an outage in a drill."""

DRILL_OUTAGES: Final = {
    "preempted": room.SHORTAGES["preempted"],
    "slow-start": Cause("the notice ended before new pods were ready, which no budget prevents", _ON_DEMAND),
    "spot-shutdown": Cause("GKE shuts the pods of a spot node down without regard to PodDisruptionBudgets", _ON_DEMAND),
    "spot-upgrade": Cause("AKS upgrades a spot pool without a surge node or a drain", _ON_DEMAND),
    "single-replica": Cause(
        "there is only one replica", Fix(_PROTECT, _protect, for_need=needs.instead_of_second_replica)
    ),
    "drained-together": Cause("too many replicas were evicted before a new one was ready", PROTECT),
    "not-spread": Cause("too many replicas were on the lost nodes", _SPREAD),
    "no-interruption-queue": Cause(
        "Karpenter has no interruption queue, so nothing drains a spot node at its notice",
        _keeping_replicas("create the SQS queue, and set settings.interruptionQueue in Karpenter's chart"),
    ),
    "evicted-by-force": Cause(
        "the upgrade deleted the pods by force", _keeping_replicas("let the drain of a node end within its time limit")
    ),
    "no-spot-handler": Cause(
        "nothing drains a spot node at its notice",
        _keeping_replicas("run a termination handler, such as AWS Node Termination Handler"),
    ),
    "tolerates-cordon": Cause(
        "the pods tolerate the cordon, and were removed with their node", _keeping_replicas(TOLERATE_LESS)
    ),
}

SHORTAGES: Final = {
    "node-start-up": Cause(
        "node start-up is too slow",
        Fix("run more replicas", _MORE, for_need=needs.instead_of_scaling_out),
        traits=Trait.LAG,
    ),
    "pod-start-up": Cause("pod start-up is too slow", _SPARE_REPLICAS, traits=Trait.LAG),
    "hpa-lag": Cause("the HPA adds replicas too slowly", _SPARE_REPLICAS, traits=Trait.LAG),
    "max-replicas": Cause("the HPA is at maxReplicas{detail: (%)}", RAISE_MAXIMUM),
    "fixed-replicas": Cause(
        "there is no HPA, and the pods get no more CPU",
        Fix("add replicas", _MORE, for_need=needs.instead_of_scaling_out),
    ),
    "too-few-left": Cause(
        "too few replicas were left until those on the lost nodes were evicted",
        Fix(
            "spread the replicas evenly, and run enough of them to lose some",
            _MORE,
            for_need=needs.instead_of_scaling_out,
        ),
    ),
    "downstream": Cause("a downstream limit is reached{detail: (%)}"),
    "not-evicted": Cause(
        "the pods on the lost nodes are not evicted",
        "tolerate node.kubernetes.io/unreachable only with tolerationSeconds",
        traits=Trait.LACKS_CAPACITY | Trait.UNTIL_EVICTED,
    ),
    "stuck-terminating": Cause(
        "a StatefulSet does not replace a pod that is Terminating on a dead node",
        _OUT_OF_SERVICE,
        traits=Trait.OWN_DESIGN | Trait.UNTIL_EVICTED,
    ),
    "volume-attached": Cause(
        "its volume is still attached to the node of the old pod",
        "have dead nodes tainted node.kubernetes.io/out-of-service, which detaches their volumes",
    ),
    "no-controller": Cause("no controller recreates them", GIVE_CONTROLLER),
}

FAILED_REQUESTS: Final = {
    "cold-start": Cause(
        "the load arrived before its first pod was serving",
        Next("if this was the start of the run, set spec.settle"),
    ),
    "scaled-to-zero": Cause(
        "the load arrived while it was scaled to zero", "keep at least one replica if it has load at those times"
    ),
    "no-readiness-probe": Cause("pods were Ready and got traffic before they could answer", "add a readiness probe"),
    "oom": resources.OOM,
    "throttled": Cause(
        "its pods did not get the CPU they needed", resources.MORE_CPU, traits=Trait.OVERLOAD | Trait.KNOCK_ON
    ),
    "overloaded": Cause(
        "more arrived than its ready pods could serve in time",
        Fix("add replicas", _enough_replicas, for_need=needs.instead_of_scaling_out),
        traits=Trait.OVERLOAD | Trait.KNOCK_ON,
    ),
}
