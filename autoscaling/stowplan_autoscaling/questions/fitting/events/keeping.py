"""Keep a few current messages for each broken object, node and pool, in bounded memory."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from stowplan_autoscaling.cosim.loading.dumps.fields import container_statuses
from stowplan_autoscaling.cosim.loading.owners import at, dig
from stowplan_autoscaling.cosim.loading.schema.kinds import is_event
from stowplan_autoscaling.cosim.results import event_reasons as reasons
from stowplan_autoscaling.cosim.results.event_reasons import Weight
from stowplan_autoscaling.cosim.results.quotes import opening_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.snapshot import Object, controller_key, created_at
from stowplan_autoscaling.supply.cluster_autoscaler.pods import MIRROR

from .event import STATUS_SOURCE, Event, read_event, subject_key, text_in
from .statuses import is_worth_hearing, status_events
from .sums import SCALERS, EventSums

MOST_FOR_AN_OBJECT: Final = 5
MOST_MESSAGES: Final = 20_000
_MOST_PODS: Final = 5
"""The pods of one controller that are in the same state say the same, so only this many are heard."""
_LEAST_REPEATS: Final = 10
"""The Warnings of an autoscaler whose status is good are kept only if there are this many."""
_OUTDATED_AFTER: Final = 300


@dataclass(slots=True, kw_only=True)
class _Subject:
    """An object whose messages are kept, with the facts that tell which of them are out of date."""

    uid: str
    created: float
    outdated: frozenset[str]
    is_terminating_pod: bool
    events: list[Event] = field(default_factory=list)


class EventKeeper:
    """An EventKeeper first gets the objects of a cluster, before they are redacted, and then its Events."""

    def __init__(self) -> None:
        self._subjects: dict[Key, _Subject] = {}
        self._similar_pods: Counter[tuple[object, ...]] = Counter()
        self._count = 0
        self._sums = EventSums()
        self._existing: set[Key] = set()
        """All pods and NodeClaims."""

    @property
    def is_full(self) -> bool:
        """Return whether further messages are dropped."""
        return self._count >= MOST_MESSAGES

    def add_object(self, value: Object) -> None:
        """Note an object, and keep the messages of its status if it is broken."""
        self._sums.add_object(value)
        if value["kind"] in {"Pod", "NodeClaim"}:
            self._existing.add(subject_key(value["kind"], at(value, "metadata")))
        if not is_worth_hearing(value):
            return
        if value["kind"] == "Pod" and (owner := controller_key(value)):
            state = str(owner), *_pod_state(value)
            self._similar_pods[state] += 1
            if self._similar_pods[state] > _MOST_PODS:
                return
        metadata = at(value, "metadata")
        outdated = _outdated_reasons(value) if value["kind"] == "Pod" else frozenset[str]()
        # The kubelet's Events about a static pod have the UID that its mirror pod keeps in this annotation.
        uid = text_in(at(metadata, "annotations"), MIRROR) or text_in(metadata, "uid")
        is_terminating = value["kind"] == "Pod" and bool(metadata.get("deletionTimestamp"))
        subject = _Subject(uid=uid, created=created_at(value), outdated=outdated, is_terminating_pod=is_terminating)
        self._subjects[subject_key(value["kind"], metadata)] = subject
        for event in status_events(value):
            self._keep(event, subject)

    def add_event(self, value: Object) -> None:
        """Keep an Event if it tells something about a noted object, and sum it if it tells something in bulk."""
        event = read_event(value)
        if event is None:
            return
        subject = self._subjects.get(event.subject)
        if subject is not None and not event.is_sum and not _is_of_namesake(event, subject):
            self._keep(event, subject)
        if self._is_summed(event):
            self._sums.add(event)

    def _is_summed(self, event: Event) -> bool:
        kind = event.subject.kind
        if event.is_sum:
            return True
        if event.source == STATUS_SOURCE:
            return False
        if kind == "Pod" and event.reason in reasons.OF_EVICTIONS:
            return True
        if not event.is_warning:
            return False
        if kind in SCALERS:
            return event.subject not in self._subjects
        # The probes of every pod fail while it stops.
        is_gone = kind in {"Pod", "NodeClaim"} and event.subject not in self._existing
        return is_gone and event.reason != reasons.UNHEALTHY

    def _kept_sums(self) -> list[Event]:
        """Return the sums of pools and of broken owners, and those that may show a fault that no status shows."""
        by_owner: dict[Key, list[Event]] = defaultdict(list)
        for event in self._sums.events():
            is_repeated = event.subject.kind in SCALERS and event.count >= _LEAST_REPEATS
            if is_repeated or event.reason in reasons.OF_EVICTIONS or event.subject in self._subjects:
                by_owner[event.subject].append(event)
        kept = [event for own in by_owner.values() for _, event in _ranked(own)[:MOST_FOR_AN_OBJECT]]
        return kept[: max(MOST_MESSAGES - self._count, 0)]

    def events(self) -> list[Event]:
        """Return the kept messages, the most telling first."""
        ranked = [pair for subject in self._subjects.values() for pair in _ranked(subject.events)]
        ranked += _ranked(self._kept_sums())
        return [event for _, event in sorted(ranked, key=lambda pair: pair[0], reverse=True)]

    def objects(self) -> Iterator[Object]:
        """Yield the kept messages as the Events that a snapshot stores."""
        return (event.as_object(number) for number, event in enumerate(self.events(), start=1))

    def _keep(self, event: Event, subject: _Subject) -> None:
        if event.reason in subject.outdated or self.is_full:
            return
        if subject.is_terminating_pod and event.reason != reasons.FAILED_KILL_POD:
            # The probes of every pod fail while it stops.
            return
        events = [kept for kept in subject.events if not _is_same(kept, event)]
        same = [kept for kept in subject.events if _is_same(kept, event)]
        events.append(_latest([*same, event]))
        events = [kept for kept in events if not any(_is_replaced(kept, other) for other in events)]
        events = [kept for _, kept in _ranked(events)[:MOST_FOR_AN_OBJECT]]
        self._count += len(events) - len(subject.events)
        subject.events = events


def keeper_of(objects: Sequence[Object]) -> EventKeeper:
    """Return a keeper that has seen all objects and Events of a dump."""
    keeper = EventKeeper()
    for value in objects:
        if not is_event(value):
            keeper.add_object(value)
    for value in filter(is_event, objects):
        keeper.add_event(value)
    return keeper


def _pod_state(pod: Object) -> tuple[object, ...]:
    waits = (text_in(at(container, "state", "waiting"), "reason") for container in container_statuses(pod))
    is_terminating = bool(dig(pod, "metadata", "deletionTimestamp"))
    return text_in(at(pod, "status"), "phase"), bool(dig(pod, "spec", "nodeName")), is_terminating, *waits


def _outdated_reasons(pod: Object) -> frozenset[str]:
    """Return the reasons of Events about steps that a pod has passed, or that are not why it fails."""
    outdated: set[str] = set()
    if dig(pod, "spec", "nodeName"):
        outdated |= reasons.OF_PENDING_PODS
    containers = container_statuses(pod)
    has_restarted = any(container.get("restartCount") for container in containers)
    if dig(pod, "status", "phase") != "Pending" or has_restarted:
        outdated |= reasons.OF_STARTING_PODS
    if not has_restarted:
        outdated.add(reasons.KILLING)
    if any(dig(container, "lastState", "terminated", "reason") == "OOMKilled" for container in containers):
        # Probes fail because the container is killed, and not the other way round.
        outdated.add(reasons.UNHEALTHY)
    return frozenset(outdated)


def _is_of_namesake(event: Event, subject: _Subject) -> bool:
    """Return whether an Event is about an earlier object with the same name."""
    # Older kubelets write their node's name in place of its UID.
    if event.uid and subject.uid and event.uid != event.subject.name:
        return event.uid != subject.uid
    return event.last_seen is not None and event.last_seen < subject.created


def _is_same(one: Event, other: Event) -> bool:
    """Return whether two messages about an object are one, or the later one replaces the other."""
    if one.text and one.text == other.text:
        return True
    if (one.reason, one.source) != (other.reason, other.source):
        return False
    has_many_texts = one.reason in reasons.WITH_MANY_TEXTS and bool(one.text)
    return not has_many_texts and opening_of(one.text) == opening_of(other.text)


def _is_replaced(one: Event, other: Event) -> bool:
    """Return whether a controller stopped saying one thing minutes ago, and has since said another for that reason."""
    if (one.reason, one.source) != (other.reason, other.source) or one.reason in reasons.WITH_MANY_TEXTS:
        return False
    if one.last_seen is None or other.last_seen is None:
        return False
    return one.last_seen < (other.first_seen or other.last_seen) and one.last_seen + _OUTDATED_AFTER < other.last_seen


def _latest(same: Sequence[Event]) -> Event:
    """Return the last of some messages. Counts are not added, as a dump may have one Event in both APIs."""
    last = max(same, key=lambda event: (event.source != STATUS_SOURCE, event.last_seen or 0, event.count))
    return replace(last, count=max(event.count for event in same if event.text == last.text))


_Rank = tuple[Weight, bool, int, float]


def _ranked(events: Sequence[Event]) -> list[tuple[_Rank, Event]]:
    """Return the messages about one object with their ranks, the most telling first."""
    failed_probes = sum(event.reason == reasons.UNHEALTHY for event in events)
    ranked = []
    for event in events:
        weight = reasons.weight_of(event.reason)
        if event.reason == reasons.KILLING and failed_probes > 1:
            # Only this message says which of the probes restarts the container.
            weight = Weight.ROOT_CAUSE
        elif event.reason == reasons.FAILED_SCHEDULING and event.source == "karpenter":
            weight = Weight.ROOT_CAUSE
        elif event.text.endswith(":"):
            # The Cluster Autoscaler lists no reasons if it has no group to ask.
            weight = Weight.REPEATS_STATE
        # A status is true now, and an Event may be an hour old.
        is_status = event.source == STATUS_SOURCE
        detail = len(event.text) if event.reason == "Failed" else 0
        ranked.append(((weight, is_status, detail, event.last_seen or 0.0), event))
    return sorted(ranked, key=lambda pair: pair[0], reverse=True)
