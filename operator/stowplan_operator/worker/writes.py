"""The other writes: conditions and nominations of pods, their volumes and claims, and the end of victims.

A pod's status is patched one request at a time, so that patches cannot overtake each other; while one is under way, the
newest wish waits and the ones before it are forgotten. A bind of the pod waits too (`is_busy`): PodScheduled=False that
comes late on a bound pod would stay there.

A victim first gets the condition DisruptionTarget, then it is deleted, as PreemptPod of
pkg/scheduler/framework/preemption/executor.go of Kubernetes v1.37.2 does it; here with the UID as a precondition, and
only as long as the preemptor waits: upstream deletes the rest of the victims even if it has a node by then, or is gone.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from heapq import heappop, heappush
from typing import Final

import msgspec

from stowplan_scheduler.effects import (
    DONE,
    ClaimWrite,
    DeleteVictim,
    Outcome,
    PatchPodStatus,
    PreBind,
    ReleaseClaim,
    Result,
)
from stowplan_scheduler.objects import PersistentVolume, PersistentVolumeClaim, Pod, PodCondition

from .requests import UNKNOWN, Answer, ChangeClaim, DeletePod, PatchPod, PatchStorage, Request
from .retries import MAX_TRIES, delay

DISRUPTION_TARGET: Final = "DisruptionTarget"
PREEMPTED: Final = "PreemptionByScheduler"
POD_SCHEDULED: Final = "PodScheduled"

GONE: Final = Outcome(missing=True)
NOT_WANTED: Final = "the preemptor is no longer pending"


class Job(msgspec.Struct, eq=False, kw_only=True):
    """Something to be sent, perhaps several times."""

    tries: int = 0
    is_sent: bool = False
    """Its request is unanswered."""
    is_dropped: bool = False
    """It stands among those to be sent, and will not be."""


class Wish(Job, eq=False):
    """What a pod's status is to say."""

    pod: Pod
    condition: PodCondition | None
    nominated_node_name: str | None
    next: Wish | None = None
    """A newer wish, while this one is in flight."""

    @property
    def uid(self) -> str:
        """Of the pod."""
        return self.pod.metadata.uid

    def request(self, request_id: int) -> Request:
        """What is to be sent."""
        return PatchPod(
            id=request_id,
            key=self.pod.key,
            uid=self.uid,
            condition=self.condition,
            nominated_node_name=self.nominated_node_name,
        )


class Eviction(Job, eq=False):
    """A victim on its way out."""

    effect: DeleteVictim
    condition: PodCondition | None
    """To be set still; None once it is, or was there already."""

    def request(self, request_id: int) -> Request:
        """What is to be sent next."""
        key, uid = self.effect.victim.key, self.effect.victim.metadata.uid
        if self.condition is None:
            return DeletePod(id=request_id, key=key, uid=uid)
        return PatchPod(id=request_id, key=key, uid=uid, condition=self.condition, nominated_node_name=None)


class StorageWrites(Job, eq=False):
    """The volumes, claims and resource claims of an effect, written one after the other."""

    effect: PreBind | ReleaseClaim
    left: list[PersistentVolume | PersistentVolumeClaim | ClaimWrite | ReleaseClaim]
    version: int = 0
    """The newest resource version of a resource claim that was written."""
    followers: list[StorageWrites] = []
    """Releases of the same pod, which wait for this job to end."""

    def request(self, request_id: int) -> Request:
        """What is to be sent next."""
        effect, change = self.effect, self.left[0]
        if isinstance(effect, ReleaseClaim):
            return ChangeClaim(id=request_id, uid=effect.pod_uid, change=effect)
        if isinstance(change, ClaimWrite | ReleaseClaim):
            return ChangeClaim(id=request_id, uid=effect.pod.metadata.uid, change=change, pod=effect.pod)
        return PatchStorage(id=request_id, uid=effect.pod.metadata.uid, changed=change)


class EvictionDone(msgspec.Struct, frozen=True):
    """The answer to a DeleteVictim, PreBind or ReleaseClaim effect."""

    effect: DeleteVictim | PreBind | ReleaseClaim
    outcome: Outcome


