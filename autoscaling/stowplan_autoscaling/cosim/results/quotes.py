"""What the controllers of a real cluster said about its objects, and the choice of a few messages as quotes."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from enum import StrEnum
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_STATUS
from stowplan_autoscaling.inputs.keys import Key

from .event_reasons import Weight, weight_of
from .message_phrases import without_quotes
from .report import ClusterQuote, ReportPart

MESSAGES_FILE: Final = "data/messages.json"
CLUSTER_AUTOSCALER: Final = f"ConfigMap {AUTOSCALER_STATUS}"
"""The Cluster Autoscaler's messages about its node groups are about this name, whatever its namespace is."""
_MOST_QUOTES: Final = 3
_OPENING_WORDS: Final = 3


class Topic(StrEnum):
    """The question that a message answers. A finding quotes only messages on its own topics."""

    PENDING = "pending"
    """Why a pod has no node."""
    CONTAINERS = "containers"
    """Why a pod with a node does not start, or is not ready."""
    FAILED_POD = "failed-pod"
    """Why a pod has ended for good. An evicted pod stays for days, and says nothing about its successors."""
    GONE_POD = "gone-pod"
    """What went wrong with a workload's pods that no longer exist."""
    EVICTIONS = "evictions"
    """Who evicted or preempted a workload's pods. The count is that of the pods."""
    TERMINATING = "terminating"
    """Why a deleted pod does not go."""
    WORKLOAD = "workload"
    """Why a controller creates no pods, or does not finish."""
    SCALING = "scaling"
    """Why an HPA or KEDA does not scale."""
    BUDGET = "budget"
    """Why a PodDisruptionBudget allows no eviction."""
    NODE = "node"
    """Why a node is unhealthy."""
    SCALE_UP = "scale-up"
    """Why a pool gets no new node."""
    SCALE_DOWN = "scale-down"
    """Why a node is not removed."""


class ClusterMessage(ReportPart, frozen=True, kw_only=True):
    """A message of an Event or a status. In an anonymized snapshot its quote has a reason and no text."""

    about: tuple[str, ...]
    """The object, as findings name it, and then those that it speaks for, such as a pod's workload."""
    topic: Topic
    quote: ClusterQuote
    span_seconds: float = 0.0
    """The time between its first and its last occurrence."""


def messages_about(
    messages: Iterable[ClusterMessage], objects: Collection[str], topics: Collection[Topic] = tuple(Topic)
) -> list[ClusterMessage]:
    """Return the messages on these topics about any of the objects, in their order."""
    names = set(objects)
    return [message for message in messages if message.topic in topics and not names.isdisjoint(message.about)]


def quotes_of(
    messages: Iterable[ClusterMessage], objects: Sequence[str], topics: Collection[Topic] = tuple(Topic)
) -> list[ClusterQuote]:
    """Return up to three different quotes on these topics, by the order of the objects and then of the messages."""
    with_text = [message for message in messages_about(messages, objects, topics) if message.quote.text]
    place = {name: index for index, name in reversed(list(enumerate(objects)))}
    with_text.sort(key=lambda message: min(place[name] for name in message.about if name in place))
    quotes: list[ClusterQuote] = []
    for message in with_text:
        if not quotes or _adds_to(message.quote, quotes):
            quotes.append(message.quote)
        if len(quotes) == _MOST_QUOTES:
            break
    return quotes


def _adds_to(quote: ClusterQuote, earlier: Sequence[ClusterQuote]) -> bool:
    if weight_of(quote.reason) is Weight.REPEATS_STATE:
        return False
    return not any(quote.text in other.text or opening_of(quote.text) == opening_of(other.text) for other in earlier)


def opening_of(text: str) -> list[str]:
    """Return the first words of a message, without those that have digits. Messages that share them say the same."""
    words = text.removeprefix("(combined from similar events):").lower().split()
    return [word for word in words if not any(map(str.isdigit, word))][:_OPENING_WORDS]


def read_messages(source: str) -> tuple[ClusterMessage, ...]:
    """Return the messages that are stored beside a Simulation file, if there are any."""
    try:
        stored = msgspec.json.decode((Path(source).parent / MESSAGES_FILE).read_bytes(), type=list[ClusterMessage])
    except (OSError, msgspec.DecodeError):
        return ()
    return tuple(map(_with_listed_phrases, stored))


def _with_listed_phrases(message: ClusterMessage) -> ClusterMessage:
    """Cut a message that an earlier release may have stored whole."""
    quote = message.quote
    kind = Key.parse(message.about[0]).kind if message.about else ""
    return replace(message, quote=replace(quote, text=without_quotes(kind, quote.reason, quote.text)))
