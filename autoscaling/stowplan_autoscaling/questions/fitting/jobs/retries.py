"""Find the Job in the snapshot that says what happens after a recorded pod is killed."""

from __future__ import annotations

from collections.abc import Hashable, Sequence

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.snapshot import Object, key_of

from .pod_runs import PodRun
from .pod_specs import Sibling


class JobRetries:
    """The retry settings of the snapshot's Jobs. No series records those of a deleted Job."""

    def __init__(self, objects: Sequence[Object], siblings: Sequence[tuple[Sibling, Key]], out: Output) -> None:
        """Take the siblings with their groups, the newest first."""
        self._out = out
        self._own: dict[Key, Object] = {key_of(job): job.get("spec") or {} for job in objects if job["kind"] == "Job"}
        self._similar: dict[Hashable, Object] = {}
        for (member, _), group in siblings:
            if member.pod in self._own:
                self._similar.setdefault(group, self._own[member.pod])
                self._similar.setdefault(member.kin, self._own[member.pod])

    def of(self, run: PodRun, group: Key, name: str) -> tuple[int | None, Object | None]:
        """Return a pod's number of retries and its podFailurePolicy. Assumptions call its group `name`."""
        spec = self._job_spec(run, group, name) if run.owner.kind == "Job" else {}
        # Beside backoffLimitPerIndex, the API server defaults backoffLimit to the largest integer.
        limits = [spec[field] for field in ("backoffLimit", "backoffLimitPerIndex") if spec.get(field) is not None]
        return min(limits, default=None), spec.get("podFailurePolicy")

    def _job_spec(self, run: PodRun, group: Key, name: str) -> Object:
        if own := self._own.get(run.owner):
            return own
        if similar := self._similar.get(group) or self._similar.get(run.kin):
            self._out.assume_like_others(name)
            return similar
        self._out.assume("Jobs of {} are assumed to retry a killed pod. Take the snapshot while one exists", name)
        return {}
