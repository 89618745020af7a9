"""Sum Events by owner and reason, in bounded memory. The pods and NodeClaims that they are about may be gone."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Final

from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.results.event_reasons import OF_EVICTIONS
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import traits_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.snapshot import Object, controller_key, created_at

from .event import Event, subject_key

SCALERS: Final = frozenset({"HorizontalPodAutoscaler", "ScaledObject", "ScaledJob"})
MOST_SUMMED: Final = 50_000
"""Further Events are not counted."""
_RANDOM_LETTERS: Final = 5
_LONGEST_PREFIX: Final = 58
"""The API server cuts a generateName to this length, and then adds the random letters."""
_POD_OWNERS: Final = ("ReplicaSet", "DaemonSet", "Job")


@dataclass(slots=True)
class _Sum:
    latest: Event
    first_seen: float | None = None
    counts: dict[int, int] = field(default_factory=dict)
    """The count of each Event, by a hash of what identifies it. A dump may have one Event in both APIs."""


class EventSums:
    """An EventSums first gets the objects of a cluster, and then the Events to sum."""

    def __init__(self) -> None:
        self._created: dict[Key, float] = {}
        self._controllers: dict[Key, Key] = {}
        self._by_prefix: dict[Key, set[Key]] = defaultdict(set)
        """The objects that generate names, by the kind, the namespace and the prefix of those names."""
        self._sums: dict[tuple[Key, str], _Sum] = {}
        self._size = 0

    def add_object(self, value: Object) -> None:
        """Note an object if it can own pods or NodeClaims, or is an autoscaler."""
        kind = value["kind"]
        if kind not in {*_POD_OWNERS, *SCALERS, "CronJob", "NodePool"} and not traits_of(kind).name:
            return
        key = subject_key(kind, at(value, "metadata"))
        self._created[key] = created_at(value)
        if kind in {"ReplicaSet", "Job"} and (controller := controller_key(value)):
            self._controllers[key] = controller
        if kind in {*_POD_OWNERS, "NodePool"}:
            child = "NodeClaim" if kind == "NodePool" else "Pod"
            self._by_prefix[Key(child, key.namespace, f"{key.name}-"[:_LONGEST_PREFIX])].add(key)

    def add(self, event: Event) -> None:
        """Count an Event for the owner of its subject. An Event without a known owner is dropped."""
        owner = event.subject if event.subject in self._created else self._owner_of(event.subject)
        if owner is None or self._size >= MOST_SUMMED:
            return
        if event.last_seen is not None and event.last_seen < self._created[owner]:
            # It is about an earlier owner with the same name.
            return
        total = self._sums.setdefault((owner, event.reason), _Sum(event))
        if (event.last_seen or 0) > (total.latest.last_seen or 0):
            total.latest = event
        times = (total.first_seen, event.first_seen, event.last_seen)
        total.first_seen = min((time for time in times if time is not None), default=None)
        if event.reason in OF_EVICTIONS and not event.is_sum:
            # A pod is evicted once, however often that is said.
            identity, count = hash((event.subject, event.uid)), 1
        else:
            identity, count = hash((event.subject, event.uid, event.text)), event.count
        if identity not in total.counts:
            self._size += 1
        total.counts[identity] = max(count, total.counts.get(identity, 0))

    def events(self) -> Iterator[Event]:
        """Yield one Event for each owner and reason."""
        for (owner, _), total in self._sums.items():
            count = sum(total.counts.values())
            yield replace(total.latest, subject=owner, uid="", count=count, first_seen=total.first_seen, is_sum=True)

    def _owner_of(self, child: Key) -> Key | None:
        """Return the workload of a pod, or the pool of a NodeClaim, from its name alone."""
        makers = self._by_prefix.get(Key(child.kind, child.namespace, child.name[:-_RANDOM_LETTERS]), ())
        owners = {self._controllers.get(maker, maker) for maker in makers}
        stem, _, suffix = child.name.rpartition("-")
        if child.kind == "NodeClaim":
            owners.add(Key("NodePool", "", stem))
        elif not owners:
            # Its ReplicaSet or its Job may be gone too.
            owners = {Key(kind, child.namespace, stem.rpartition("-")[0]) for kind in ("Deployment", "CronJob")}
            if suffix.isdecimal():
                owners.add(Key("StatefulSet", child.namespace, stem))
        known = [owner for owner in owners if owner in self._created]
        return known[0] if len(known) == 1 else None
