"""This module writes the sentences of the drills' answer for the terminal, Markdown, the report and the operator."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from stowplan_autoscaling.answers.sentences import as_sentences
from stowplan_autoscaling.experiment.judging.fault_rules import SEVERITY
from stowplan_autoscaling.experiment.wording import counted, money, seconds
from stowplan_autoscaling.inputs.needs import Need
from stowplan_autoscaling.results.report import Recovery
from stowplan_autoscaling.spec.errors import some_of

from .result import DrillReport, DrillResult, Fix


def _short(names: Sequence[str], most: int = 2) -> str:
    return some_of([name.removeprefix("Deployment ") for name in names], most)


def _gap(drill: DrillResult) -> list[str]:
    """Return why a drill is not evaluated, without the detail in brackets at its end."""
    reasons = [gap.reason for gap in drill.gaps[:1] if drill.status == "not evaluated"]
    return [each.partition(" (")[0] if each.endswith(")") else each for each in reasons]


def summary(drill: DrillResult, currency: str) -> str:
    """Return one line about a drill of nodes."""
    gone = [each.workload for each in drill.harms if each.missing]
    down = sorted(
        (each for each in drill.harms if each.down_seconds and not each.missing), key=lambda each: -each.down_seconds
    )
    losing = [each.workload for each in drill.harms if each.lost_seconds and not (each.missing or each.down_seconds)]
    parts = _gap(drill)
    is_unharmed = not drill.harms and not parts
    if blockers := [each for each in drill.findings if each.code == "upgrade-blocked"]:
        names = [name for each in blockers for name in each.objects]
        parts.append(f"never ends: blocked by {_short(names, 1)}" if names else "never ends: no replacement node")
    elif any(each.code == "upgrade-timed-out" for each in drill.findings):
        parts.append("EKS gives up, because a drain takes over 15 min")
    elif drill.duration_seconds is not None:
        length = f"takes {seconds(drill.duration_seconds)}"
        parts.append(f"{length}, without downtime" if is_unharmed else length)
    elif drill.judged_as == "upgrade" and not parts:
        parts.append("not finished")
    if any(each.code == "upgrade-forced" for each in drill.findings):
        parts.append("GKE evicts by force after 1 h")
    if gone:
        parts.append(f"{counted(sum(each.missing for each in drill.harms), 'replica')} of {_short(gone, 1)} not back")
        parts[-1] += _needing(next(each for each in drill.harms if each.missing).need)
    if down:
        longest = "up to " * (len(down) > 1) + seconds(down[0].down_seconds)
        parts.append(f"{_short([each.workload for each in down], 1)} down for {longest}{_needing(down[0].need)}")
    if losing:
        parts.append(f"{_short(losing, 1)} lost load")
    if is_unharmed and drill.recovery_seconds is not None:
        back = f"; recovers in {seconds(drill.recovery_seconds)}" * bool(drill.recovery_seconds)
        parts.append(f"no downtime{back}")
    if drill.weakened and is_unharmed:
        parts.append(f"no downtime; less redundancy for {_short([each.workload for each in drill.weakened], 1)}")
    if drill.killed_pods:
        parts.append(f"{counted(drill.killed_pods, 'running job')} killed")
    if drill.hourly_cost_before and drill.hourly_cost_after and drill.status != "failed":
        parts.append(f"{money(drill.hourly_cost_after, currency)}/h, was {money(drill.hourly_cost_before, currency)}/h")
    return "; ".join(parts)


def _needing(need: Need) -> str:
    return f" (needs {need.ready} of {need.replicas})" if need.ready > 1 else ""


def of_needs(needs: Mapping[str, Need], exposed: Sequence[str]) -> list[str]:
    """Return the notes on what workloads need. `exposed` is as in `DrillResult`."""
    found = []
    if exposed:
        found.append(f"losing a node that was not drilled would take down {_short(exposed)}")
    if names := [name for name, each in needs.items() if each.unhealthy]:
        found.append(f"pods of {_short(names)} are broken in the snapshot, and stay so unless their template changes")
    if any(each.operator == "Longhorn" for each in needs.values()):
        found.append("Longhorn is assumed to have a healthy replica of each volume on the nodes that are left")
    return found


def of_traffic(drill: DrillResult, factor: float | None) -> str:
    """Return one line about the traffic drill. `factor` is the one that was asked for."""
    headroom = f"headroom {'at least ' * drill.is_at_least}x{drill.headroom:g}"
    harm = [each.message.replace("Deployment ", "") for each in drill.findings[:1]]
    when = "beyond it" if factor is None else f"at x{factor:g}"
    return "; ".join([*_gap(drill), headroom, *(f"{when}, {text}" for text in harm)])


def notes(short_before: Sequence[str], runs: Mapping[str, Sequence[Recovery]], factor: float | None) -> list[str]:
    """Return the assumptions of one candidate's drills. `runs` are those that were judged, by kind."""
    found = []
    recoveries = [each for some in runs.values() for each in some]
    if short_before:
        found.append(f"before any fault, these lack replicas, lose load or roll out: {_short(short_before)}")
    if "traffic" in runs and factor is None:
        found.append("the result of the traffic drill is that of 10% more load; ask about more with --factor")
    if any(each.ended_instances for each in recoveries):
        found.append(
            "the cloud deletes the Node of a lost instance; if it only hangs, its pods are evicted after 5 min, and "
            "those of a StatefulSet wait for the deletion"
        )
    if misrouted := max((each.misrouted_seconds for each in recoveries), default=0.0):
        found.append(f"requests go to pods on a dead node for {seconds(misrouted)}; that is not counted as lost load")
    return found


