"""Find the running Jobs that KEDA deletes when the spec of their ScaledJob changes.

The rule follows deletePreviousVersionScaleJobs in KEDA's controllers/keda/scaledjob_controller.go.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cosim.edits.edit import Identity, Object, ObjectEdit
from stowplan_autoscaling.cosim.loading.changed_fields import changed_checksums, changed_fields
from stowplan_autoscaling.cosim.loading.owners import controller_in, dig
from stowplan_autoscaling.cosim.results.review import LOSS, StaticFinding
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.diff.risky_values import is_gradual, strategy_of


def deleted_jobs(edits: Iterable[ObjectEdit], cluster: Sequence[Object], candidate: str) -> Iterator[StaticFinding]:
    """Yield each edit of a cluster's ScaledJob that would end running Jobs. Under a named strategy it is no loss."""
    for _, old, new in edits:
        if old is None or new is None or new["kind"] != "ScaledJob" or is_gradual(new):
            continue
        leaves = *changed_fields(old, new), *changed_checksums(old, new)
        owner = Identity.of(new)
        running = sorted(Identity.of(value).name for value in cluster if _is_running_job(value, owner))
        if running and any(leaf.path.startswith("spec.") for leaf in leaves):
            workload = f"ScaledJob {owner.namespace}/{owner.name}"
            jobs = f"{counted(len(running), 'running Job')} of {workload}"
            fix = "set spec.rollout.strategy to gradual"
            why = [f"Any edit of the spec deletes {some_of(running)}."]
            if strategy_of(new):
                why.append(f"To let running Jobs finish, {fix}.")
            yield StaticFinding(
                candidate=candidate,
                check="apply" if strategy_of(new) else LOSS,
                workload=workload,
                message=f"makes KEDA delete {jobs}",
                fix=fix,
                title=f"KEDA would delete {jobs}",
                why=tuple(why),
            )


def _is_running_job(value: Object, owner: Identity) -> bool:
    if value["kind"] != "Job" or not dig(value, "status", "active"):
        return False
    controller = controller_in(value)
    return (controller.get("kind"), Identity.of(value).namespace, controller.get("name")) == owner[1:]
