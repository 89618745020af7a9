"""Decides which gaps bear on a drill."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.dumps.operators import OPERATORS
from stowplan_autoscaling.cosim.loading.owners import at, is_selected_by
from stowplan_autoscaling.cosim.loading.preparing.needs import manager_of
from stowplan_autoscaling.cosim.loading.queries.other_scalers import scaled_elsewhere, scaled_elsewhere_gaps
from stowplan_autoscaling.cosim.loading.schema.kinds import WEBHOOK_KINDS
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import shortage_has
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.cosim.results.report import NodeShare, Recovery, WorkloadHarm
from stowplan_autoscaling.inputs import frozen as reasons
from stowplan_autoscaling.inputs.keys import JOBS, ORDERED, REPLICATED, Key
from stowplan_autoscaling.inputs.needs import MIN_READY, ONE_POD
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import EVERY_WORKLOAD, NODES, applies, new_gap, unplaced_gap
from stowplan_autoscaling.inputs.spec.option_terms import terms_of
from stowplan_autoscaling.inputs.spec.recording import Gap, RecordingSpec
from stowplan_autoscaling.questions.judge.confidence.coverage import unreplayed
from stowplan_autoscaling.questions.judge.verdicts.fault_rules import is_redundant

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_ETCD_ROLES: Final = ("etcd",), ("control-plane", "master")
"""etcd runs on nodes with its own role if there are any, and otherwise on those of the control plane."""
_MOST_UNLOADED: Final = 0.1
"""If more than this share of the pods has no known load, the traffic drill is not evaluated."""


def guessed_workloads(kind: str, loaded: LoadedSimulation, recovery: Recovery) -> set[str]:
    """Return the workloads that may fail a drill only because they are frozen, or their operator is not simulated.

    The run does not scale them under more traffic, or does not evict them in an upgrade.
    """
    frozen = loaded.frozen.workloads if loaded.frozen else ()
    why = {reasons.AUTOSCALER} if kind == "traffic" else {reasons.RESOURCE_CLAIMS, reasons.RUN_TIME}
    operated = {name for gap in _operator_budgets(loaded, recovery) for name in gap.workloads}
    if kind == "traffic":
        operated.update(scaled_elsewhere(loaded))
    return operated | {each.workload for each in frozen if each.reason in why}


def without_unknown_nodes(kind: str, loaded: LoadedSimulation, recovery: Recovery) -> tuple[Recovery, list[Gap]]:
    """Return the recovery with a gap in place of the harm to pods that lack a node which the provider may create."""
    gaps = []
    unplaced = {harm.workload for harm in recovery.harms if harm.missing}
    uncertain = [gap for gap in loaded.gaps if gap.code == "rule-uncertain" and unplaced.issuperset(gap.workloads)]
    for scheduler in (*loaded.scheduler_gaps, *uncertain):
        if any(harm.workload in scheduler.workloads for harm in recovery.harms):
            others = tuple(harm for harm in recovery.harms if harm.workload not in scheduler.workloads)
            recovery = replace(recovery, harms=others)
            gaps.append(unplaced_gap(scheduler.workloads, scheduler))
    for provider in (gap for gap in loaded.gaps if gap.code in {"nodes-on-demand", "type-not-known"}):
        stranded = [
            harm
            for harm in recovery.harms
            if shortage_has(harm.cause, Trait.NEEDS_MORE_NODES) and not is_redundant(kind, harm)
        ]
        if names := sorted({harm.workload for harm in stranded}.intersection(provider.workloads)):
            recovery = replace(recovery, harms=tuple(harm for harm in recovery.harms if harm.workload not in names))
            gaps.append(unplaced_gap(names, provider))
    return recovery, gaps


def without_owned_pods(loaded: LoadedSimulation, recovery: Recovery) -> tuple[Recovery, list[Gap]]:
    """Return the recovery with a gap in place of the loss of pods that have an owner, though no controller.

    An operator may recreate these, as the Operator Lifecycle Manager does for a CatalogSource.
    """
    lost = {harm.workload for harm in recovery.harms if harm.missing}
    names = [pod.described for pod in loaded.written if pod.kind == "Pod" and pod.described in lost and manager_of(pod)]
    if not names:
        return recovery, []
    reason = f"it is not known whether the owner of {some_of(names, 1)} recreates a lost pod"
    gap = new_gap("operator-unknown", reason, remedy="check that its operator does", workloads=names)
    return replace(recovery, harms=tuple(harm for harm in recovery.harms if harm.workload not in names)), [gap]


def without_lifted_budgets(loaded: LoadedSimulation, recovery: Recovery) -> Recovery:
    """Return the recovery without the harm to the workloads of an operator that may lift its budgets."""
    operators = set(_liftable_budgets(loaded, recovery).values())
    harms = (harm for harm in recovery.harms if loaded.needs.get(harm.workload, ONE_POD).manager not in operators)
    return replace(recovery, harms=tuple(harms))


def _liftable_budgets(loaded: LoadedSimulation, recovery: Recovery) -> dict[str, str]:
    """Return the owner of each budget that a drain waits for, if it waits only for those of unknown operators."""
    owners = {budget.described: manager_of(budget) for budget in loaded.of("PodDisruptionBudget")}
    found = {}
    for blocker in (blocker for blocker in recovery.blockers if blocker.is_final):
        owner = owners.get(blocker.object, "")
        is_understood = loaded.needs.get(blocker.workload, ONE_POD).is_understood
        if not owner or Key.parse(owner).kind in REPLICATED or is_understood:
            return {}
        found[blocker.object] = owner
    return found


def _operator_budgets(loaded: LoadedSimulation, recovery: Recovery) -> Iterator[Gap]:
    """Yield a gap for each budget that stops a drain, where an operator may move the pods or lift the budget."""
    waiting = [blocker for blocker in recovery.blockers if blocker.is_final and blocker.cause != "pdb"]
    for name, owner in _liftable_budgets(loaded, recovery).items():
        if workloads := sorted({blocker.workload for blocker in waiting if blocker.object == name}):
            reason = f"the drain waits for {name}, which the operator of {owner} may lift"
            remedy = f"check that the operator lets a drain go on; if it does not, annotate the pods with {MIN_READY}"
            yield new_gap("operator-unknown", reason, remedy=remedy, workloads=workloads)
    objects = {each.described: each for each in loaded.of("PodDisruptionBudget", *ORDERED)}
    frozen = loaded.frozen.workloads if loaded.frozen else ()
    uncontrolled = {one.workload for one in frozen if one.reason == reasons.NO_CONTROLLER}
    for each in recovery.blockers:
        if not each.is_final or each.cause != "pdb" or each.object not in objects:
            continue
        need = loaded.needs.get(each.workload, ONE_POD)
        helper = OPERATORS[need.operator].drain_helper if need.operator else ""
        budget = objects[each.object]
        owner = manager_of(budget)
        # A budget that does not match the template selects a role, which something assigns at run time.
        selects_role = each.workload in objects and not is_selected_by(objects[each.workload], budget)
        is_owned = bool(owner) and Key.parse(owner).kind not in REPLICATED
        is_custom = each.workload in uncontrolled and Key.parse(each.workload).kind not in {"Pod", *JOBS, *REPLICATED}
        if helper and any(helper in one.name for one in loaded.of("Deployment")):
            reason = f"{each.object} allows no eviction, and {helper}, which moves its pods, is not simulated"
            remedy = f"drill with a copy of the budget in {Term.MANIFESTS} that allows one eviction"
            yield new_gap("operator-unknown", reason, remedy=remedy, workloads=[each.workload])
        elif (is_owned or selects_role or is_custom or need.manager == each.workload) and not need.is_understood:
            reason = f"{each.object} allows no eviction, unless an operator steps in"
            remedy = (
                f"if it does, drill with a copy of the budget in {Term.MANIFESTS} that allows one eviction; "
                f"if not, annotate the pods with {MIN_READY}"
            )
            yield new_gap("operator-unknown", reason, remedy=remedy, workloads=[each.workload])


def _single_copies(loaded: LoadedSimulation) -> Iterator[Gap]:
    """Yield a gap for Longhorn volumes with one replica. Only Longhorn's own objects say which node has it."""
    names = []
    for each in loaded.of("PersistentVolume"):
        csi = at(each.value, "spec", "csi")
        if csi.get("driver") == "driver.longhorn.io" and at(csi, "volumeAttributes").get("numberOfReplicas") == "1":
            names.append(each.described)
    if names:
        reason = f"Longhorn keeps the only replica of {some_of(names, 1)} on a node that is not known"
        yield new_gap("operator-unknown", reason, remedy="move the data to a volume with 2 or more replicas")