class PodWrites:
    """Patches and evictions under way; `limit` requests in flight at most."""

    def __init__(self, limit: int, next_id: Callable[[], int], send: Callable[[Request], None]) -> None:
        """Nothing under way."""
        self.limit = limit
        self._next_id = next_id
        self._send = send
        self._wishes: dict[str, Wish] = {}
        self._ready: deque[Wish | Eviction | StorageWrites] = deque()
        self._waiting: list[tuple[int, int, Wish | Eviction | StorageWrites]] = []
        """A heap by the end of the wait, and by number."""
        self._waits = 0
        self._by_request: dict[int, Wish | Eviction | StorageWrites] = {}
        self._by_effect: dict[int, Eviction | StorageWrites] = {}
        """The jobs whose outcome the core waits for, by the id of the effect."""

    def __len__(self) -> int:
        """How many writes are under way."""
        return len(self._wishes) + len(self._by_effect)

    @property
    def in_flight(self) -> int:
        """How many requests are unanswered."""
        return len(self._by_request)

    def is_busy(self, uid: str) -> bool:
        """Whether a patch of this pod is under way."""
        return uid in self._wishes

    def owns(self, request_id: int) -> bool:
        """Whether the answer to this request belongs here."""
        return request_id in self._by_request

    # ---- what is wanted --------------------------------------------------------------------------

    def patch(self, effect: PatchPodStatus) -> None:
        """A pod's condition or nomination is to change."""
        wish = Wish(effect.pod, _unscheduled(effect), effect.nominated_node_name)
        current = self._wishes.get(wish.uid)
        if current is None:
            self._wishes[wish.uid] = wish
            self._ready.append(wish)
        elif current.is_sent:
            current.next = wish if current.next is None else _merged(current.next, wish)
        else:
            merged = _merged(current, wish)
            current.pod, current.condition = merged.pod, merged.condition
            current.nominated_node_name = merged.nominated_node_name

    def forget(self, uid: str) -> None:
        """The pod is about to be bound, or gone: what has not left need not leave."""
        wish = self._wishes.get(uid)
        if wish is None:
            return
        wish.next = None
        if not wish.is_sent:
            self._drop(wish)

    def evict(self, effect: DeleteVictim, victim: Pod) -> None:
        """A victim is to go; `victim` is the newest object of it."""
        condition = PodCondition(
            type=DISRUPTION_TARGET,
            status="True",
            reason=PREEMPTED,
            message=effect.message,
            last_transition_time=_kept_time(victim, DISRUPTION_TARGET, "True"),
            observed_generation=victim.metadata.generation,
        )
        job = self._by_effect[effect.id] = Eviction(effect, None if _has(victim, condition) else condition)
        self._ready.append(job)

    def prepare(self, effect: PreBind) -> None:
        """A pod's volumes and claims are to be written."""
        job = self._by_effect[effect.id] = StorageWrites(
            effect, [*effect.volumes, *effect.claims, *effect.resource_claims]
        )
        self._ready.append(job)

    def release(self, effect: ReleaseClaim) -> None:
        """A resource claim is to be given up, after the write for the same pod that is in flight."""
        job = self._by_effect[effect.id] = StorageWrites(effect, [effect])
        for sent in self._by_request.values():
            if isinstance(sent, StorageWrites) and _uid_of(sent.effect) == effect.pod_uid:
                sent.followers.append(job)
                return
        self._ready.append(job)

    # ---- answers -----------------------------------------------------------------------------------

    def answered(self, answer: Answer, now: int, *, leading: bool) -> EvictionDone | None:
        """An answer; an effect's outcome, if that ends one."""
        job = self._by_request.pop(answer.id)
        job.is_sent = False
        if isinstance(job, Eviction):
            return self._evicted(job, answer, now, leading=leading)
        if isinstance(job, StorageWrites):
            return self._written(job, answer, now, leading=leading)
        self._patched(job, answer, now, leading=leading)
        return None

    def _patched(self, wish: Wish, answer: Answer, now: int, *, leading: bool) -> None:
        newer = wish.next
        if leading and newer is None and _is_worth_repeating(answer) and wish.tries < MAX_TRIES:
            self._wait(wish, answer, now)
            return
        del self._wishes[wish.uid]
        if newer is not None and leading:
            self._wishes[newer.uid] = newer
            self._ready.append(newer)

    def _evicted(self, job: Eviction, answer: Answer, now: int, *, leading: bool) -> EvictionDone | None:
        if answer.status == 404 or (answer.status == 409 and job.condition is None):
            # A deletion is refused by the UID alone: the victim is gone, another pod has its name.
            return self._end(job, GONE)
        if answer.is_success:
            if job.condition is None:
                return self._end(job, DONE)
            job.condition, job.tries = None, 0
            if leading:
                self._ready.append(job)
                return None
        elif leading and _is_worth_repeating(answer) and job.tries < MAX_TRIES:
            self._wait(job, answer, now)
            return None
        return self._end(job, Outcome(Result.FAILED, answer.message or "this worker is no longer the leader"))

    def _written(self, job: StorageWrites, answer: Answer, now: int, *, leading: bool) -> EvictionDone | None:
        """A conflict is final: the choice rests on a version that is gone. The pod is then tried again."""
        if answer.is_success or (answer.status == 404 and isinstance(job.effect, ReleaseClaim)):
            del job.left[0]
            job.tries, job.version = 0, max(job.version, answer.version)
            if not job.left:
                return self._end(job, Outcome(version=job.version))
            if leading:
                self._ready.append(job)
                return None
        elif leading and (answer.is_retriable or answer.status == UNKNOWN) and job.tries < MAX_TRIES:
            self._wait(job, answer, now)
            return None
        return self._end(job, Outcome(Result.FAILED, answer.message or "this worker is no longer the leader"))

    def _wait(self, job: Wish | Eviction | StorageWrites, answer: Answer, now: int) -> None:
        self._waits += 1
        heappush(self._waiting, (now + delay(max(job.tries, 1), answer.retry_after), self._waits, job))

    def _end(self, job: Eviction | StorageWrites, outcome: Outcome) -> EvictionDone:
        job.is_dropped = True
        del self._by_effect[job.effect.id]
        if isinstance(job, StorageWrites):
            self._ready.extend(job.followers)
        return EvictionDone(job.effect, outcome)

    def gone(self, uid: str) -> list[EvictionDone]:
        """The watch shows that a pod is deleted: nothing more needs to be sent about it."""
        self.forget(uid)
        jobs = [job for job in self._by_effect.values() if isinstance(job, Eviction)]
        return [self._end(job, GONE) for job in jobs if job.effect.victim.metadata.uid == uid and not job.is_sent]

    def follow(self) -> list[EvictionDone]:
        """This worker leads no more: what has not left never will."""
        for uid in list(self._wishes):
            self.forget(uid)
        outcome = Outcome(Result.FAILED, "this worker is no longer the leader")
        ended = [self._end(job, outcome) for job in list(self._by_effect.values()) if not job.is_sent]
        self._ready.clear()
        self._waiting.clear()
        return ended

    def _drop(self, wish: Wish) -> None:
        wish.is_dropped = True
        del self._wishes[wish.uid]

    # ---- what leaves -------------------------------------------------------------------------------

    def run(self, now: int, is_wanted: Callable[[DeleteVictim | PreBind], bool]) -> list[EvictionDone]:
        """Send what may be sent now; returns the effects that nobody needs any more, by `is_wanted`."""
        ended: list[EvictionDone] = []
        while self._waiting and self._waiting[0][0] <= now:
            self._ready.append(heappop(self._waiting)[2])
        while self._ready and len(self._by_request) < self.limit:
            job = self._ready.popleft()
            if job.is_dropped:
                continue
            if not isinstance(job, Wish) and not isinstance(job.effect, ReleaseClaim) and not is_wanted(job.effect):
                why = NOT_WANTED if isinstance(job, Eviction) else "the pod is no longer pending"
                ended.append(self._end(job, Outcome(Result.FAILED, why)))
                continue
            job.tries += 1
            job.is_sent = True
            request_id = self._next_id()
            self._by_request[request_id] = job
            self._send(job.request(request_id))
        return ended

    def wake_at(self) -> int | None:
        """When the next wait ends."""
        return self._waiting[0][0] if self._waiting else None


