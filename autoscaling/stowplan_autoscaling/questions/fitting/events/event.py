"""One form for the Events of both APIs and for the messages of statuses."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Final

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.schema.kinds import is_event
from stowplan_autoscaling.cosim.results.event_reasons import NORMAL_BUT_TELLING, OF_RUNTIME, SCALE_DOWN, TAINT_EVICTION
from stowplan_autoscaling.cosim.results.message_phrases import without_quotes
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.output import timestamp
from stowplan_autoscaling.questions.fitting.snapshot import Object, seconds_of

STATUS_SOURCE: Final = "stowplan.io/status"
"""A snapshot stores the message of a status as an Event from this source, so that no run can see it."""
LONGEST_TEXT: Final = 300

_SUMMED: Final = "SummedForOwner"
"""A snapshot stores a sum of Events as one Event with this action."""
_OF_ENDED_CONTAINERS: Final = frozenset({"", "Error", "OOMKilled", "Unknown", "ContainerStatusUnknown"})
_CLUSTER_SCOPED: Final = frozenset({"Node", "NodeClaim", "NodePool"})
_LONGEST_NAME: Final = 128
_LONGEST_READ: Final = 4096
"""Of a longer message, only the beginning and the end are searched for credentials."""
_MOST_COUNT: Final = 2**31 - 1
_GAP: Final = " ... "
_COLOUR: Final = re.compile(r"\x1b\[[0-9;]*m")
_PRIVATE_NAMES: Final = "password|passwd|pwd|secret|token|(api|access|account|secret)[_-]?key"
_CREDENTIALS: Final = (
    # The password of a URL or of a DSN without a scheme
    re.compile(r"(?P<before>(://|\b)[\w.%-]{0,64}:)(?!//)[^\s@/]{1,256}(?=@(?!sha\d+:))"),
    re.compile(r"(?P<before>\b(Bearer|Basic) )[\w.~+/=-]{16,}"),
    re.compile(rf"(?P<before>({_PRIVATE_NAMES})(=|[\"'] ?: ?)[\"']?|password: [\"']?)[^\s\"',;&]+", re.IGNORECASE),
    # In a chain of errors, plain words follow "token: ". So the name is a variable's, or the value has a digit.
    re.compile(r"(?P<before>(SECRET|TOKEN|KEY): [\"']?)[^\s\"',;&]+"),
    re.compile(rf"(?P<before>({_PRIVATE_NAMES}): [\"']?)(?=[\w+/=.-]{{0,256}}\d)[\w+/=.-]{{8,}}", re.IGNORECASE),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Event:
    """A message about one object. Its times are Unix times, or None if the message does not say."""

    subject: Key
    uid: str = ""
    reason: str
    text: str
    source: str
    is_warning: bool = True
    count: int = 1
    first_seen: float | None = None
    last_seen: float | None = None
    is_sum: bool = False
    """Whether it stands for all Events with this reason about the subject's pods or NodeClaims."""

    def as_object(self, number: int) -> Object:
        """Return the core/v1 Event that a snapshot stores. Its `number` makes the name unique."""
        subject = {"kind": self.subject.kind, "namespace": self.subject.namespace, "name": self.subject.name}
        value: Object = {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": f"{self.subject.name}.{number}", "namespace": self.subject.namespace or "default"},
            "involvedObject": {name: text for name, text in subject.items() if text},
            "type": "Warning" if self.is_warning else "Normal",
            "reason": self.reason,
            "message": self.text,
            "source": {"component": self.source},
            "count": self.count,
        }
        if self.is_sum:
            value["action"] = _SUMMED
        if self.first_seen is not None:
            value["firstTimestamp"] = timestamp(int(self.first_seen))
        if self.last_seen is not None:
            value["lastTimestamp"] = timestamp(int(self.last_seen))
        return value


def subject_key(kind: object, reference: Object) -> Key:
    """Return the key of an object from its metadata, or from a reference to it."""
    name = text_in(reference, "name")
    if str(kind) in _CLUSTER_SCOPED:
        return Key(str(kind), "", name)
    return Key(str(kind), text_in(reference, "namespace") or "default", name)


