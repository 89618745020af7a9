"""This module proposes a change for each finding of a drill, as part of a candidate, so that a run can confirm it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import filterfalse
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from stowplan_autoscaling.cosim.edits.candidate import candidate_patches
from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.instruction import instruction
from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.edits.remedy import Problem, Remedy, Setting, Shortage
from stowplan_autoscaling.cosim.loading.admission.pod_rules import RuleKind
from stowplan_autoscaling.cosim.loading.pools.group_objects import is_group_object
from stowplan_autoscaling.cosim.results.findings.causes.room import add_nodes_text
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.edits import by_advice, remedies
from stowplan_autoscaling.cosim.results.findings.wording import edit_wording, has_trait, usual_fix
from stowplan_autoscaling.cosim.results.report import Finding, FixEdit, WorkloadHarm
from stowplan_autoscaling.inputs.needs import ONE_POD, Need

from .result import DrillResult, Fix

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def fixes_of(drill: DrillResult, loaded: LoadedSimulation, when_unsatisfiable: str = "DoNotSchedule") -> list[Fix]:
    """Return the fixes for the findings of harm. One without a `change` is only advice."""
    fixer = _Fixer(drill, loaded, when_unsatisfiable)
    harmful = (found for found in drill.findings if not has_trait(found, Trait.HARMLESS))
    return [fix for found in harmful for fix in fixer.fixes(found) if fix.text]


def room_for(workloads: Sequence[str], loaded: LoadedSimulation) -> list[Fix]:
    """Return the fix that adds nodes for one more pod of each workload. It is only advice under a node autoscaler."""
    harms = tuple(WorkloadHarm(workload=name, replicas=1, missing=1) for name in workloads)
    found = Finding(code="drill-not-recovered", cause="no-room", objects=tuple(workloads))
    return fixes_of(DrillResult(kind="node", status="failed", harms=harms, findings=(found,)), loaded)


def steps_of(fixes: Iterable[Fix]) -> set[tuple[str, str]]:
    """Return what the fixes that can be run do, as pairs of a text and an object."""
    return {(fix.text, name) for fix in fixes if fix.change for name in fix.objects}


def with_further(fixes: Sequence[Fix], more: Sequence[Fix], unfixed: LoadedSimulation) -> list[Fix]:
    """Add the fixes that a run with `fixes` asks for. One that sets the same fields again replaces the earlier one."""
    result = list(fixes)
    for fix in more:
        if added_nodes(fix):
            result = [_all_nodes([*filter(added_nodes, result), fix]), *filterfalse(added_nodes, result)]
            continue
        fields = {(edit.object, edit.key) for edit in fix.edits}
        same = (old for old in result if fields and fields == {(edit.object, edit.key) for edit in old.edits})
        earlier = next(same, None)
        if earlier is None or earlier.change["objects"]:
            result.append(fix)
            continue
        remedy = Remedy(settings=[Setting(edit.object, edit.key, edit.value) for edit in fix.edits])
        text = instruction(remedy.edits(Origins(unfixed)), fix.objects)
        objects = tuple(dict.fromkeys((*earlier.objects, *fix.objects)))
        result[result.index(earlier)] = replace(fix, text=text, objects=objects)
    return result


def added_nodes(fix: Fix) -> list[Object]:
    """Return the nodes that a fix adds."""
    return [value for value in fix.change.get("objects", ()) if value["kind"] == "Node"]


def _all_nodes(fixes: Sequence[Fix]) -> Fix:
    """Return one fix that adds the nodes of all these."""
    nodes = list({node["metadata"]["name"]: node for fix in fixes for node in added_nodes(fix)}.values())
    objects = tuple(dict.fromkeys(name for fix in fixes for name in fix.objects))
    return replace(fixes[-1], text=add_nodes_text(nodes), objects=objects, change={"patches": [], "objects": nodes})


def with_equal_risks(drill: DrillResult, needs: Mapping[str, Need]) -> DrillResult:
    """Add to the workloads that an upgrade drained at once all others that are as small and have no budget.

    Which of them it hits is chance, so fixing one at a time would take a run for each.
    """
    findings = list(drill.findings)
    for index, found in enumerate(findings):
        if drill.judged_as == "upgrade" and found.cause == "drained-together":
            most = max(harm.replicas for harm in drill.harms if harm.workload in found.objects)
            alike = [
                name for name, need in needs.items() if need.is_plain and not need.budgets and 1 < need.replicas <= most
            ]
            others = [name for name in alike if name not in drill.workloads]
            findings[index] = replace(found, objects=(*found.objects, *others))
    return replace(drill, findings=tuple(findings))


class _Fixer:
    def __init__(self, drill: DrillResult, loaded: LoadedSimulation, when_unsatisfiable: str) -> None:
        self._when_unsatisfiable = when_unsatisfiable
        self._drill = drill
        self._loaded = loaded
        self._origins = Origins(loaded)
        self._shortages = {harm.workload: Shortage(harm.replicas, harm.missing) for harm in drill.harms}

    def fixes(self, found: Finding) -> Iterator[Fix]:
        """Yield one fix for each group of the finding's objects that needs the same."""
        if not found.objects:
            yield Fix(text=found.fix)
        # A budget that waits for pods which never come back is doing its job. Another finding has the cause.
        waiting = {name for each in self._drill.harms if each.missing for name in each.need.budgets}
        is_on_nodes = has_trait(found, Trait.FIXED_ON_NODES)
        for advice, names in by_advice(found, self._loaded.needs).items():
            groups: dict[tuple[str, bool], list[str]] = defaultdict(list)
            for name in names:
                if found.cause != "pdb-waits" or name not in waiting:
                    groups[("", False) if advice or is_on_nodes else self._traits(name)].append(name)
            for (place, _), some in groups.items():
                if advice:
                    yield Fix(text=advice, objects=tuple(some))
                elif place:
                    words = edit_wording(found)
                    text = f"in {place}, since a direct edit would be undone: {words}" if words else ""
                    yield Fix(text=text, objects=tuple(some))
                else:
                    yield self._fix(found, tuple(some))

    def _traits(self, name: str) -> tuple[str, bool]:
        """Return where to edit an object, and whether it has a budget that matters in this drill."""
        need = self._loaded.needs.get(name, ONE_POD)
        return self._origins.place_to_edit(name), bool(need.budgets) and self._drill.judged_as in {"upgrade", "spot"}

    def _fix(self, found: Finding, names: tuple[str, ...]) -> Fix:
        problem = Problem(
            names=names,
            evidence=found.evidence,
            origins=self._origins,
            drill=self._drill.judged_as,
            shortages=self._shortages,
            when_unsatisfiable=self._when_unsatisfiable,
        )
        remedy = next(remedies(found, problem), None)
        if remedy is None:
            added = {rule.kind for name in names for rule in self._origins.added_rules(name)}
            if RuleKind.SPREAD in added and found.cause in {"not-spread", "node-lost"}:
                return Fix(text=f"in the policy that sets their spread: {edit_wording(found)}", objects=names)
            return Fix(text=usual_fix(found), objects=names)
        # A node group is no object that a patch could edit, so its run takes the remedy's spec.
        patches = candidate_patches([edit for edit in remedy.edits(self._origins) if not is_group_object(edit.latest)])
        change: dict[str, Any] = {"patches": patches, "objects": list(remedy.added)}
        if remedy.spec:
            change["spec"] = dict(remedy.spec)
        edits = tuple(FixEdit(object=target, key=key, value=value) for target, key, value in remedy.settings)
        return Fix(text=remedy.text, objects=names, change=change, edits=edits)