def _budgets_over_jobs(loaded: LoadedSimulation) -> Iterator[Gap]:
    """Yield a gap for each budget that a Job's pod blocks. Runs leave out finished pods, which block it too."""
    for budget in sorted({name for each in loaded.needs.values() for name in each.job_budgets}):
        reason = f"{budget} also selects pods of a Job, and allows no eviction while one exists"
        yield new_gap("budget-selects-job", reason)


def unseen_webhooks(loaded: LoadedSimulation, harms: Sequence[WorkloadHarm]) -> list[Note]:
    """Return a caveat if a workload was down, and the dump does not show whether it serves a webhook."""
    kinds = {each.kind for each in loaded.written}
    was_down = any(each.down_seconds for each in harms)
    if not was_down or not loaded.spec.cluster.snapshot or not kinds.isdisjoint(WEBHOOK_KINDS):
        return []
    clauses = (
        "the snapshot has no webhook configurations",
        "if a workload that went down serves one, pods may not come back",
    )
    return [note("webhooks-unseen", *clauses, remedy="a new `stowplan snapshot` includes them", is_decisive=True)]


def unsettled(before: Collection[str], after: Collection[str]) -> Iterator[Gap]:
    """Yield a gap for the workloads that a change leaves short without a fault, since a drill cannot harm those."""
    if names := sorted(set(after) - set(before)):
        yield new_gap(
            "change-unsettled",
            f"the change leaves {some_of(names, 1)} short or not rolled out even without a fault",
            workloads=names,
        )