def subject_of(value: Object) -> Key:
    """Return the object that an Event of either API is about."""
    reference = _reference(value)
    return subject_key(reference.get("kind"), {"namespace": at(value, "metadata").get("namespace"), **reference})


def read_event(value: Object) -> Event | None:
    """Return an Event of core/v1 or events.k8s.io, or None if it is not kept. Malformed fields count as unset."""
    reason, is_warning = text_in(value, "reason"), value.get("type") != "Normal"
    if not is_event(value) or not (is_warning or reason in NORMAL_BUT_TELLING):
        return None
    series = at(value, "series")
    times = (
        series.get("lastObservedTime"),
        *(value.get(name) for name in ("lastTimestamp", "deprecatedLastTimestamp", "eventTime")),
        at(value, "metadata").get("creationTimestamp"),
    )
    counts = (series.get("count"), value.get("count"), value.get("deprecatedCount"))
    source = text_in(value, "reportingController", "reportingComponent")
    source = source or text_in(at(value, "source") or at(value, "deprecatedSource"), "component")
    first_times = (value.get(name) for name in ("firstTimestamp", "deprecatedFirstTimestamp", "eventTime"))
    subject = subject_of(value)
    event = Event(
        subject=subject,
        uid=text_in(_reference(value), "uid"),
        reason=short_name(reason),
        text=short_text(without_quotes(subject.kind, reason, text_in(value, "message", "note"))),
        source=short_name(source),
        is_warning=is_warning,
        count=next((count for count in counts if type(count) is int and 0 < count <= _MOST_COUNT), 1),
        first_seen=_first_time(first_times),
        last_seen=_first_time(times),
        is_sum=value.get("action") == _SUMMED,
    )
    return None if _is_termination_message(event) or _evicts_nothing(event) else event


def _evicts_nothing(event: Event) -> bool:
    """Return whether an Event only shares the reason of an eviction: it is about a node, or cancels a deletion."""
    if event.reason == SCALE_DOWN:
        return event.subject.kind != "Pod" and not event.is_sum
    return event.reason == TAINT_EVICTION and event.text.startswith("Cancelling deletion")


def _first_time(timestamps: Iterable[object]) -> float | None:
    return next((time for time in map(seconds_of, timestamps) if time is not None and time > 0), None)


def _is_termination_message(event: Event) -> bool:
    """Return whether an Event is a container's own output, as the snapshots of version 0.9 stored it."""
    if event.source != STATUS_SOURCE or event.subject.kind != "Pod" or event.reason in OF_RUNTIME:
        return False
    # Of the messages of a pod's status, only those of ended containers were stored with a time.
    return event.last_seen is not None or event.reason in _OF_ENDED_CONTAINERS


def _reference(value: Object) -> Object:
    return at(value, "involvedObject") or at(value, "regarding")


def text_in(value: dict[str, Any], *names: str) -> str:
    """Return the first of these fields that holds a text, or the empty string."""
    return next((text for name in names if isinstance(text := value.get(name), str) and text), "")


def short_name(text: str) -> str:
    """Return a reason or a controller's name as it may be stored and printed."""
    return one_line(text)[:_LONGEST_NAME]


def short_text(text: str) -> str:
    """Return a message as one short, printable line, without what looks like a credential.

    A long message loses its middle, because a chain of errors has its cause at the end.
    """
    words = text.split()
    if len(text) > _LONGEST_READ:
        # Whole words are dropped, so that no credential is cut off from the name by which it is found.
        half = _LONGEST_READ // 2
        words = [*text[:half].split()[:-1], _GAP.strip(), *text[-half:].split()[1:]]
    line = _COLOUR.sub("", " ".join(words))
    for pattern in _CREDENTIALS:
        line = pattern.sub(r"\g<before>***", line)
    line = one_line(line)
    if len(line) <= LONGEST_TEXT:
        return line
    half = (LONGEST_TEXT - len(_GAP)) // 2
    return f"{line[:half].rstrip()}{_GAP}{line[-half:].lstrip()}"
