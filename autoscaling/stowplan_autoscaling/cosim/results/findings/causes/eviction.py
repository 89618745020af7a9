"""Causes for which a pod may not be evicted, so that its node is neither scaled down nor upgraded."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.edits.field_paths import NULL
from stowplan_autoscaling.cosim.edits.remedy import (
    Problem,
    Remedy,
    Values,
    as_value,
    on_objects,
    on_templates,
)
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.supply.cluster_autoscaler.pods import SAFE_TO_EVICT
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT

from . import needs
from .cause import Cause, Fix
from .nodes import flag
from .replicas import GIVE_CONTROLLER, TOLERATE_LESS, at_least
from .room import RAISE_LIMIT
from .traits import Trait

_DO_NOT_DISRUPT: Final = f"metadata.annotations.{DO_NOT_DISRUPT}"
_SAFE_TO_EVICT: Final = f"spec.template.metadata.annotations.{SAFE_TO_EVICT}"
_MAY_LOSE_WORK: Final = "if running work may be lost"
_MAY_LOSE_DATA: Final = (
    'if the data may be lost, annotate the pods with cluster-autoscaler.kubernetes.io/safe-to-evict: "true"'
)


def _one_eviction(_: Problem, budget: Manifest) -> Values:
    spec = at(budget.value, "spec")
    if spec.get("minAvailable") is not None:
        return {"spec.minAvailable": NULL, "spec.maxUnavailable": "1"}
    return {"spec.maxUnavailable": "1"} if spec.get("maxUnavailable") in {0, "0%"} else {}


def _allow_eviction(problem: Problem) -> Remedy:
    """Let each budget allow one eviction. A single replica gets a second one, since its eviction would be an outage."""
    origins = problem.origins
    settings = list(on_objects(["PodDisruptionBudget"], _one_eviction)(problem).settings)
    replicas = []
    opened = {setting.target for setting in settings}
    for name, need in origins.loaded.needs.items():
        if (
            need.is_plain
            and need.replicas == 1
            and opened.intersection(need.budgets)
            and (workload := origins.written(name))
        ):
            replicas += at_least(workload, 2, origins)
    return Remedy(settings=[*settings, *replicas], caveat="if the application allows it" if replicas else "")


def _allow_disruption(problem: Problem) -> Remedy:
    settings = list(on_templates({f"spec.template.{_DO_NOT_DISRUPT}": NULL})(problem).settings)
    if problem.drill:
        # Only a drill runs on the real nodes and pods.
        settings += on_objects(["Node", "Pod"], {_DO_NOT_DISRUPT: NULL})(problem).settings
    return Remedy(settings=settings)


def _allow_drift(_: Problem, pool: Manifest) -> Values:
    """Exempt drift from the budgets of 0 nodes. Their schedules and the other budgets stay."""
    budgets = []
    for budget in entries(at(pool.value, "spec", "disruption"), "budgets"):
        reasons = [reason for reason in budget.get("reasons") or ("Empty", "Underutilized") if reason != "Drifted"]
        if budget.get("nodes") not in {"0", "0%"}:
            budgets.append(budget)
        elif reasons:
            budgets.append({**budget, "reasons": reasons})
    return {"spec.disruption.budgets": as_value([*budgets, {"nodes": "1", "reasons": ["Drifted"]}])}


OPEN_BUDGET: Final = Fix("let the budget allow one eviction", _allow_eviction, for_need=needs.instead_of_opening_budget)
_BUDGET: Final = Cause("{objects} {many:allows|allow} no eviction{detail: of %}", OPEN_BUDGET)
_UNPROTECT: Final = f"remove the annotation karpenter.sh/do-not-disrupt, {_MAY_LOSE_WORK}"

KEPT: Final = {
    "pdb": _BUDGET,
    "pdb-overlap": Cause(
        "{objects} select the same pods{detail: of %}, which forbids their eviction",
        "change the selectors so that one PDB selects each pod",
    ),
    "do-not-disrupt": Cause(
        "the annotation karpenter.sh/do-not-disrupt protects {objects}",
        Fix(_UNPROTECT, _allow_disruption),
        traits=Trait.UNTIL_EMPTY,
    ),
    "safe-to-evict": Cause(
        "the annotation cluster-autoscaler.kubernetes.io/safe-to-evict forbids evicting {objects}",
        Fix(f"remove the annotation, {_MAY_LOSE_WORK}", on_templates({_SAFE_TO_EVICT: NULL})),
        traits=Trait.UNTIL_EMPTY,
    ),
    "scheduler-profile": Cause("the NodePool cannot tell that the scheduler profile would place new pods of {objects}"),
    "scale-down-disabled": Cause(
        "the annotation cluster-autoscaler.kubernetes.io/scale-down-disabled is set on {objects}"
    ),
    "local-storage": Cause(
        "pods of {objects} have local storage (emptyDir or hostPath)",
        Fix(
            _MAY_LOSE_DATA,
            on_templates({_SAFE_TO_EVICT: "true"}, _MAY_LOSE_DATA),
            flag("skip-nodes-with-local-storage", "false"),
        ),
        traits=Trait.UNTIL_EMPTY,
    ),
    "kube-system-pod": Cause(
        "no PDB allows evicting the kube-system pods of {objects}",
        Fix("set --skip-nodes-with-system-pods=false", flag("skip-nodes-with-system-pods", "false")),
    ),
    "no-controller": Cause(
        "no built-in controller would recreate {objects}", GIVE_CONTROLLER, traits=Trait.UNTIL_EMPTY
    ),
    "min-replica-count": Cause(
        "{objects} {many:has|have} fewer replicas than --min-replica-count",
        Fix("lower --min-replica-count", flag("min-replica-count", "0")),
    ),
}

DRAINS: Final = {
    "tolerates-cordon": Cause(
        "{objects} {many:tolerates|tolerate} the cordon, so {many:its|their} pods can return to a drained node",
        TOLERATE_LESS,
    ),
    "pdb": _BUDGET,
    "pdb-waits": Cause(
        "{objects} {many:allows|allow} the next eviction only when a replacement is ready",
        Fix("", for_need=needs.instead_of_faster_drains),
    ),
    "pdb-unhealthy": Cause(
        "{objects} {many:has|have} too few healthy pods, because some are broken already",
        Fix(
            "let the budget evict unhealthy pods",
            on_objects(["PodDisruptionBudget"], {"spec.unhealthyPodEvictionPolicy": "AlwaysAllow"}),
            for_need=needs.instead_of_evicting_unhealthy,
        ),
    ),
    "pdb-uncounted": Cause(
        "{objects} {many:allows|allow} no eviction, because {many:it also selects|they also select} pods whose "
        "controller has no scale",
        "leave the pods of Jobs and DaemonSets out of the selector",
    ),
    "pdb-overlap": KEPT["pdb-overlap"],
    "do-not-disrupt": Cause(
        "karpenter.sh/do-not-disrupt is set on {objects}",
        Fix(_UNPROTECT, _allow_disruption, for_need=needs.instead_of_unprotecting),
    ),
    "task": Cause(
        "karpenter.sh/do-not-disrupt protects {objects} until it ends",
        "set terminationGracePeriod in the NodePool, which limits the wait only on nodes launched after that",
    ),
    "disruption-budget": Cause(
        "a disruption budget of {objects} allows 0 drifted nodes",
        Fix(
            "allow at least one node for the reason Drifted",
            on_objects(
                ["NodePool"],
                _allow_drift,
                "limit the budget of 0 nodes to Empty and Underutilized, and allow 1 for Drifted",
            ),
        ),
    ),
    "node-not-ready": Cause(
        "{objects} {many:is|are} NotReady, which uses up the disruption budget{detail: of %}",
        "repair each such node before the upgrade",
    ),
    "pool-limit": Cause("a replacement node would exceed the {bound}", RAISE_LIMIT),
    "no-replacement": Cause("no node can be launched that fits the pods{detail: of %}"),
    "slow-stop": Cause(
        "pods take that long to stop, and their terminationGracePeriodSeconds allows it",
        "shorten their shutdown, including any preStop sleep",
    ),
}
