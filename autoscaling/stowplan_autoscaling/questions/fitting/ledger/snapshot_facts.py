"""Add from the snapshot what a history lacks: names, labels, some requests, and the likely nodes of pods."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.dumps.stand_ins import stateful_set_of
from stowplan_autoscaling.cosim.loading.owners import at, entries, long_running, template_in
from stowplan_autoscaling.cosim.loading.queries.amounts import GPUS, PODS
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.cosim.results.allocation import COST_POINTS
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.spelled import spelled_label, strip_conflict
from stowplan_autoscaling.questions.fitting.history import Floats, History, Signal
from stowplan_autoscaling.questions.fitting.snapshot import (
    Object,
    Owners,
    amount_of,
    controller_key,
    created_at,
    key_of,
)
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.resources import pod_requests

from .holders import UNKNOWN_NODE, Holder, Labels, Window, as_amounts, recorded_labels

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


class LabelSet(NamedTuple):
    """The labels of some pods, as the history spells them and as the snapshot has them."""

    recorded: Labels
    exact: Labels


def stated_amounts(resources: Mapping[str, object]) -> Floats:
    """Return the cores, bytes, GPUs and pods among the quantities of an object."""
    return as_amounts({resource: amount_of(quantity) for resource, quantity in resources.items()})


def _requests_of(container: Object) -> Floats:
    return stated_amounts(at(container, "resources", "limits") | at(container, "resources", "requests"))


def _labels_of(value: Object) -> dict[str, str]:
    return {key: str(text) for key, text in at(value, "metadata", "labels").items()}


class SnapshotFacts:
    """What the snapshot knows of holders. `groups` has the workloads of the recorded one-off pods."""

    def __init__(
        self, objects: Sequence[Object], loaded: LoadedSimulation, history: History, window: Window,
        groups: Mapping[Key, Key],
    ) -> None:  # fmt: skip
        self._window, self._groups = window, groups
        self._has_requests = bool(history.of(Signal.REQUESTS))
        self.recorded_labels = recorded_labels(history)
        self.owners, self._placement = Owners(objects, history), Placement(loaded)
        self._objects = {key_of(value): value for value in objects}
        self._objects |= {Key.parse(each.described): each.value for each in loaded.objects}
        self._placed: dict[Key, list[Object]] = defaultdict(list)
        for pod in loaded.of("Pod"):
            if at(pod.value, "spec").get("nodeName"):
                self._placed[controller_key(pod.value) or Key("", pod.namespace, "")].append(pod.value)
        self._sizes: dict[tuple[Key, frozenset[str]], tuple[Floats, Floats]] = {}

    def workload(self, holder: Holder) -> Key:
        """Return the row of a holder. A namespace's pods without a workload count as one, as in a run."""
        top, others = self.owners.top(holder.owner), Key("Pod", holder.owner.namespace, "*")
        if holder.pod is None:
            return others if top.kind in {"Node", "Pods"} else top
        if holder.pod in self._groups:
            return self._groups[holder.pod]
        candidates = (top, stateful_set_of(holder.pod))
        return next((key for key in candidates if str(key) in self._placement.workloads), others)

    def labels(self, holder: Holder) -> tuple[tuple[LabelSet, float], ...]:
        """Return each set of labels that a holder's pods had, with its share of their time.

        Recorded labels come first, then those of the pod, its owners and its namespace. No other pod speaks for one.
        """
        keys = self.owners.top(holder.owner), holder.owner, holder.pod
        top, owner, pod = (self._objects.get(key, {}) if key else {} for key in keys)
        # A ReplicaSet keeps the template of its time.
        nearest = pod or owner or top
        template = template_in(nearest) if nearest else {}
        namespace = Key("Namespace", "", holder.owner.namespace)
        inherited = _labels_of(self._objects.get(namespace, {})) | _labels_of(top)
        inherited |= _labels_of(owner) | _labels_of(template)
        present = {} if holder.pod else self._labels_of_present_pods(holder)
        times: dict[LabelSet, float] = defaultdict(float)
        for recorded, samples in (holder.labels or {(): 1.0}).items():
            for others, pods in (present or {(): 1.0}).items():
                exact = inherited | dict(others)
                spelled = self._usual_labels(namespace, {*exact, *dict(recorded)}) | dict(recorded)
                times[LabelSet(tuple(sorted(spelled.items())), tuple(sorted(exact.items())))] += samples * pods
        total = sum(times.values())
        return tuple((labels, time / total) for labels, time in times.items())

    def _usual_labels(self, namespace: Key, known: Collection[str]) -> dict[str, str]:
        """Return the labels that a namespace had for most of the history, except those spelled like a `known` key."""
        samples = self.recorded_labels.get(namespace, {})
        usual = max(samples, key=samples.__getitem__, default=())
        taken = {strip_conflict(spelled_label(key)) for key in known}
        return {name: text for name, text in usual if strip_conflict(name) not in taken}

    def _labels_of_present_pods(self, holder: Holder) -> dict[Labels, float]:
        """Return the mean number of a controller's pods by their unrecorded labels. Those that are gone have none."""
        recorded = {key for labels in holder.labels for key, _ in labels}
        pods: dict[Labels, float] = defaultdict(float)
        for pod in self._placed.get(holder.owner, ()):
            labels = tuple((key, text) for key, text in _labels_of(pod).items() if spelled_label(key) not in recorded)
            pods[labels] += self._life(pod).mean()
        pods[()] += max(sum(held[PODS].mean() for held in holder.held.values()) - sum(pods.values()), 0.0)
        return {labels: round(count, 6) for labels, count in pods.items() if round(count, 6)}

    def _life(self, pod: Object) -> Floats:
        return self._window.parts(created_at(pod), np.inf)

    def unrecorded(self, recorded: Collection[Key]) -> Iterator[Holder]:
        """Yield the pods that are not `recorded`, and whose workloads are not, from their creation on."""
        for owner, pods in self._placed.items():
            for pod in pods:
                if key_of(pod) not in recorded and self.owners.top(owner) not in recorded:
                    held = np.outer(self._size(pod)[0], self._life(pod))
                    yield Holder(owner, key_of(pod), held.mean(axis=1), np.zeros(4), {pod["spec"]["nodeName"]: held})
        if recorded or self._placement.loaded.of("Pod"):
            return
        # The dump has no pods at all, so they are what the workloads ask for.
        for name, workload in self._placement.workloads.items():
            count = workload.replicas if workload.kind in REPLICATED else 0
            if workload.kind == "DaemonSet":
                count = len(self._placement.nodes_for(name))
            requested = self._size(workload.value)[0] * count
            held = np.outer(requested, np.ones(COST_POINTS))
            yield Holder(Key.parse(name), None, requested, np.zeros(4), {UNKNOWN_NODE: held})

    def with_unseen_requests(self, holder: Holder) -> Holder:
        """Add the requests that no series shows, such as those of the pod itself, or an overhead that is not kept."""
        model = self._model(holder)
        if model is None:
            return holder
        size, shown = self._size(model, holder.reserved_facts)
        is_unseen = size > 1.001 * shown if self._has_requests else np.full(4, fill_value=True)
        is_unseen[GPUS] = not any(held[GPUS].any() for held in holder.held.values())
        return holder.reserve((size * is_unseen)[:, None])

    def _model(self, holder: Holder) -> Object | None:
        """Return the pod itself, else another of its controller, else an owner with a template."""
        # A later pod of the same name may have another size.
        if holder.pod in self._objects and created_at(self._objects[holder.pod]) <= holder.ended:
            return self._objects[holder.pod]
        if holder.owner.name and holder.owner in self._placed:
            return self._placed[holder.owner][0]
        owners = map(self._objects.get, (holder.owner, self.owners.top(holder.owner)))
        return next((owner for owner in owners if owner and template_in(owner)), None)

    def likely_nodes(self, workload: str, *, has_gpus: bool) -> Counter[str]:
        """Return the nodes of a workload's present pods, or else those that would suit them."""
        placement = self._placement
        if placement.hosts[workload]:
            return placement.hosts[workload]
        allowed = placement.nodes_for(workload) if workload in placement.workloads else placement.nodes
        return Counter(node for node in allowed if bool(placement.allocatable[node][GPUS]) == has_gpus)

    def _size(self, value: Object, facts: frozenset[str] = frozenset()) -> tuple[Floats, Floats]:
        """Return what the scheduler reserves for a pod of an object, and the part that a history with `facts` shows."""
        key = key_of(value), facts
        if key not in self._sizes:
            spec = at(template_in(value), "spec")
            requests = pod_requests(pod_of({}, spec), use_status=False, pod_level=True)
            size = as_amounts({resource: amount / NANOS for resource, amount in requests.items()} | {"pods": 1.0})
            shown = sum(map(_requests_of, long_running(spec)), np.zeros(4))
            if "init" in facts:
                shown = np.max([shown, *map(_requests_of, entries(spec, "initContainers"))], axis=0)
            if "overhead" in facts:
                shown += stated_amounts(at(spec, "overhead"))
            self._sizes[key] = size, shown
        return self._sizes[key]
