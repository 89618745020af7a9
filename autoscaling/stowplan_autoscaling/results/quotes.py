"""What the controllers of a real cluster said about its objects, and the choice of one message as a quote."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from enum import StrEnum
from pathlib import Path
from typing import Final

import msgspec

from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_STATUS

from .report import ClusterQuote, ReportPart

MESSAGES_FILE: Final = "data/messages.json"
CLUSTER_AUTOSCALER: Final = f"ConfigMap {AUTOSCALER_STATUS}"
"""The Cluster Autoscaler's messages about its node groups are about this name, whatever its namespace is."""


class Topic(StrEnum):
    """The question that a message answers. A finding quotes only messages on its own topics."""

    PENDING = "pending"
    """Why a pod has no node."""
    CONTAINERS = "containers"
    """Why a pod with a node does not start, or is not ready."""
    FAILED_POD = "failed-pod"
    """Why a pod has ended for good. An evicted pod stays for days, and says nothing about its successors."""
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


def messages_about(
    messages: Iterable[ClusterMessage], objects: Collection[str], topics: Collection[Topic] = tuple(Topic)
) -> list[ClusterMessage]:
    """Return the messages on these topics about any of the objects, in their order."""
    names = set(objects)
    return [message for message in messages if message.topic in topics and not names.isdisjoint(message.about)]


def quote_of(
    messages: Iterable[ClusterMessage], objects: Sequence[str], topics: Collection[Topic] = tuple(Topic)
) -> ClusterQuote | None:
    """Return the quote of the first object that has one on these topics. The most telling messages come first."""
    with_text = [message for message in messages_about(messages, objects, topics) if message.quote.text]
    for name in objects:
        for message in with_text:
            if name in message.about:
                return message.quote
    return None


def read_messages(source: str) -> tuple[ClusterMessage, ...]:
    """Return the messages that are stored beside a Simulation file, if there are any."""
    try:
        return msgspec.json.decode((Path(source).parent / MESSAGES_FILE).read_bytes(), type=tuple[ClusterMessage, ...])
    except (OSError, msgspec.DecodeError):
        return ()
