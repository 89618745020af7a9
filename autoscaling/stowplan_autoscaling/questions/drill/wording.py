"""This module writes the sentences of the drills' answer for the terminal, Markdown, the report and the operator."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.cosim.results.report import Recovery, WorkloadHarm
from stowplan_autoscaling.inputs.needs import Need
from stowplan_autoscaling.inputs.spec.errors import some_of

from .result import DRAIN, DrillResult


def short_names(names: Sequence[str], most: int = 2) -> str:
    """Return some of these objects, without the kind of a Deployment."""
    return some_of([name.removeprefix("Deployment ") for name in names], most)


def short_target(drill: DrillResult) -> str:
    """Return the zone or the node of a drill. Nodes lose their shared domain, as of ip-10-0-1-7.ec2.internal."""
    host = drill.target.partition(".")[0]
    return host if drill.kind in {"node", DRAIN} and not host.isdigit() else drill.target


def times(headroom: float | None) -> str:
    """Return a headroom with one decimal at most, since its search is no more exact."""
    return f"{round(headroom or 1, 1):g}"


def losing_time(harm: WorkloadHarm) -> str:
    """Return for how long a workload lost load. If it still did when the run ended, that is only a lower bound."""
    return f"{'at least ' * harm.is_losing}{seconds(harm.lost_load.seconds)}" if harm.lost_load else ""


def lost_load(harm: WorkloadHarm) -> str:
    """Return a phrase such as "23% of its load for 4 min", or "" if that was not measured."""
    return f"{harm.lost_load.share:.0%} of its load for {losing_time(harm)}" if harm.lost_load else ""


def _gap(drill: DrillResult) -> list[str]:
    """Return why a drill is not evaluated."""
    return [gap.reason for gap in drill.gaps[:1] if drill.status == "not evaluated"]


def summary(drill: DrillResult, currency: str, separator: str = "; ") -> str:
    """Return one line about a drill of nodes."""
    if drill.loses_control_plane:
        return drill.gaps[0].reason
    gone = [each.workload for each in drill.harms if each.missing]
    down = sorted(
        (each for each in drill.harms if each.down_seconds and not each.missing), key=lambda each: -each.down_seconds
    )
    losing = [each.workload for each in drill.harms if each.lost_seconds and not (each.missing or each.down_seconds)]
    parts = _gap(drill)
    is_unharmed = not drill.harms and not parts
    if blockers := [each for each in drill.findings if each.code == "upgrade-blocked"]:
        names = [name for each in blockers for name in each.objects]
        parts.append(f"never ends: blocked by {short_names(names, 1)}" if names else "never ends: no replacement node")
    elif any(each.code == "upgrade-timed-out" for each in drill.findings):
        parts.append("EKS gives up, because a drain takes over 15 min")
    elif drill.duration_seconds is not None:
        length = f"takes {'at least ' * drill.is_at_least}{seconds(drill.duration_seconds)}"
        parts.append(f"{length}, without downtime" if is_unharmed else length)
    elif drill.judged_as == "upgrade" and not parts:
        parts.append("not finished")
    if any(each.code == "upgrade-forced" for each in drill.findings):
        parts.append("pods are deleted by force")
    if gone:
        parts.append(
            f"{counted(sum(each.missing for each in drill.harms), 'replica')} of {short_names(gone, 1)} not back"
        )
        parts[-1] += _needing(next(each for each in drill.harms if each.missing).need)
    if down:
        longest = "up to " * (len(down) > 1) + seconds(down[0].down_seconds)
        parts.append(f"{short_names([each.workload for each in down], 1)} down for {longest}{_needing(down[0].need)}")
    if losing:
        parts.append(f"{short_names(losing, 1)} lost load")
    if is_unharmed and drill.recovery_seconds is not None:
        back = f"; recovers in {seconds(drill.recovery_seconds)}" * bool(drill.recovery_seconds)
        parts.append(f"no downtime{back}")
    if drill.weakened and is_unharmed:
        parts.append(f"no downtime; less redundancy for {short_names([each.workload for each in drill.weakened], 1)}")
    if drill.add_ons:
        longest = seconds(max(harm.down_seconds for harm in drill.add_ons))
        parts.append(
            f"not counted: add-on {short_names([harm.workload for harm in drill.add_ons], 1)} down for {longest}"
        )
    if drill.killed_pods:
        parts.append(f"{counted(drill.killed_pods, 'running job')} killed")
    if drill.hourly_cost_before and drill.hourly_cost_after and drill.status != "failed":
        parts.append(f"{money(drill.hourly_cost_after, currency)}/h, was {money(drill.hourly_cost_before, currency)}/h")
    return separator.join(parts)


def remaining_harm(drill: DrillResult) -> str:
    """Return a clause on why a drill that ran with fixes still does not pass."""
    blockers = [name for found in drill.findings if has_trait(found, Trait.STOPS_UPGRADE) for name in found.objects]
    staying = [harm.workload for harm in drill.harms if harm.is_down]
    down = [harm.workload for harm in drill.harms if harm.down_seconds and not harm.is_down]
    short = [harm.workload for harm in drill.harms if not harm.down_seconds and not harm.is_down]
    effects = {"block a drain": blockers, "stay down": staying, "go down": down, "lose pods or load": short}
    clauses = [f"{short_names(names)} would still {effect}" for effect, names in effects.items() if names]
    return ", and ".join(clauses) or "pods would still be evicted by force"


def _needing(need: Need) -> str:
    return f" (needs {need.ready} of {need.replicas})" if need.ready > 1 else ""


def of_needs(needs: Mapping[str, Need], exposed: Sequence[str]) -> Iterator[Note]:
    """Yield the notes on what workloads need. `exposed` is as in `DrillResult`."""
    if exposed:
        yield note(
            "exposed", f"losing a node that was not drilled would take down {short_names(exposed)}", is_decisive=True
        )
    if names := [name for name, each in needs.items() if each.unhealthy]:
        text = f"pods of {short_names(names)} are broken in the snapshot, and stay so unless their template changes"
        yield note("broken-pods", text, is_decisive=True)
    if any(each.operator == "Longhorn" for each in needs.values()):
        text = "Longhorn is assumed to have a healthy replica of each volume on the nodes that are left"
        yield note("longhorn", text, is_decisive=True)


def of_traffic(drill: DrillResult, factor: float | None) -> str:
    """Return one line about the traffic drill. `factor` is the one that was asked for."""
    headroom = f"headroom {'at least ' * drill.is_at_least}x{drill.headroom:g}"
    harm = [each.message for each in drill.findings[:1]]
    when = "beyond it" if factor is None else f"at x{factor:g}"
    return "; ".join([*_gap(drill), headroom, *(f"{when}, {text}" for text in harm)])


def notes(short_before: Sequence[str], runs: Mapping[str, Sequence[Recovery]], factor: float | None) -> Iterator[Note]:
    """Yield the assumptions of one candidate's drills. `runs` are those that were judged, by kind."""
    recoveries = [each for some in runs.values() for each in some]
    if short_before:
        text = f"before any fault, these lack replicas, lose load or roll out: {short_names(short_before)}"
        yield note("short-before", text, is_decisive=True)
    if "traffic" in runs and factor is None:
        text = "the traffic drill passes or fails on 10% more load, whatever its headroom is"
        yield note("default-factor", text, remedy=f"ask about more with {Term.FACTOR}", is_decisive=True)
    if any(each.ended_instances for each in recoveries):
        hanging = "if it only hangs, its pods are evicted after 5 min, and those of a StatefulSet wait for the deletion"
        yield note("node-deleted", "the cloud deletes the Node of a lost instance", hanging)
    if misrouted := max((each.misrouted_seconds for each in recoveries), default=0.0):
        text = f"requests go to pods on a dead node for {seconds(misrouted)}"
        yield note("misrouted", text, "that is not counted as lost load")
