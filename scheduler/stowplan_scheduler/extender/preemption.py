"""Extenders trim the candidates of a preemption before the best one is chosen.

Follows callExtenders in pkg/scheduler/framework/preemption/preemption.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from stowplan_scheduler.config.gotext import quote
from stowplan_scheduler.framework.interface import PostFilterResult
from stowplan_scheduler.framework.status import Code
from stowplan_scheduler.preemption.choice import Candidate
from stowplan_scheduler.preemption.default_preemption import best_of, preemption_status

from .calls import ExtenderCall, Verb
from .cycle import Ignored, Steps, body_of
from .replies import ExtenderError, Victims, read_preemption

if TYPE_CHECKING:
    from stowplan_scheduler.cache.node_table import NodeTable
    from stowplan_scheduler.config import Extender
    from stowplan_scheduler.objects import Pod


def trimmed(
    pod: Pod, candidates: Sequence[Candidate], extenders: Sequence[Extender], table: NodeTable, ignored: Ignored
) -> Steps[PostFilterResult]:
    """The result of the preemption once each of `extenders` has had its say. They all have a preempt verb."""
    for extender in extenders:
        call = ExtenderCall(extender, Verb.PREEMPT, pod, candidates=candidates)
        (outcome,) = yield (call,)
        empty = {candidate.node_name for candidate in candidates if not candidate.victims}
        try:
            reply = read_preemption(call.url, body_of(outcome))
            listed = [
                _candidate(extender, name, victims, table, was_empty=name in empty) for name, victims in reply.items()
            ]
        except ExtenderError as error:
            if not extender.ignorable:
                return PostFilterResult(preemption_status(Code.ERROR, str(error)), error_source=call.error_source)
            ignored(call, str(error))
            continue
        # The order of a JSON object means nothing, so it must not break ties.
        candidates = sorted(
            (each for each in listed if each.victims or each.node_name in empty), key=lambda each: each.row
        )
        if not candidates:
            break
    return best_of(candidates)


def _candidate(extender: Extender, name: str, victims: Victims, table: NodeTable, *, was_empty: bool) -> Candidate:
    row = table.row_of.get(name)
    if row is None:
        raise ExtenderError(f"nodeinfo not found for node name {quote(name)}")
    if not victims.uids and not extender.ignorable and not was_empty:
        raise ExtenderError(f"expected at least one victim pod on node {quote(name)}")
    pods = {pod.uid: pod for pod in table.infos[row].pods}
    for uid in victims.uids:
        if uid not in pods:
            claim = f"extender: {extender.url_prefix} claims to preempt pod (UID: &{{{uid}}}) on node: {name}"
            raise ExtenderError(f"{claim}, but the pod is not found on that node")
    return Candidate(row, name, tuple(pods[uid] for uid in dict.fromkeys(victims.uids)), victims.violations)
