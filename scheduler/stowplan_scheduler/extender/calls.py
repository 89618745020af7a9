"""Which extenders are called for a pod, and the JSON they are sent.

The field names are those of staging/src/k8s.io/kube-scheduler/extender/v1/types.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Final

import msgspec

from stowplan_scheduler.config import DEFAULT_EXTENDER_TIMEOUT, Extender
from stowplan_scheduler.effects import DONE, Outcome, Result
from stowplan_scheduler.framework.status import ErrorSource
from stowplan_scheduler.objects import Node, Pod

from .replies import ExtenderError, read_bind

if TYPE_CHECKING:
    from stowplan_scheduler.preemption.choice import Candidate

EXTENDER: Final = "Extender"
"""Stands for extenders where a plugin is named. Any change of the cluster wakes a pod that it rejected."""


class Verb(StrEnum):
    """What an extender is asked to do. Its configuration gives the URL path of each."""

    FILTER = "filter"
    PRIORITIZE = "prioritize"
    PREEMPT = "preempt"
    BIND = "bind"


class ExtenderCall(msgspec.Struct, frozen=True):
    """One POST to an extender.

    `nodes` is set for filter and prioritize, `candidates` for preempt, and `node_name` for bind.
    """

    extender: Extender
    verb: Verb
    pod: Pod
    nodes: Sequence[Node] = ()
    candidates: Sequence[Candidate] = ()
    node_name: str = ""

    @property
    def path(self) -> str:
        """The verb as the configuration spells it."""
        path: str = getattr(self.extender, f"{self.verb}_verb")
        return path

    @property
    def url(self) -> str:
        """Where to post."""
        return f"{self.extender.url_prefix.rstrip('/')}/{self.path}"

    @property
    def timeout(self) -> int:
        """Nanoseconds that the call may take."""
        timeout = self.extender.http_timeout
        return timeout if timeout > 0 else DEFAULT_EXTENDER_TIMEOUT

    def body(self, whole_pod: bytes | None = None) -> bytes:
        """The request. `whole_pod`: the API server's JSON of the pod, which has fields that `Pod` leaves out."""
        if self.verb is Verb.BIND:
            meta = self.pod.metadata
            ids = {"PodName": meta.name, "PodNamespace": meta.namespace, "PodUID": meta.uid}
            return msgspec.json.encode({**ids, "Node": self.node_name})
        pod = _plain(self.pod) if whole_pod is None else msgspec.Raw(whole_pod)
        return msgspec.json.encode({"Pod": pod, **(self._victims() if self.verb is Verb.PREEMPT else self._nodes())})

    def _nodes(self) -> dict[str, Any]:
        if self.extender.node_cache_capable:
            return {"Nodes": None, "NodeNames": [node.metadata.name for node in self.nodes]}
        return {"Nodes": {"metadata": {}, "items": [_plain(node) for node in self.nodes]}, "NodeNames": None}

    def _victims(self) -> dict[str, Any]:
        by_uid = self.extender.node_cache_capable
        victims = {
            candidate.node_name: {
                "Pods": [{"UID": victim.uid} if by_uid else _plain(victim.pod) for victim in candidate.victims],
                "NumPDBViolations": candidate.violations,
            }
            for candidate in self.candidates
        }
        return {"NodeNameToVictims": None if by_uid else victims, "NodeNameToMetaVictims": victims if by_uid else None}

    def outcome(self, status: int, body: bytes) -> Outcome:
        """The effect's outcome for an HTTP reply."""
        if status != 200:
            return _failed(f"failed {self.path} with extender at URL {self.url}, code {status}")
        if self.verb is not Verb.BIND:
            return Outcome(body=body)
        try:
            read_bind(self.url, body)
        except ExtenderError as error:
            return _failed(str(error))
        return DONE

    @property
    def error_source(self) -> ErrorSource:
        """Return the extender as the source of an error."""
        return ErrorSource(self.extender.url_prefix, is_extender=True)

    def no_reply(self, why: str) -> Outcome:
        """The effect's outcome when there was no usable HTTP reply."""
        return _failed(f'Post "{self.url}": {why}')


def in_calling_order(extenders: Iterable[Extender]) -> tuple[Extender, ...]:
    """Ignorable extenders go last; otherwise the order is kept."""
    return tuple(sorted(extenders, key=lambda extender: extender.ignorable))


def interested_in(pod: Pod, extenders: Sequence[Extender]) -> list[Extender]:
    """Those that manage no resources, or one that a container of the pod requests or limits."""
    containers = (*pod.spec.containers, *pod.spec.init_containers)
    amounts = [listed for each in containers for listed in (each.resources.requests, each.resources.limits) if listed]
    names = {name for listed in amounts for name in listed}
    return [
        extender
        for extender in extenders
        if not extender.managed_resources or any(managed.name in names for managed in extender.managed_resources)
    ]


def _plain(item: Pod | Node) -> dict[str, Any]:
    """Without the fields that a simulation adds to its objects."""
    return {"metadata": item.metadata, "spec": item.spec, "status": item.status}


def _failed(message: str) -> Outcome:
    return Outcome(Result.FAILED, message, from_extender=True)
