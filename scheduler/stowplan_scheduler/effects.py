"""Effects: what the scheduler asks the outside world to do. Data, each with an id; results come back as EffectDone.

The live worker sends them to the API server, the simulator applies them to a virtual cluster. An effect is asked for
once; whoever carries it out answers once.
"""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING

import msgspec

from stowplan_scheduler.framework.status import ErrorSource
from stowplan_scheduler.objects import PersistentVolume, PersistentVolumeClaim, Pod, ResourceClaim
from stowplan_scheduler.objects.devices import AllocationResult

if TYPE_CHECKING:
    from stowplan_scheduler.extender import ExtenderCall
else:
    # That package imports this module, and inspect.signature(Bind) evaluates the annotations.
    ExtenderCall = object


class Effect(msgspec.Struct, frozen=True, kw_only=True):
    """Base of all effects. `id` is unique within one scheduler."""

    id: int


class Bind(Effect, frozen=True, kw_only=True):
    """Bind the pod (by UID) to the node. Outcome: done, or failed with a text.

    With `call`, an extender binds it: post that instead, and answer as for `AskExtender`.
    """

    pod: Pod
    node_name: str
    call: ExtenderCall | None = None


class AskExtender(Effect, frozen=True, kw_only=True):
    """Post `call` to its extender. Outcome: `call.outcome(...)` or `call.no_reply(...)`.

    The scheduling cycle stays open, and no other begins, until all its calls are answered.
    """

    call: ExtenderCall


class RequestMapping(msgspec.Struct, frozen=True, rename="camel"):
    """An entry of a pod's status.extendedResourceClaimStatus.requestMappings."""

    container_name: str
    resource_name: str
    request_name: str


class ClaimWrite(msgspec.Struct, frozen=True):
    """Reserve a resource claim for a pod, and give it `allocation` if that is set (`devices.claims.reserved`).

    With `mappings` the claim stands for extended resources: it is created first, and named in the pod's status.
    """

    claim: ResourceClaim
    allocation: AllocationResult | None = None
    mappings: tuple[RequestMapping, ...] = ()


class PreBind(Effect, frozen=True, kw_only=True):
    """Prepare what a PreBind plugin asked for before binding.

    VolumeBinding asks for writes, in this order: `volumes` with their new claimRef and annotations, then `claims` with
    the selected-node annotation. Each is the version that the scheduler saw, changed; a write must fail if that version
    is no longer the current one. Outcome: done once all are written, or failed with the text of the first error. The
    scheduler itself then waits until it sees the claims bound.

    DynamicResources asks for `resource_claims`, with the same outcome.
    """

    pod: Pod
    node_name: str
    plugin: str
    volumes: tuple[PersistentVolume, ...] = ()
    claims: tuple[PersistentVolumeClaim, ...] = ()
    resource_claims: tuple[ClaimWrite, ...] = ()


class PatchPodStatus(Effect, frozen=True, kw_only=True):
    """Set the PodScheduled condition and status.nominatedNodeName; None leaves the latter as it is.

    `reason` "" leaves the condition as it is (a lost nomination). No answer is needed.
    """

    pod: Pod
    reason: str
    message: str
    nominated_node_name: str | None


class DeleteVictim(Effect, frozen=True, kw_only=True):
    """Set DisruptionTarget=True (reason PreemptionByScheduler, `message`) on the victim, then delete it gracefully.

    Outcome: done (also if the victim was gone already), or failed with a text.
    """

    victim: Pod
    preemptor: Pod
    node_name: str
    message: str


class ReleaseClaim(Effect, frozen=True, kw_only=True):
    """Take a pod's reservation off a resource claim, and deallocate the claim unless another pod uses it.

    `keep_allocation`: only the reservation goes. `delete`: the claim goes, finalizer and all. It must not overtake a
    PreBind of the same pod. Outcome: done (also if the claim is gone), or failed with a text.
    """

    namespace: str
    name: str
    pod_uid: str = ""
    keep_allocation: bool = False
    delete: bool = False


class RecordEvent(Effect, frozen=True, kw_only=True):
    """An event of events.k8s.io/v1; `note` is cut to 1024 bytes already. No answer is needed."""

    regarding: Pod
    related: Pod | None
    type: str
    reason: str
    action: str
    note: str


class ResizeTried(Effect, frozen=True, kw_only=True):
    """A running pod with a deferred resize was tried on its node. No answer is needed.

    If it `fits`, kube-scheduler gives it the condition SchedulerEvaluationCompleted. Otherwise `message` and `plugins`
    say why not, and `preempts` whether victims were chosen.
    """

    pod: Pod
    fits: bool
    message: str = ""
    plugins: tuple[str, ...] = ()
    preempts: bool = False


class AttemptFailed(Effect, frozen=True, kw_only=True):
    """An attempt failed: the whole text, who rejected the pod, and what becomes of its nomination.

    `nominated_node`: None keeps it, "" takes it away. For logs and reports; no answer is needed.
    """

    pod: Pod
    rejected: bool
    message: str
    plugins: tuple[str, ...]
    pending_plugins: tuple[str, ...]
    nominated_node: str | None
    attempt: int
    error_source: ErrorSource | None = None
    """The plugin or the extender whose error failed the attempt, if one did."""


class Observe(Effect, frozen=True, kw_only=True):
    """A sample for a metric with kube-scheduler's name (without prefix). No answer is needed."""

    metric: str
    value: float
    labels: tuple[tuple[str, str], ...] = ()


class SetTimer(Effect, frozen=True, kw_only=True):
    """Call back with TimerFired at `at` (nanoseconds of the caller's clock), or later; replaces the timer before."""

    at: int


class Result(StrEnum):
    """How an effect ended."""

    DONE = "done"
    FAILED = "failed"


class Outcome(msgspec.Struct, frozen=True):
    """The answer to an effect.

    `in_memory`: a victim that never reached the API server was given up. `missing`: the object was gone already.
    `body`: an extender's reply. `from_extender`: the failure is the extender's, so `ignorable` applies to it.
    `version`: the newest resource version of the resource claims concerned, if the caller's watch can skip versions.
    """

    result: Result = Result.DONE
    message: str = ""
    in_memory: bool = False
    missing: bool = False
    body: bytes = b""
    from_extender: bool = False
    version: int = 0

    @property
    def is_done(self) -> bool:
        """Whether it worked."""
        return self.result is Result.DONE


DONE = Outcome()
