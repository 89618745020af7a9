"""Find the extenders that a change adds, edits or removes, and that would get a pod. All others are left out."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.extenders import NOT_CALLED
from stowplan_autoscaling.cosim.loading.owners import template_in
from stowplan_autoscaling.cosim.loading.preparing.extender_pods import is_sent_to_extender
from stowplan_autoscaling.cosim.loading.schedulers.assigning import scheduler_name
from stowplan_autoscaling.cosim.loading.schedulers.running import RunningSchedulers, managed_resources
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.fitting.snapshot import Object

from .scheduler_documents import SchedulerDocument

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.fitting import Change

_TRY_IT: Final = "try it on a test cluster"


def with_changed_extenders(
    change: Change,
    profiles: Collection[str],
    base: Sequence[SchedulerDocument],
    proposed: Sequence[SchedulerDocument],
    running: RunningSchedulers,
    cluster: Sequence[Object],
    recorded: Callable[[], Sequence[Object]],
) -> Change:
    """Return the change with a gap for each of these profiles that has such an extender.

    `recorded` returns the templates of the history's one-off pods.
    """

    def templates() -> Iterator[Object]:
        yield from filter(None, map(template_in, (*cluster, *change.objects)))
        # Only a fit of the history tells these, so they are asked for last.
        yield from map(template_in, recorded())

    gaps, scheduler = [], change.scheduler
    for name in sorted(profiles):
        old, new = (next((own for own in side if name in own.profiles), None) for side in (base, proposed))
        before, after = (document.extender_settings if document else () for document in (old, new))
        changed = managed_resources(own for own in (*before, *after) if (own in before) != (own in after))
        if old is None:
            # A snapshot knows only which resources today's extenders manage.
            changed += running.extenders.get(name, [])
        is_routed = name in {change.scheduler_name, *change.routes.values()}
        pods = (template for template in templates() if is_routed or scheduler_name(template) == name)
        if not changed or not any(is_sent_to_extender(pod, changed) for pod in pods):
            continue
        reason = f"the change may alter the extenders of {name}, and no run calls them"
        remedy = _TRY_IT
        if after and old is None:
            remedy = f"if they stay as they are, give today's file with {Term.BASE}. Otherwise {_TRY_IT}"
        gaps.append(new_gap(NOT_CALLED, reason, remedy=remedy))
        if scheduler and new and new.configuration and after and not running.extenders:
            # The loader leaves them out, unless it is given their functions.
            scheduler = {**scheduler, "extenders": list(after)}
    return replace(change, scheduler=scheduler, gaps=[*change.gaps, *gaps])
