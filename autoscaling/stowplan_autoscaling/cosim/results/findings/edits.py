"""Choose the edit that fixes a finding. Static checks, runs and drills all get their fixes here."""

from __future__ import annotations

import dataclasses
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit, written_key
from stowplan_autoscaling.cosim.edits.instruction import instruction
from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.edits.remedy import Problem, Remedy
from stowplan_autoscaling.cosim.loading.admission.pod_rules import RuleKind
from stowplan_autoscaling.cosim.loading.owners import dig, template_in
from stowplan_autoscaling.cosim.results.report import Finding, FixAddition, FixEdit
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.needs import ONE_POD, Need
from stowplan_autoscaling.inputs.spec.errors import some_of

from . import merged, with_action
from .added_rules import with_added_rules
from .causes.traits import Trait
from .wording import all_codes, edit_wording, fix_of, reason_has, usual_fix

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_SHORT_KINDS: Final = {"HorizontalPodAutoscaler": "hpa", "PodDisruptionBudget": "pdb"}

Trial = Callable[[str, Remedy, Origins], bool | None]
"""A trial says whether all pods of a workload find a node with a remedy. None means that it did not try."""


def set_argument(edit: FixEdit) -> str:
    """Return an edit as the value of --set."""
    key = Key.parse(edit.object)
    kind = key.traits.short_name or _SHORT_KINDS.get(key.kind, key.kind.lower())
    return f"{kind}/{key.path}:{edit.key}={edit.value}"


def remedies(found: Finding, problem: Problem) -> Iterator[Remedy]:
    """Yield the remedies of a finding's cause that change something and would not be undone, each with its text."""
    known = [*problem.names, *(manifest.described for manifest in problem.objects)]
    for propose in fix_of(found).proposers:
        remedy = propose(problem)
        if any(problem.origins.place_to_edit(setting.target) for setting in remedy.settings):
            continue
        try:
            edits = remedy.edits(problem.origins)
        except FieldError:
            continue
        changes = [edit for edit in edits if edit.old != edit.new]
        if any(_is_overwritten(edit, problem.origins) for edit in changes):
            continue
        # A scheduler profile and a group of recorded jobs have settings, but are no objects.
        if changes or remedy.spec or (remedy.settings and not edits):
            text = remedy.text or instruction(changes, known) or edit_wording(found)
            yield dataclasses.replace(remedy, text=f"{text}, {remedy.caveat}" if remedy.caveat else text)


def _is_overwritten(edit: ObjectEdit, origins: Origins) -> bool:
    """Return whether an edit changes a rule that admission sets, so that no plan of it could be evaluated."""
    old, new = template_in(edit.old or edit.latest), template_in(edit.latest)
    rules = origins.added_rules(str(written_key(edit.latest)))
    return any(rule.kind is not RuleKind.TOLERATION and dig(old, *rule.path) != dig(new, *rule.path) for rule in rules)


def by_advice(found: Finding, needs: Mapping[str, Need]) -> dict[str, list[str]]:
    """Group the objects of a finding by the advice that suits their need. It is "" where the usual fix does."""
    code = all_codes()[found.code]
    advisers = [advise for advise in (code.for_need, code.cause_named(found.cause).fix.for_need) if advise]
    groups: dict[str, list[str]] = defaultdict(list)
    for name in found.objects:
        own = [needs.get(name, ONE_POD)]
        if advisers and name.startswith("PodDisruptionBudget "):
            own = [need for need in needs.values() if name in need.budgets]
        texts = (advise(need) for advise in advisers for need in own)
        groups[next(filter(None, texts), "")].append(name)
    return groups


def respecting(found: Finding, needs: Mapping[str, Need]) -> Finding:
    """Return the finding with the need of its workloads, and with a fix that suits each of them."""
    evidence = dict(found.evidence)
    if all_codes()[found.code].tells_need and found.objects:
        first, *others = (needs.get(name, ONE_POD) for name in found.objects)
        if (needed := max(need.ready for need in (first, *others))) > 1:
            evidence["needed"] = needed
        if first.ready > 1 or first.singleton or first.unhealthy or first.manager:
            evidence["need"] = f"{found.objects[0] if others else 'it'} {first.text}"
    groups = by_advice(found, needs)
    if len(groups) > 1:
        texts = ((names, text or usual_fix(found)) for text, names in groups.items())
        evidence["advice"] = ". ".join(f"{some_of(names)}: {text}" for names, text in texts if text)
    elif any(groups):
        [evidence["advice"]] = groups
    if any(groups):
        evidence["is_for_need"] = 1
    if evidence == found.evidence:
        return found
    if not found.message:
        # A static check words its own symptom, and has none of the figures that the title of a run's finding needs.
        return replace(found, evidence=evidence, fix=str(evidence.get("advice", found.fix)))
    return merged([replace(found, evidence=evidence)])


class Fixes:
    """The fixes of the findings of one simulation. Without a `trial`, no edit for placement is offered."""

    def __init__(self, loaded: LoadedSimulation, trial: Trial | None = None) -> None:
        self._origins = Origins(loaded)
        self._trial = trial

    def added_to(self, found: Finding) -> Finding:
        """Return the finding with its one fix, and with the edits of that fix if it has any."""
        found = respecting(with_added_rules(found, self._origins.loaded), self._origins.loaded.needs)
        if found.edits or "advice" in found.evidence:
            return found
        fix, names = fix_of(found), self._editable(found)
        problem = Problem(names=names, evidence=found.evidence, origins=self._origins)
        advice = usual = usual_fix(found)
        for remedy in remedies(found, problem):
            passes = not fix.is_tried or self._passes(remedy, [*names, *found.objects, *found.involved])
            if passes is None:
                break
            if not passes:
                continue
            edits = tuple(FixEdit(object=target, key=key, value=value) for target, key, value in remedy.settings)
            if remedy.added:
                # --set cannot add an object.
                advice = remedy.text
                addition = FixAddition(manifests=tuple(remedy.added), edits=edits)
                found = replace(found, evidence={**found.evidence, "adds_object": 1}, addition=addition)
                break
            return with_action(replace(found, fix=remedy.text, edits=edits))
        evidence = found.evidence if advice == usual else {**found.evidence, "advice": advice}
        return with_action(replace(found, fix=advice, evidence=evidence))

    def _passes(self, remedy: Remedy, names: Sequence[str]) -> bool | None:
        workload = next((name for name in names if Key.parse(name).traits.name), names[-1])
        return self._trial(workload, remedy, self._origins) if self._trial else None

    def _editable(self, found: Finding) -> list[str]:
        is_of_another = reason_has(str(found.evidence.get("reason")), Trait.OF_ANOTHER)
        names = [str(found.evidence["by"])] if is_of_another else found.objects
        return [name for name in names if not self._origins.place_to_edit(name)]
