"""Find the harm and the side effects of dropped filters. docs/reference/rules/verdicts.md has the rule."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.results.findings.templates import named
from stowplan_autoscaling.cosim.results.report import Finding, Misplacement
from stowplan_autoscaling.cosim.results.review import FILTER, StaticFinding
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_scheduler.config.filters import scoring_plugins, without_scores

from .checked import Checked
from .failures import stated_check

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.cosim.loading.schedulers.dropped import DroppedFilter


def check_filters(loaded: LoadedSimulation, misplacements: Iterable[Misplacement]) -> Checked:
    """Return the harm of a candidate's dropped filters, or else their side effects."""
    if harms := filter_harms(loaded, misplacements):
        return Checked(harms=harms)
    return Checked(side_effects=list(_side_effects(loaded)))


def _side_effects(loaded: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a lasting side effect for the dropped filters of each profile."""
    groups: defaultdict[tuple[str, bool], list[DroppedFilter]] = defaultdict(list)
    for dropped in loaded.dropped_filters.filters if loaded.dropped_filters else ():
        groups[dropped.profile, dropped.lacks_only_pre_filter].append(dropped)
    for (_, lacks_only_pre_filter), filters in groups.items():
        plugins = [dropped.plugin for dropped in filters]
        why = f"No simulated pod broke a rule, but a later pod of {named(filters[0].workloads)} could."
        fix = _fix_of(filters)
        if lacks_only_pre_filter:
            why = "Without it, kube-scheduler fails every pod, and Stowplan's workers may skip the filter."
            fix = pre_filter_fix(filters)
        yield StaticFinding(
            candidate=loaded.candidate,
            check=FILTER,
            cause="dropped-filter",
            workload="",
            message=f"drops the filter of {some_of(plugins)}",
            title=lack_clause(filters),
            why=(why, sentence(f"to prevent that, {fix}")),
        )


def filter_harms(loaded: LoadedSimulation, misplacements: Iterable[Misplacement]) -> list[StaticFinding]:
    """Return a failed check for each harmed workload. One binding in any run is enough, since the rule is hard."""
    if loaded.dropped_filters is None:
        return []
    filters = loaded.dropped_filters.filters
    harms: dict[str, StaticFinding] = {}
    for dropped in filters:
        if dropped.lacks_only_pre_filter and dropped.profile not in loaded.worker_names:
            alike = [other for other in filters if other.lacks_only_pre_filter and other.profile == dropped.profile]
            clauses = (
                lack_clause(alike),
                "kube-scheduler would fail every pod of that profile, since the filter needs it",
            )
            found = Finding(cause="dropped-pre-filter", fix=pre_filter_fix(alike))
            for workload in dropped.workloads:
                harms.setdefault(workload, stated_check(loaded.candidate, "fit", workload, clauses, found))
    for misplaced in misplacements:
        if misplaced.workload not in harms:
            harms[misplaced.workload] = _of_misplacement(loaded.candidate, misplaced, filters)
    return list(harms.values())


def _of_misplacement(candidate: str, misplaced: Misplacement, filters: Sequence[DroppedFilter]) -> StaticFinding:
    workload, plugin = misplaced.workload, misplaced.plugin
    own = [dropped for dropped in filters if dropped.plugin == plugin and workload in dropped.workloads]
    clauses = (
        lack_clause(own) if own else f"the pod's new profile lacks the filter of {plugin}",
        f"in the simulation, a pod of {workload} was bound to node {misplaced.node}",
        f"that filter refuses the node: {misplaced.reason}",
    )
    found = Finding(
        cause="dropped-filter",
        evidence={"by": plugin, "node": misplaced.node},
        fix=_fix_of(own) or fix_clause([plugin]),
    )
    return stated_check(candidate, FILTER, workload, clauses, found)


def exposure(loaded: LoadedSimulation, workload: Manifest) -> int:
    """Return the number of dropped filters that could refuse a node for the workload's pods."""
    if loaded.dropped_filters is None:
        return 0
    pod = workload.pod_spec
    node_rules, *pod_rules = (
        at(pod, "affinity", kind).get("requiredDuringSchedulingIgnoredDuringExecution")
        for kind in ("nodeAffinity", "podAffinity", "podAntiAffinity")
    )
    spreads = entries(pod, "topologySpreadConstraints")
    ports = (port for container in entries(pod, "containers") for port in entries(container, "ports"))
    claims = [volume for volume in entries(pod, "volumes") if "persistentVolumeClaim" in volume]
    claims += entries(at(workload.value, "spec"), "volumeClaimTemplates")
    has_rule = {
        "NodeAffinity": bool(node_rules or pod.get("nodeSelector")),
        "InterPodAffinity": any(pod_rules),
        "PodTopologySpread": any(spread.get("whenUnsatisfiable") == "DoNotSchedule" for spread in spreads),
        "NodePorts": any(port.get("hostPort") or pod.get("hostNetwork") for port in ports),
        **dict.fromkeys(("NodeVolumeLimits", "VolumeBinding", "VolumeRestrictions", "VolumeZone"), bool(claims)),
    }
    lost = (dropped.plugin for dropped in loaded.dropped_filters.filters if workload.described in dropped.workloads)
    return sum(has_rule.get(plugin, True) for plugin in lost)


def lack_clause(filters: Sequence[DroppedFilter]) -> str:
    """Return the clause that names some dropped filters of one profile."""
    point = "preFilter" if filters[0].lacks_only_pre_filter else "filter"
    plugins = some_of([dropped.plugin for dropped in filters], 2)
    clause = f"the profile {filters[0].profile} would schedule without the {point} of {plugins}"
    return f"{clause} for {some_of(filters[0].ignored, 2)}" if len(filters) == 1 and filters[0].ignored else clause


def _fix_of(filters: Sequence[DroppedFilter]) -> str:
    """Return the clause on how to get these filters back, or "" if there are none."""
    fixes = [
        f"let {dropped.plugin} ignore only resources that an extender manages" for dropped in filters if dropped.ignored
    ]
    if disabled := [dropped.plugin for dropped in filters if not dropped.ignored]:
        fixes.append(fix_clause(disabled))
    return ", and ".join(fixes)


def fix_clause(plugins: Sequence[str]) -> str:
    """Return the clause on how to get the filters back."""
    fix = f"keep {', '.join(plugins)} enabled"
    if scoring := scoring_plugins(plugins):
        return f"{fix}, and turn off only the score with `{without_scores(scoring)}`"
    return fix


def pre_filter_fix(filters: Sequence[DroppedFilter]) -> str:
    """Return the clause on how to make filters work that lack only their preFilter."""
    return f"keep the preFilter of {', '.join(dropped.plugin for dropped in filters)} enabled"
