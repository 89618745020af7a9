"""Describe the cluster after a failed test, before the cleanup deletes the evidence."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import partial
from typing import Final

from stowplan_autoscaling.cosim.loading.dumps.fields import condition_of, container_statuses, seconds_of
from stowplan_autoscaling.cosim.loading.owners import at, dig, entries
from stowplan_autoscaling.cosim.results.message_phrases import without_quotes
from stowplan_autoscaling.questions.fitting.events.event import short_text, text_in
from stowplan_operator.api.call import Call
from stowplan_operator.api.client import ApiClient
from stowplan_operator.api.connection import Connection
from stowplan_operator.api.kinds import Resource

from .spec import Object, ScalingTest

_PODS: Final = Resource(kind="Pod", plural="pods", group="", version="v1", namespaced=True)
_EVENTS: Final = Resource(kind="Event", plural="events", group="", version="v1", namespaced=True)
_HPAS: Final = Resource(
    kind="HorizontalPodAutoscaler",
    plural="horizontalpodautoscalers",
    group="autoscaling",
    version="v2",
    namespaced=True,
)
_MOST_LINES: Final = 15
_TIMEOUT_SECONDS: Final = 10.0
_CLOCK_SKEW_SECONDS: Final = 60

Notes = Iterator[tuple[str, str]]
"""Pairs of an object's name and what is said about it."""


def diagnose(test: ScalingTest, connection: Connection, began: float) -> list[str]:
    """Return lines about the namespaces of the test, which began at the Unix time `began`."""
    sections: list[tuple[str, Resource, str, Callable[[list[Object]], Notes]]] = [
        ("Pending pods", _PODS, "status.phase=Pending", _pod_notes),
        ("HPAs", _HPAS, "", _hpa_notes),
        ("Warning Events", _EVENTS, "type=Warning", partial(_event_notes, since=began - _CLOCK_SKEW_SECONDS)),
    ]

    async def read() -> list[str]:
        lines: list[str] = []
        async with ApiClient(connection) as client:
            for namespace in _namespaces(test):
                for title, resource, selector, notes in sections:
                    path, query = resource.path(namespace=namespace), (("fieldSelector", selector),)
                    reply = await client.call(Call("GET", path, query, timeout=_TIMEOUT_SECONDS))
                    heading = f"{title} in {namespace}"
                    if reply.is_success:
                        lines += _section(heading, notes(reply.json().get("items") or []))
                    else:
                        lines.append(f"{heading} cannot be read: {reply.message}")
                    if reply.is_unknown:
                        return lines
        return lines

    return asyncio.run(read())


def _namespaces(test: ScalingTest) -> list[str]:
    items = [item for step in test.spec.steps for item in (*step.apply, *step.patch, *step.delete)]
    named = {item["metadata"].get("namespace") for item in items}
    return sorted({test.spec.namespace, *filter(None, named)})


def _section(heading: str, notes: Notes) -> list[str]:
    """Return a heading and its lines. Objects of which the same is said share a line."""
    names_by_note: defaultdict[str, list[str]] = defaultdict(list)
    for name, note in dict.fromkeys(notes):
        names_by_note[note].append(name)
    lines = []
    for note, names in names_by_note.items():
        others = f" and {len(names) - 1} more" if len(names) > 1 else ""
        lines.append(f"  {names[0]}{others}: {note}")
    if len(lines) > _MOST_LINES:
        lines[_MOST_LINES:] = [f"  and {len(lines) - _MOST_LINES} more"]
    return [f"{heading}:", *lines] if lines else [f"{heading}: none"]


def _pod_notes(pods: list[Object]) -> Notes:
    for pod in pods:
        yield pod["metadata"]["name"], _why_pending(pod)


def _why_pending(pod: Object) -> str:
    spec = pod["spec"]
    if spec.get("nodeName"):
        states = [at(status, "state", "waiting") for status in container_statuses(pod)]
        reasons = sorted({state["reason"] for state in states if "reason" in state})
        return f"has a node, and has not started: {', '.join(reasons) or 'the kubelet gives no reason'}"
    reason = str(condition_of(pod, "PodScheduled").get("message") or f"not yet tried by {spec['schedulerName']}")
    selector = ",".join(f"{key}={value}" for key, value in at(spec, "nodeSelector").items())
    return f"nodeSelector {selector}: {reason}" if selector else reason


def _hpa_notes(hpas: list[Object]) -> Notes:
    for hpa in hpas:
        status = at(hpa, "status")
        current, desired = status.get("currentReplicas", 0), status.get("desiredReplicas", 0)
        parts = [f"replicas {current}, desired {desired}, maximum {hpa['spec']['maxReplicas']}"]
        for condition in entries(status, "conditions"):
            reason = _message_of(_HPAS.kind, condition) or condition.get("reason", "no reason")
            parts.append(f"{condition['type']}={condition['status']} ({reason})")
        yield hpa["metadata"]["name"], "; ".join(parts)


def _event_notes(events: list[Object], since: float) -> Notes:
    for event in sorted(events, key=_last_seen, reverse=True):
        if _last_seen(event) >= since:
            about = at(event, "involvedObject")
            kind = text_in(about, "kind")
            yield f"{kind} {about.get('name')}", f"{event.get('reason', '')}: {_message_of(kind, event)}"


def _message_of(kind: str, said: Object) -> str:
    """Return as much of an Event or a condition as a snapshot would keep, because these lines reach a CI's log."""
    return short_text(without_quotes(kind, text_in(said, "reason"), text_in(said, "message")))


def _last_seen(event: Object) -> float:
    repeated = dig(event, "series", "lastObservedTime") or event.get("lastTimestamp")
    return seconds_of(repeated or dig(event, "metadata", "creationTimestamp")) or 0
