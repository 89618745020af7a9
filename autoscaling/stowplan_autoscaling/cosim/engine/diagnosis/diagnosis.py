"""This module checks the cluster a few times during a run, and completes the findings at its end."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.engine.observers.gangs import gang_findings
from stowplan_autoscaling.cosim.engine.observers.node_pools import pool_name
from stowplan_autoscaling.cosim.loading.queries.placeholders import excused_workloads
from stowplan_autoscaling.cosim.results.findings import finding, merged, rank
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import USAGE_UNIT, has_trait
from stowplan_autoscaling.cosim.results.records import NodeCheck
from stowplan_autoscaling.cosim.results.report import AutoscalerReport, Finding, FindingCost, RunReport, WorkloadReport
from stowplan_autoscaling.cosim.results.workload_findings import recorded_findings, unrepaired
from stowplan_autoscaling.inputs.spec.option_terms import is_from_options

from .blockers import rules_of
from .fix_trial import FixTrial
from .hpas import HpaDiagnosis
from .inert_settings import inert_settings
from .kept_nodes import KeptNodes, Stay
from .node_choices import NodeChoices
from .node_limits import groups_at_maximum, node_overheads
from .reasons import Reasons
from .replica_rules import ReplicaRules, scaled_objects
from .resilience import broken_spreads, concentrations, losses
from .sizes import Sizes
from .vertical import vertical_findings
from .what_if import WhatIf

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.demand.hpa.stored import HorizontalPodAutoscaler

_MOST_CHECKS: Final = 8
_LEAST_GAP: Final = 1800.0
_USUAL_GAP: Final = 7200.0
_REPLAY_GAP: Final = 900.0
"""Recorded load varies, so a short replay needs more checks for a fair mean."""
_GROWTH: Final = 1.1
"""The loss of a node or a zone is tried again when requests have grown by this factor."""
_FAILED_SHARE: Final = 0.01


class Diagnosis:
    """This class diagnoses one run. Its checks are evenly spaced, and the last is at the end."""

    def __init__(self, assembly: Assembly) -> None:
        self._assembly = assembly
        self._world = assembly.world
        duration = self._world.spec.duration / SECOND
        is_replay = self._world.simulation.recording is not None
        gap = _REPLAY_GAP if is_replay else _USUAL_GAP
        checks = min(max(int(duration // gap), 1 + (duration >= 2 * _LEAST_GAP)), _MOST_CHECKS)
        self._due = [duration * number / checks for number in range(checks - 1, 0, -1)]
        self._real = set() if is_replay else {node.name for node in self._world.simulation.of("Node")}
        """The nodes that a finding may name. In a replay, even today's nodes have other pods than today."""
        self._reasons = Reasons(assembly)
        self._sizes = Sizes()
        self._kept = KeptNodes(self._sizes)
        self._choices = NodeChoices(assembly, self._sizes)
        self._losses: Sequence[Finding] = ()
        self._requested = -1.0
        """The cluster requested this many millicores when the losses were last tried."""

    def sampled(self, seconds: float) -> None:
        """Check the cluster if that is due."""
        self._reasons.waits.look()
        if self._due and seconds >= self._due[-1]:
            self._due.pop()
            self._world.kernel.catch_up()
            self._check()

    def explanations(self, report: RunReport) -> list[Finding]:
        """Return the rules that held each autoscaler's replicas, and those that chose the new nodes."""
        held = [explanation for *_, rules in self._hpas(report) for explanation in rules.explanations()]
        return [*held, *self._reasons.explanations(), *self._choices.explanations(), *self._choices.running_nodes()]

    def findings(self, report: RunReport, observed: Sequence[Finding] = ()) -> list[Finding]:
        """Return the report's findings and those that need the cluster. A stopped run gets no final check."""
        placeholders = excused_workloads(self._world.simulation)
        found = [
            each
            for each in report.finding_details
            if not has_trait(each, Trait.NORMAL_FOR_PLACEHOLDERS) or each.objects[0] not in placeholders
        ]
        cost = report.cost
        prices = FindingCost() if cost is None else FindingCost(currency=cost.currency, is_estimate=cost.estimated)
        what_if = self._check() if report.complete else None
        if what_if is not None:
            found += [*self._of_placement(what_if, prices), *groups_at_maximum(self._assembly, what_if)]
            found += inert_settings(self._assembly, [rules for *_, rules in self._hpas(report)])
        found += [
            *self._kept.charges.findings(prices, self._real),
            *self._losses,
            *self._of_hpas(report),
            *gang_findings(report.gangs),
            *observed,
        ]
        found += vertical_findings(self._world)
        if (recording := self._world.spec.recording) is not None:
            found += recorded_findings(unrepaired(recording.incidents, self._world.simulation, report))
        found += list(self._other_failures(report, found))
        found = self._with_fixes(sorted(self._reasons.completed(found, report), key=rank), what_if)
        recorded = {str(entry.target) for entry in self._world.spec.demand if entry.usage is not None}
        return [
            merged([replace(each, evidence={**each.evidence, "unit": USAGE_UNIT})])
            if each.cost.unserved and recorded.intersection(each.objects)
            else each
            for each in found
        ]

    def placement_findings(self, prices: FindingCost) -> list[Finding]:
        """Return the findings about where the pods are at this moment, with their fixes. They need no run."""
        what_if = WhatIf(self._world, self._assembly.book, self._assembly.stores)
        return self._with_fixes([*self._of_placement(what_if, prices), *self._losses_in(what_if)], what_if)

    def setting_findings(self) -> list[Finding]:
        """Return the findings about settings, with their fixes. KEDA must have had the time to create its HPAs."""
        world, scaled = self._world, scaled_objects(self._world)
        hpas = sorted(world.server.all("HorizontalPodAutoscaler").items())
        rules = [ReplicaRules(world, hpa, scaled.get(key)) for key, hpa in hpas]
        return self._with_fixes([*inert_settings(self._assembly, rules), *vertical_findings(world)], None)

    def _with_fixes(self, found: Sequence[Finding], what_if: WhatIf | None) -> list[Finding]:
        if not found:
            return []
        fixes = FixTrial(self._reasons.placement, what_if).fixes
        return [self._worded(fixes.added_to(self._involving(one))) for one in found]

    def _of_placement(self, what_if: WhatIf, prices: FindingCost) -> list[Finding]:
        return [
            *concentrations(what_if, self._real),
            *broken_spreads(what_if),
            *node_overheads(what_if),
            *self._choices.oversized(what_if, prices),
        ]

    def _involving(self, found: Finding) -> Finding:
        """Return a finding with the workload that causes it, or for one about pools, with the workloads in them."""
        if (culprit := str(found.evidence.get("by"))) in self._assembly.book.workloads:
            return found if culprit in found.objects else replace(found, involved=(culprit,))
        involved = found.involved or sorted({name for pool in found.objects for name in self._in_pools.get(pool, ())})
        return replace(found, involved=tuple(involved))

    @cached_property
    def _in_pools(self) -> dict[str, set[str]]:
        nodes, workloads = self._world.server.all("Node"), defaultdict(set)
        for life in self._assembly.book.lives.values():
            if life.workload is not None and life.node in nodes:
                workloads[f"NodePool {pool_name(nodes[life.node].metadata.labels)}"].add(life.workload.name)
        return workloads

    def _worded(self, found: Finding) -> Finding:
        """Return the finding without advice about a Simulation that its user did not write."""
        if found.cause == "cold-start" and is_from_options(self._world.simulation.simulation):
            return replace(found, fix="", action=None, evidence={**found.evidence, "advice": ""})
        return found

    def _check(self) -> WhatIf:
        assembly, world = self._assembly, self._world
        what_if = WhatIf(world, assembly.book, assembly.stores)
        rules = rules_of(assembly, what_if)
        stays = {}
        if rules is not None and assembly.provider is not None:
            stays = self._kept.check(what_if, rules, assembly.provider.machines, world.kernel.now)
        for name in sorted(what_if.nodes):
            state, blockers = stays.get(name, Stay("unmanaged"))
            for blocker in [(each.cause, each.object, each.detail) for each in blockers] or [("", "", "")]:
                world.recorder.row(NodeCheck(world.seconds, name, state, *blocker))
        requested = sum(count.cpu for count in assembly.book.nodes.values())
        if requested > _GROWTH * self._requested:
            self._requested = requested
            self._losses = self._losses_in(what_if)
        return what_if

    def _losses_in(self, what_if: WhatIf) -> list[Finding]:
        simulation = self._world.simulation
        working = [pool for pool in simulation.pools if pool.name not in simulation.failing_pools]
        pools = [] if rules_of(self._assembly, what_if) is None else working
        provided = {name for gap in simulation.gaps if gap.code == "nodes-on-demand" for name in gap.workloads}
        found = losses(what_if, pools, self._sizes, self._real)
        return [loss for loss in found if not provided.issuperset(loss.objects)]

    def _hpas(self, report: RunReport) -> Iterator[tuple[HorizontalPodAutoscaler, AutoscalerReport, ReplicaRules]]:
        scaled = scaled_objects(self._world)
        for autoscaler in report.autoscalers:
            hpa = self._world.server.find("HorizontalPodAutoscaler", autoscaler.autoscaler)
            if hpa is not None:
                yield hpa, autoscaler, ReplicaRules(self._world, hpa, scaled.get(autoscaler.autoscaler))

    def _of_hpas(self, report: RunReport) -> Iterator[Finding]:
        for hpa, autoscaler, rules in self._hpas(report):
            yield from HpaDiagnosis(self._assembly, hpa, autoscaler, rules).findings(report.reached)
            yield from rules.findings(report.reached)

    def _other_failures(self, report: RunReport, found: Sequence[Finding]) -> Iterator[Finding]:
        """Yield findings for the failed requests that the other findings leave unexplained."""
        targets = dict(self._world.recorder.header.targets)
        offered, failed = Counter[str](), Counter[str]()
        for service in report.services:
            if service.demand in targets:
                offered[targets[service.demand]] += round(service.offered)
                failed[targets[service.demand]] += round(service.failed)
        for workload in report.workloads:
            name = workload.workload
            if not failed[name] or failed[name] < _FAILED_SHARE * offered[name]:
                continue
            rest = failed[name] - sum(each.cost.unserved for each in found if name in each.objects)
            if rest > failed[name] / 2:
                cause = self._why_failed(workload, rest, report.reached)
                share = failed[name] / max(offered[name], failed[name])
                yield finding("requests-failed", [name], FindingCost(unserved=rest), cause=cause, share=share)

    def _why_failed(self, workload: WorkloadReport, requests: float, until: float) -> str:
        availability, clues, name = self._assembly.availability, self._world.recorder.clues, workload.workload
        cold = [(each.begin, each.begin + each.seconds(until)) for each in availability.cold_starts[name]]
        periods = {
            "cold-start": cold,
            "scaled-to-zero": availability.at_zero[name],
            "no-readiness-probe": availability.ready_too_early[name],
        }
        for cause, times in periods.items():
            if (clues.failed(name, times) or 0.0) > requests / 2:
                return cause
        # Recorded usage is in core-seconds, so throttling can be seen to account for it.
        is_usage = any(each.usage is not None and str(each.target) == name for each in self._world.spec.demand)
        if workload.oom_kills and not (is_usage and workload.throttled_core_seconds > requests / 2):
            return "oom"
        return "throttled" if workload.throttled_core_seconds else "overloaded"