def already_down(struck: Sequence[NodeShare], nodes: Sequence[NodeShare], recovery: Recovery) -> list[Gap]:
    """Return a gap if all workloads on the struck nodes, or on all `nodes`, were down before the fault."""
    down = set(recovery.down_before)
    workloads = {name for node in struck for name in (*node.pods, *node.unready)}
    if not workloads and all(down.issuperset(node.pods) for node in nodes):
        # Pending pods are on no node.
        workloads = down
    if not workloads or not workloads <= down:
        return []
    names = sorted(workloads)
    reason = f"the drill tests nothing, with {some_of(names, 2)} down before the fault"
    return [new_gap("already-down", reason, workloads=names)]


def control_plane_nodes(loaded: LoadedSimulation) -> set[str]:
    """Return the names of the nodes that are assumed to run etcd. A managed control plane has none."""
    for roles in _ETCD_ROLES:
        labels = {f"node-role.kubernetes.io/{role}" for role in roles}
        if names := {node.name for node in loaded.of("Node") if labels & at(node.value, "metadata", "labels").keys()}:
            return names
    return set()


def lost_control_plane(loaded: LoadedSimulation, lost: Sequence[NodeShare], working: Sequence[NodeShare]) -> list[Gap]:
    """Return a gap if a fault leaves no majority of the control-plane nodes. In a run, the API never fails."""
    members = control_plane_nodes(loaded)
    before = members.intersection(node.node for node in working)
    after = before.difference(node.node for node in lost)
    if after == before or 2 * len(after) > len(members):
        return []
    if len(members) == 1:
        reason = "the only control-plane node would be down, and no pod is replaced until it is back"
        return [new_gap("control-plane-lost", reason)]
    reason = (
        f"{len(members) - len(after)} of {len(members)} control-plane nodes would be down, "
        "and no pod is replaced while etcd has no quorum"
    )
    return [new_gap("control-plane-lost", reason)]


