"""Say in a finding that admission, and not the workload's template, has the rule behind it."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.admission.pod_rules import RuleKind
from stowplan_autoscaling.cosim.results.report import Finding

from . import merged

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_PROTECTIONS: Final = ("do-not-disrupt", "safe-to-evict")


def added_clause(loaded: LoadedSimulation, workloads: Iterable[str], kinds: Collection[RuleKind]) -> str:
    """Return the clause on the first of some workloads to whose pods admission adds such rules, or ""."""
    for workload in workloads:
        rules = loaded.added_rules.get(workload, {})
        named = [rule.shown(value) for rule, value in rules.items() if rule.kind in kinds and rule.demanded(value)]
        if named:
            return f"admission adds the {' and the '.join(named)} to the pods of {workload}"
    return ""


def with_added_rules(found: Finding, loaded: LoadedSimulation) -> Finding:
    """Return a finding about protected or preempting pods with that clause. `Placement` adds it for Pending ones."""
    if found.cause in _PROTECTIONS:
        clause = added_clause(loaded, found.objects, [RuleKind.PROTECTION])
    elif found.code == "pods-preempted" or found.evidence.get("reason") == "preempted":
        clause = added_clause(loaded, [str(found.evidence.get("by"))], [RuleKind.PRIORITY_CLASS])
    else:
        return found
    if not clause:
        return found
    found = replace(found, evidence={**found.evidence, "added": clause})
    return merged([found]) if found.message else found