def heading(report: DrillReport) -> str:
    """Return the verdict on all drills, in one or two sentences."""
    verdict = _verdict(report)
    if report.is_interrupted:
        verdict = f"Interrupted, so drills are missing. {verdict}"
    if not report.baseline:
        return verdict
    judged = [drill for drill in report.drills if drill.status != "not evaluated"]
    if worse := sum(drill.before is not None and drill.before.is_worse for drill in judged):
        return f"The change makes {counted(worse, 'drill')} worse. {verdict}"
    if report.is_interrupted or any(drill.gaps for drill in report.drills):
        return f"Whether the change makes a drill worse is not known. {verdict}"
    return f"The change makes no drill worse. {verdict}"


def _verdict(report: DrillReport) -> str:
    drills = [drill for drill in report.drills if drill.status != "not applicable"]
    subject = some_of(report.only, 2) if report.only else "The cluster"
    if not drills:
        return "No drill applies to this cluster."

    def share(status: str) -> str:
        own = [drill for drill in drills if drill.status == status]
        if len(own) == 1:
            return f"the drill {own[0].title}"
        return f"{len(own)} of {len(drills)} drills" if own else ""

    if failed := share("failed"):
        return f"{subject} fails {failed}."
    if degraded := share("degraded"):
        harmed = dict.fromkeys(name for drill in drills if drill.status == "degraded" for name in drill.workloads)
        who = f"{_short(list(harmed), 1)} {'is' if len(harmed) == 1 else 'are'}" if harmed else "Workloads are"
        return f"{who} disrupted for a time in {degraded}."
    if unknown := share("not evaluated"):
        return f"Not evaluated: the result of {unknown} is not known."
    condition = ", if a new node comes" if any(drill.waiting_pods for drill in drills) else ""
    kinds = {drill.kind for drill in drills}
    if kinds == {"node"} and not report.is_interrupted:
        nodes = "any one node" if not any(drill.exposed for drill in drills) else "each node that was drilled"
        return f"{subject} survives the loss of {nodes}{condition}."
    passed = share("passed") if len(drills) == 1 else f"all {len(drills)} drills"
    return f"{subject} passes {passed}{condition}."


def checked(report: DrillReport) -> list[str]:
    """Return the load of the drills, their assumptions, and why some do not apply."""
    load = f"the load of the busiest moment ({report.start})" if report.is_peak else "the present load"
    skipped = [drill for drill in report.drills if drill.status == "not applicable"]
    reasons = [f"the drill {drill.title} does not apply: {drill.summary}" for drill in skipped]
    return list(dict.fromkeys(map(as_sentences, (*report.notes, f"the drills ran at {load}", *reasons))))


def table_rows(report: DrillReport) -> list[tuple[str, str, str]]:
    """Return the name, status and summary of each drill. With a change, the status says what it was before."""
    has_several = len({each.candidate for each in report.drills}) > 1
    rows = []
    for each in report.drills:
        status, before = str(each.status), each.before
        if before is not None and before.status != each.status:
            status += f" (was {before.status})"
        elif before is not None and before.headroom != each.headroom:
            status += f" (was x{before.headroom:g})"
        elif before is not None and before.is_worse:
            status += " (worse)"
        rows.append((f"{each.candidate}: " * has_several + each.title, status, each.summary))
    return rows


def fixes(report: DrillReport) -> list[str]:
    """Return the fixes, each once. Those of the gravest drills come first, and among them the confirmed ones."""
    groups: dict[str, list[tuple[DrillResult, Fix]]] = {}
    for drill in sorted(
        report.drills, key=lambda each: (-SEVERITY[each.status], not any(fix.confirmed for fix in each.fixes))
    ):
        for fix in drill.fixes:
            groups.setdefault(fix.text, []).append((drill, fix))
    lines = []
    for text, found in groups.items():
        confirmed = [(drill, fix) for drill, fix in found if fix.confirmed]
        fixed = dict.fromkeys(name for _, fix in confirmed for name in fix.objects)
        if confirmed:
            titles = dict.fromkeys(
                f"{drill.title} with its other fixes" if len(drill.fixes) > 1 else drill.title for drill, _ in confirmed
            )
            lines.append(_fix_line(list(fixed), text, f"confirmed: {some_of(list(titles), 2)}"))
        others = dict.fromkeys(name for _, fix in found for name in fix.objects if name not in fixed)
        if others or not confirmed:
            lines.append(_fix_line(list(others), text, f"not confirmed: {_why_not([fix for _, fix in found])}"))
    return lines


def _fix_line(objects: Sequence[str], text: str, result: str) -> str:
    return f"{_short(objects)}: {text} ({result})" if objects else f"{text} ({result})"


def _why_not(alike: Sequence[Fix]) -> str:
    untried = "it was not run" if any(fix.change for fix in alike) else "there is no edit to run"
    return next((fix.why_not for fix in alike if fix.why_not), untried)
