"""Find the memory limits that were raised in the cluster, and that the manifest of a release sets back."""

from __future__ import annotations

from collections.abc import Iterator
from math import ceil
from typing import TYPE_CHECKING

from stowplan_autoscaling.edits.edit import ObjectEdit, written_key
from stowplan_autoscaling.fitting.directory import PROPOSED
from stowplan_autoscaling.fitting.snapshot import Object, dig
from stowplan_autoscaling.loading.changed_fields import is_lower
from stowplan_autoscaling.loading.owners import template_in
from stowplan_autoscaling.results.review import REVERTED_LIMIT, StaticFinding
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .sizes import containers_in, in_milli

if TYPE_CHECKING:
    from stowplan_operator.planning.recorded_use import RecordedUse


def has_new_template(edit: ObjectEdit) -> bool:
    """Return whether an edit gives a workload another pod template, as a new image or variable does."""
    if edit.old is None or edit.new is None:
        return False
    return template_in(edit.old) != template_in(edit.new)


def memory_limits(workload: Object) -> dict[str, str]:
    """Return the memory limit of each container that states one."""
    limits = {name: dig(own, "resources", "limits", "memory") for name, own in containers_in(workload).items()}
    return {name: str(limit) for name, limit in limits.items() if in_milli(limit)}


def reverted_limits(live: Object, manifest: Object, recorded: RecordedUse) -> Iterator[StaticFinding]:
    """Yield a side effect for each limit of a manifest that is below the cluster's, and below the recorded usage."""
    key, present = written_key(manifest), memory_limits(live)
    for container, limit in memory_limits(manifest).items():
        if not is_lower(limit, present.get(container)):
            continue
        used = recorded.highest_memory(key, container)
        if used > parse_quantity(limit) / NANOS:
            cut = f"the memory limit of {key} from {present.get(container, 'none')} to {limit}"
            fix = f"remove the memory limit of {container} from the manifest of {key}"
            if container in present:
                fix = f"set the memory limit of {container} to {present[container]} in the manifest of {key}"
            why = f"Container {container} of {key} used {ceil(used / 2**20)}Mi, so it may be OOM-killed."
            yield StaticFinding(
                candidate=PROPOSED,
                check="apply",
                cause=REVERTED_LIMIT,
                workload=str(key.simulated),
                message=f"lowers {cut}, which is below its usage",
                fix=fix,
                title=f"the next sync would lower {cut}, which is below its usage",
                why=(why,),
            )
