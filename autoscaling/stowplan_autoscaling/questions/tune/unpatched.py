"""Advice that no patch applies and no run checks: the choices of Guaranteed pods, and workloads set elsewhere."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.questions.fitting.lookback.records import Lookback, WorkloadUse

from .changes import change_of
from .equal_limits import without_lower_limits
from .evidence import Evidence
from .figures import GIB
from .finalists import is_worthwhile
from .floors import Floors, growth_floors, request_floors, todays_limits
from .held_back import held_back, opportunity, why_held
from .holds import joined
from .result import Note
from .rules import Rules
from .settings import Setting
from .sizing import SIDECAR_ANNOTATIONS, sizing_of
from .workloads import Inventory, Workload


def guaranteed_choice(workload: Workload, limits: Floors, use: WorkloadUse, pods: float, rules: Rules) -> str:
    """Say how a Guaranteed workload could request less, or return "" if it needs what it has.

    `workload` has the floors of its requests, `limits` are those of its limits, and `pods` is its mean number of pods.
    """
    burstable = sizing_of(replace(workload, is_guaranteed=False, equal_memory=frozenset()), use, rules)
    if not is_worthwhile(burstable):
        return ""
    lowered = sizing_of(replace(workload, floors=limits), use, rules)
    if not is_worthwhile(lowered):
        option = "No limits that would save much are known to be safe"
    else:
        option = (
            f"{Term.LOWER_LIMITS} keeps it Guaranteed, and would free {_freed(lowered.repaired, lowered.sized, pods)}"
        )
    return (
        f"it is Guaranteed, and its limits stay. Lower requests alone "
        f"({_edits(workload, burstable.repaired, burstable.sized)}) would free "
        f"{_freed(burstable.repaired, burstable.sized, pods)}, but make it Burstable. {option}"
    )


def operator_notes(inventory: Inventory, lookback: Lookback | None, rules: Rules) -> Iterator[Note]:
    """Yield what to set where no patch reaches, as in a custom resource whose operator would undo one."""
    for owner, workload in inventory.managed:
        use = lookback.workloads.get(workload.name) if lookback else None
        if use is None:
            continue
        if workload.is_guaranteed:
            floors = todays_limits(workload)
        else:
            floors = request_floors(
                replace(workload, floors=growth_floors(workload, use)), inventory.pods[workload.name]
            )
        evidence = Evidence(
            workload=workload, use=use, pods=inventory.pods[workload.name], loaded=inventory.loaded,
            lookback=lookback, rules=rules,
        )  # fmt: skip
        limited = replace(workload, floors=floors, injected=frozenset(SIDECAR_ANNOTATIONS), holds=evidence.holds())
        limited, held = without_lower_limits(limited, None, use, rules)
        sizing = sizing_of(limited, use, rules)
        clauses = [*sizing.faults, *sizing.unrepaired]
        if edits := _edits(workload, workload.today, sizing.sized):
            pods = "its pods" if owner == workload.name else workload.name
            clauses.append(f"in this resource, set {edits} for {pods} (sized from usage, not simulated)")
        held += held_back(limited, use, sizing, rules)
        clauses += [*sizing.by_hand, *sizing.floored]
        clauses += filter(None, (why_held(workload, held), opportunity(workload, held)))
        if clauses:
            yield Note(subject=owner, reason=joined(*clauses), workload=workload.name)


def _edits(workload: Workload, before: Setting, after: Setting) -> str:
    return ", ".join(edit.text for edit in change_of(workload, before, after).edits)


def _freed(before: Setting, after: Setting, pods: float) -> str:
    cores, size = (before.pod_cpu - after.pod_cpu) / 1000, (before.pod_memory - after.pod_memory) / GIB
    return " and ".join(f"{pods * each:,.2f} {unit}" for each, unit in ((cores, "cores"), (size, "GiB")) if each)
