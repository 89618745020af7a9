"""Turns a drill's observations into a status and findings."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.causes.replicas import STAGES
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import shortage_has
from stowplan_autoscaling.cosim.results.report import DrainBlocker, Finding, FindingCost, Recovery, WorkloadHarm
from stowplan_autoscaling.inputs.ecosystem.clouds import service_named, services
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.questions.judge.confidence.coverage import report_of
from stowplan_autoscaling.questions.judge.verdicts.fault_rules import is_harm, is_redundant, status_of

from .result import DRAIN, DrillResult

_SLOW_SHARE: Final = 0.25
_SLOW_SECONDS: Final = 300.0


def judged(
    kind: str,
    target: str,
    recovery: Recovery,
    gaps: Sequence[Gap],
    guessed: Collection[str] = (),
    add_ons: Collection[str] = (),
) -> DrillResult:
    """Return the result of one run. `gaps` bear on it. `guessed_workloads` and `lone_add_ons` give the last two."""
    excused = guessed if kind == "traffic" else ()
    harms = [each for each in recovery.harms if each.cause != "frozen" and each.workload not in excused]
    weakened = [each for each in harms if is_redundant(kind, each)]
    spared = {each.workload for each in weakened}
    harms = [replace(each, missing=0) if each.workload in spared else each for each in harms]
    harms = [each for each in harms if is_harm(kind, each)]
    back = [harm for harm in harms if harm.workload in add_ons and _has_come_back(harm)]
    harms = [harm for harm in harms if harm not in back]
    gaps = [*gaps, *_doubts(recovery)]
    blockers = [each for each in recovery.blockers if each.is_final]
    is_blocked = kind == "upgrade" and recovery.old_nodes > 0 and recovery.end == "stuck"
    is_excused = False
    if is_blocked and blockers:
        blockers = [each for each in blockers if each.workload not in guessed]
        is_blocked, is_excused = bool(blockers), not blockers
    findings = list(
        _blocked(recovery, blockers) if is_blocked else _slowed(recovery) if recovery.end == "recovered" else ()
    )
    if not is_blocked and _has_timed_out(recovery):
        is_blocked, blockers = True, sorted(recovery.blockers, key=lambda each: -each.seconds)[:1]
        cause = blockers[0].cause if blockers else "slow-stop"
        findings = [finding("upgrade-timed-out", [each.object for each in blockers], cause=cause, detail="")]
    if recovery.forced:
        findings = [*(each for each in findings if each.code != "upgrade-slowed"), *_forced(recovery)]
    if recovery.may_return and all(each.cause != "tolerates-cordon" for each in findings):
        findings.append(finding("upgrade-at-risk", recovery.may_return, cause="tolerates-cordon"))
    findings += _of_harms(kind, harms)
    if weakened:
        findings.append(finding("drill-redundancy-lost", sorted(spared), pods=sum(each.missing for each in weakened)))
    if back:
        longest = max(harm.down_seconds for harm in back)
        findings.append(finding("drill-add-on-down", [harm.workload for harm in back], seconds=longest))
    is_unfinished = recovery.end == "cut" or recovery.old_nodes > 0
    status = status_of(
        harms, is_blocked=is_blocked, is_forced=bool(recovery.forced), has_gaps=bool(gaps) or is_unfinished
    )
    if is_unfinished and status != "failed" and not (is_excused and gaps):
        gaps = [*gaps, new_gap("drill-unfinished", "the run ended before the drill did")]
    has_ended = recovery.end == "recovered"
    return DrillResult(
        kind=kind,
        target=target,
        status=status,
        workloads=tuple(sorted({each.workload for each in (*harms, *(blockers if is_blocked else ()))} - {""})),
        harms=tuple(harms),
        killed_pods=sum(harm.killed for harm in recovery.harms),
        waiting_pods=sum(recovery.need_new_node.values()),
        weakened=tuple(weakened),
        add_ons=tuple(back),
        findings=tuple(sorted(findings, key=lambda each: each.code == "upgrade-slowed")),
        gaps=tuple(map(report_of, gaps)),
        duration_seconds=recovery.seconds if kind == "upgrade" and has_ended else recovery.upgrade_seconds,
        recovery_seconds=recovery.seconds if kind not in {"upgrade", "traffic"} and has_ended else None,
        hourly_cost_before=recovery.hourly_before if kind == "spot" and recovery.hourly_before else None,
        hourly_cost_after=recovery.hourly_after if kind == "spot" and recovery.hourly_before else None,
        timeline=recovery.timeline,
    )


def as_drain(drill: DrillResult) -> DrillResult:
    """Return the result of a drain that was judged as an upgrade."""
    findings = [
        finding(found.code, found.objects, found.cost, cause=found.cause, **found.evidence, operation=DRAIN)
        if found.code in {"upgrade-blocked", "upgrade-slowed"}
        else found
        for found in drill.findings
    ]
    return replace(drill, kind=DRAIN, findings=tuple(findings))


def _has_come_back(harm: WorkloadHarm) -> bool:
    return harm.down_seconds > 0 and not (harm.missing or harm.is_down or harm.is_losing)


def _why_down(kind: str, harm: WorkloadHarm) -> str:
    if harm.cause == "preempted":
        return harm.cause
    if harm.replicas == 1 and not harm.need.peers:
        return "single-replica"
    if kind in {"zone", "node"}:
        return "not-spread"
    return "slow-start" if kind == "spot" and harm.need.budgets else "drained-together"


def _by_cause(blockers: Iterable[DrainBlocker]) -> dict[str, list[DrainBlocker]]:
    groups: dict[str, list[DrainBlocker]] = defaultdict(list)
    for each in sorted(blockers, key=lambda each: (each.cause == "pdb-waits", -each.seconds)):
        groups[each.cause].append(each)
    return groups


def _blocked(recovery: Recovery, blockers: Sequence[DrainBlocker]) -> Iterator[Finding]:
    for cause, some in (_by_cause(blockers) or {"no-replacement": []}).items():
        objects = dict.fromkeys(each.object for each in some)
        # The names of new nodes differ between runs, so those that are left are no objects to compare.
        detail = some[0].detail if some else some_of(recovery.nodes_left, 2)
        why = {"bound": detail, "pool": Key.parse(some[0].object).name} if cause == "pool-limit" else {"detail": detail}
        yield finding("upgrade-blocked", objects, FindingCost(), cause=cause, nodes=recovery.old_nodes, **why)


def _forced(recovery: Recovery) -> Iterator[Finding]:
    groups = _by_cause(each for each in recovery.blockers if each.workload in recovery.forced)
    limits = recovery.forced_after
    for cause, some in groups.items():
        objects = dict.fromkeys(each.object for each in some)
        yield finding("upgrade-forced", objects, cause=cause, detail="", said=limits.get(some[0].workload, ""))
    if not groups:
        yield finding("upgrade-forced", recovery.forced, cause="slow-stop", said=limits.get(recovery.forced[0], ""))


def _has_timed_out(recovery: Recovery) -> bool:
    """Return whether a drain exceeded a time limit that no setting changes."""
    return any(service_named(name).upgrades.is_limit_fixed for name in recovery.overdue)


def _doubts(recovery: Recovery) -> Iterator[Gap]:
    """Yield a gap for each thing that went well in the run and may not in the cluster."""
    for name in recovery.overdue:
        upgrades = service_named(name).upgrades
        if upgrades.drain_limit and not upgrades.is_limit_fixed:
            minutes = upgrades.drain_limit // MINUTE
            reason = f"a drain takes over {minutes} min, after which {name} by default stops the upgrade"
            yield new_gap("drain-timeout", reason, remedy="raise the node pool's drain timeout")
    if recovery.may_return and not _has_timed_out(recovery):
        strict = " or ".join(service.name for service in services() if service.upgrades.needs_empty_node)
        reason = f"{strict} may give up, because pods of {some_of(recovery.may_return, 1)} can return to a drained node"
        yield new_gap("cordon-tolerated", reason, workloads=recovery.may_return)
    if recovery.uncertain_webhooks:
        names = some_of(recovery.uncertain_webhooks, 1)
        yield new_gap("webhook-unknown", f"it is not known whether the webhook {names} admits the new pods")


def _slowed(recovery: Recovery) -> Iterator[Finding]:
    least = max(_SLOW_SHARE * recovery.seconds, _SLOW_SECONDS)
    for cause, some in _by_cause(each for each in recovery.blockers if each.seconds >= least).items():
        objects = dict.fromkeys(each.object for each in some)
        yield finding("upgrade-slowed", objects, cause=cause, seconds=float(some[0].seconds), detail="")


def _of_harms(kind: str, harms: Sequence[WorkloadHarm]) -> Iterator[Finding]:
    """Yield one finding for each kind of harm and cause, the lasting ones first."""
    groups: dict[tuple[int, str, str, str], list[WorkloadHarm]] = defaultdict(list)
    for each in sorted(harms, key=lambda each: (-each.down_seconds, -each.missing, -each.lost_seconds)):
        is_spot_only = kind == "spot" and shortage_has(each.cause, Trait.NEEDS_ANY_NODE)
        cause = "spot-only" if is_spot_only else each.cause or "pod-start-up"
        if each.missing:
            rule = "" if cause == "spot-only" else str(each.reason.get("reason", ""))
            groups[0, "drill-not-recovered", cause, rule].append(each)
        elif each.killed:
            groups[2, "drill-jobs-killed", "", ""].append(each)
        elif each.queued:
            groups[1 if each.is_losing else 3, "drill-jobs-queued", cause, ""].append(each)
        elif each.down_seconds and each.undrained:
            groups[2, "drill-down", each.undrained, ""].append(each)
        elif each.down_seconds and not each.is_losing:
            groups[2, "drill-down", _why_down(kind, each), ""].append(each)
        else:
            groups[1 if each.is_losing else 3, "drill-load-lost", cause, ""].append(each)
    for (_, code, cause, rule), some in sorted(groups.items()):
        down, pods = some[0].down_seconds, sum(each.missing + each.killed for each in some)
        names, cost = [each.workload for each in some], FindingCost(outage_seconds=down)
        why: dict[str, float | str] = {"detail": "", **some[0].reason} if rule else {"detail": some[0].detail}
        if cause == "pool-limit":
            why |= some[0].reason
        if code == "drill-down" and (stages := some[0].stages):
            longest = max(stages, key=stages.__getitem__)
            why["stage"] = f"the longest stage was {STAGES[longest]}"
        yield finding(code, names, cost, cause=cause, pods=pods, seconds=down, **why)