def _uid_of(effect: PreBind | ReleaseClaim) -> str:
    return effect.pod_uid if isinstance(effect, ReleaseClaim) else effect.pod.metadata.uid


def _is_worth_repeating(answer: Answer) -> bool:
    """Both requests may be made twice, so a lost answer is as good as a refusal (util.RetriableWithConflict)."""
    return answer.is_retriable or answer.status in {UNKNOWN, 409}


def _unscheduled(effect: PatchPodStatus) -> PodCondition | None:
    """The PodScheduled condition that an attempt that failed leaves behind (schedule_one.go, updatePod)."""
    if not effect.reason:
        return None
    return PodCondition(
        type=POD_SCHEDULED,
        status="False",
        reason=effect.reason,
        message=effect.message,
        last_transition_time=_kept_time(effect.pod, POD_SCHEDULED, "False"),
        observed_generation=effect.pod.metadata.generation,
    )


def _kept_time(pod: Pod, kind: str, status: str) -> str | None:
    """The transition time that stays, for the status stays (pkg/api/v1/pod/util.go, UpdatePodCondition)."""
    for condition in pod.status.conditions:
        if condition.type == kind and condition.status == status:
            return condition.last_transition_time
    return None


def _has(pod: Pod, wanted: PodCondition) -> bool:
    return any(
        (held.type, held.status, held.reason, held.message)
        == (wanted.type, wanted.status, wanted.reason, wanted.message)
        for held in pod.status.conditions
    )


def _merged(older: Wish, newer: Wish) -> Wish:
    """The newer wish, and what the older one wanted that the newer one leaves as it is."""
    return Wish(
        newer.pod,
        older.condition if newer.condition is None else newer.condition,
        older.nominated_node_name if newer.nominated_node_name is None else newer.nominated_node_name,
    )