def gaps_of(kind: str, loaded: LoadedSimulation, nodes: Sequence[NodeShare], recovery: Recovery) -> list[Gap]:
    """Return the gaps that bear on a drill of these nodes.

    Those are the gaps of the whole cluster, and frozen workloads whose behavior the drill depends on. A gap in the
    history of one workload bears only on the traffic drill.
    """
    scope = {EVERY_WORKLOAD: ("Any", "Nodes", "CPU", "Replicas")} if kind == "traffic" else NODES
    gaps = [*loaded.gaps, *unreplayed(loaded.spec.recording or RecordingSpec())]
    found = [each for each in gaps if applies(each, scope)]
    struck = {name for node in nodes for name in node.pods} | {each.workload for each in recovery.blockers}
    if kind == "traffic":
        found += scaled_elsewhere_gaps(loaded, {harm.workload for harm in recovery.harms})
    else:
        found += [gap for gap in gaps if gap.code == "pods-differ" and struck.issuperset(gap.workloads)]
    frozen: dict[str, list[reasons.FrozenWorkload]] = defaultdict(list)
    unknown = []
    for each in loaded.frozen.workloads if loaded.frozen else ():
        need = loaded.needs.get(each.workload, ONE_POD)
        if each.reason == reasons.NO_CONTROLLER and need.manager == each.workload:
            if each.workload in struck and kind != "traffic" and not need.is_understood:
                unknown.append(each.workload)
            continue
        if each.reason in reasons.OF_SCHEDULERS and Key.parse(each.workload).kind == "DaemonSet":
            continue
        is_scaler = each.reason == reasons.AUTOSCALER
        # A bare pod causes no gap, because it is known not to come back.
        if each.workload in struck and Key.parse(each.workload).kind != "Pod" and is_scaler == (kind == "traffic"):
            frozen[each.reason].append(each)
    found += _operator_budgets(loaded, recovery)
    if unknown:
        reason = f"it is not known what the operator of {some_of(unknown, 1)} does about a lost pod"
        found.append(new_gap("operator-unknown", reason, workloads=unknown))
    for first, *others in frozen.values():
        names = tuple(each.workload for each in (first, *others))
        reason = f"the run keeps {some_of(names, 1)} frozen ({first.cause})"
        with terms_of(loaded.simulation):
            found.append(new_gap("workload-frozen", reason, remedy=first.remedy, workloads=names))
    if not found and any(each.cause == "frozen" for each in recovery.harms):
        found.append(new_gap("workload-frozen", "pods on the lost nodes have no simulated controller"))
    if recovery.lost_majority:
        reason = f"{some_of(recovery.lost_majority, 1)} lost its majority, and may need one"
        found.append(new_gap("quorum-unknown", reason, workloads=recovery.lost_majority))
    if kind == "upgrade" and not any(each.cause == "pdb-uncounted" and each.is_final for each in recovery.blockers):
        found += _budgets_over_jobs(loaded)
    return [*found, *(_unloaded(loaded, nodes) if kind == "traffic" else _single_copies(loaded))]


def _unloaded(loaded: LoadedSimulation, nodes: Sequence[NodeShare]) -> Iterator[Gap]:
    if assumed := loaded.spec.assumed_load:
        yield new_gap("load-unknown", f"the load of {some_of(assumed, 2)} is assumed", workloads=assumed)
    driven = {str(each.target) for each in loaded.spec.demand}
    pods = [
        (name, count)
        for node in nodes
        for name, count in node.pods.items()
        if Key.parse(name).namespace != "kube-system"
    ]
    dumped = {each.described for each in loaded.objects if each.dumped}
    without = [(name, count) for name, count in pods if name in dumped and name not in driven]
    if sum(count for _, count in without) > _MOST_UNLOADED * sum(count for _, count in pods):
        names = sorted({name for name, _ in without})
        yield new_gap("load-unknown", f"the load of {some_of(names, 2)} is not known", workloads=names)
