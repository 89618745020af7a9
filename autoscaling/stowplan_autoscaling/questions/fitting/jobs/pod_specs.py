"""Rebuild the parts of a one-off pod that decide where it runs and whether it may be evicted.

The sources are, in this order: the pod in the snapshot, its own series, a similar pod or Job in the snapshot, and the
nodes that such pods ran on. The last two are assumptions, and the results name them.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec

from stowplan_autoscaling.cosim.loading.owners import at, long_running, put
from stowplan_autoscaling.cosim.loading.pools.members import POOL_LABELS
from stowplan_autoscaling.cosim.loading.queries.migration import BARE_IN_GROUP, is_at_risk, moved_group
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.inputs.spec.measures import NOTABLE_WAIT
from stowplan_autoscaling.questions.fitting.node_traits import lasting_taints
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.snapshot import Object, controller_key, created_at, dig, key_of
from stowplan_autoscaling.questions.fitting.spellings import node_label_keys
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.objects import NodeAffinity
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.selectors import required_node_affinity_matches

from .pod_groups import Member
from .pod_runs import PodRun
from .pod_traits import PodTraits
from .protected_pods import PROTECTION

_FIELDS: Final = (
    "nodeSelector", "affinity", "tolerations", "topologySpreadConstraints", "priorityClassName", "schedulerName",
    "overhead", "restartPolicy", "terminationGracePeriodSeconds", "resources",
)  # fmt: skip
_OF_ONE_JOB: Final = ("controller-uid", "job-name", "job-completion-index")
_MOST_SIBLINGS: Final = 20
_FEWEST_WAITS: Final = 2


class Sibling(NamedTuple):
    """A one-off pod or the template of a Job in the snapshot."""

    member: Member
    pod: Object


def siblings_in(objects: Sequence[Object]) -> Iterator[Sibling]:
    """Yield the snapshot's one-off pods and Job templates, the newest first."""
    for value in sorted((value for value in objects if value["kind"] in {"Pod", "Job"}), key=created_at, reverse=True):
        key = key_of(value)
        if key.kind == "Job":
            owner, pod = key, dig(value, "spec", "template") or {}
        else:
            owner, pod = controller_key(value) or Key("", key.namespace, ""), value
        if owner.kind not in {*LONG_RUNNING, "Node"}:
            yield Sibling(Member(key, owner, _recorded_containers(pod)), pod)


def running_containers_of(pod: Object) -> list[Object]:
    """Return the containers and sidecars of a pod or template."""
    return long_running(at(pod, "spec"))


def _recorded_containers(pod: Object) -> tuple[str, ...]:
    """Return the names that the series of such a pod have: its containers and sidecars with a request or limit."""
    names = [
        container.get("name", "")
        for container in running_containers_of(pod)
        if dig(container, "resources", "requests") or dig(container, "resources", "limits")
    ]
    return tuple(sorted(names))


class PodSpecs:
    """Builds the metadata and the spec of recorded pods, without their containers."""

    def __init__(
        self,
        objects: Sequence[Object],
        siblings: Sequence[tuple[Sibling, Key]],
        like: Mapping[str, str],
        spared: Collection[tuple[str, ...]],
        runs: Sequence[PodRun],
        out: Output,
    ) -> None:
        """Take the siblings with their groups, the stand-in of each recorded node, the protected kinds and all pods."""
        self._like, self._spared, self._out = like, spared, out
        self._objects = {key_of(value): value for value in objects}
        self._nodes = {key.name: value for key, value in self._objects.items() if key.kind == "Node"}
        self._hosted = {(like.get(run.node, ""), *_size(run)) for run in runs}
        self._classes = {key.name for key in self._objects if key.kind == "PriorityClass"}
        self._label_keys = node_label_keys(objects)
        self._siblings: dict[Hashable, dict[str, Object]] = defaultdict(dict)
        for (member, pod), group in siblings:
            placement = _placement(pod)
            variant = json.dumps(placement["spec"], sort_keys=True, default=str)
            for likeness in (group, member.kin):
                if len(self._siblings[likeness]) < _MOST_SIBLINGS:
                    self._siblings[likeness].setdefault(variant, placement)

    def of_group(self, runs: Sequence[PodRun], group: Key, name: str) -> Iterator[Object]:
        """Yield the pod of each run of a group. Assumptions call the group `name`."""
        alike: dict[Hashable, list[PodRun]] = defaultdict(list)
        for run in runs:
            alike[_needs(run)].append(run)
        from_nodes = {needs: self._from_nodes(own) for needs, own in alike.items()}
        rebuilt: dict[Hashable, Object] = {}
        for run in runs:
            if own := self._objects.get(run.pod):
                pod, claims = _placement(own), _claims_of(own)
            else:
                key = run.kin, run.traits, _needs(run), self._like.get(run.node), run.node in self._nodes
                if key not in rebuilt:
                    rebuilt[key] = self._rebuilt(run, group, from_nodes[_needs(run)], name)
                pod, claims = rebuilt[key], run.traits.claims
            pod = {**pod, "spec": self._admissible(pod["spec"], claims, group.namespace, name)}
            yield pod if run.owner.kind else self._with_node_group(pod, run)

    def _with_node_group(self, pod: Object, run: PodRun) -> Object:
        """Return a pod without an owner with the group that it ran in, if a move to Karpenter would put it at risk."""
        node = self._nodes.get(self._like.get(run.node, ""), {})
        group = moved_group(at(node, "metadata", "labels"))
        # The Cluster Autoscaler spares such pods anyway, so that is no sign of do-not-disrupt.
        is_protection_assumed = run.kin in self._spared and run.traits.annotations is None
        if group and (is_protection_assumed or is_at_risk(pod)):
            return dict(put(pod, ("metadata", "annotations", BARE_IN_GROUP), group))
        return pod

    def _rebuilt(self, run: PodRun, group: Key, from_nodes: Object, name: str) -> Object:
        traits, sibling = run.traits, self._sibling(run, group)
        metadata, spec = (dict(sibling["metadata"]), dict(sibling["spec"])) if sibling else ({}, {})
        if sibling is None or self._ran_elsewhere(run, spec):
            spec = {**spec, "nodeSelector": None, "affinity": None, **from_nodes}
        if traits.selector is None or traits.tolerations is None:
            self._out.assume_like_others(name)
        if sibling is None and None in {traits.scheduler, traits.priority_class}:
            self._out.assume("pods of {} get the default scheduler and priority where no series names theirs", name)
        if traits.annotations is not None:
            annotations = metadata.get("annotations", {}) | dict(traits.annotations)
            metadata["annotations"] = {key: text for key, text in annotations.items() if text}
        elif sibling is None:
            metadata["annotations"] = self._assumed_annotations(run, name)
        elif PROTECTION.items() & metadata["annotations"].items():
            self._out.assume_like_others(name)
        spec["resources"] = _pod_level_requests(run, spec)
        spec |= self._recorded_spec(traits, name)
        return {"metadata": metadata, "spec": _placement({"spec": spec})["spec"]}

    def _sibling(self, run: PodRun, group: Key) -> Object | None:
        """Return the most similar pod of the same group, or else of the same namespace, owner kind and containers."""
        found = list(self._siblings[group].values())
        if not found:
            kin = map(_without_identity, self._siblings[run.kin].values())
            found = [pod for pod in kin if self._may_run(run, pod["spec"]) and _tolerates_alike(run, pod["spec"])]
        return max(
            found, key=lambda pod: (self._may_run(run, pod["spec"]), _tolerates_alike(run, pod["spec"])), default=None
        )

    def _may_run(self, run: PodRun, spec: Object) -> bool:
        """Return whether a spec selects and tolerates the node that a pod ran on, or the one that stands for it."""
        name = self._like.get(run.node, "")
        if name not in self._nodes:
            return True
        tolerated = _tolerated_keys(spec)
        if "" not in tolerated and not lasting_taints(self._nodes[name]) <= tolerated:
            return False
        affinity = msgspec.convert(without_nulls(dig(spec, "affinity", "nodeAffinity") or {}), NodeAffinity)
        labels = dig(self._nodes[name], "metadata", "labels") or {}
        return required_node_affinity_matches(spec.get("nodeSelector") or {}, affinity, labels, name)

    def _ran_elsewhere(self, run: PodRun, spec: Object) -> bool:
        """Return whether a sibling's selectors cannot be this pod's. A stand-in node alone is no proof of that."""
        return not self._may_run(run, spec) and (run.node in self._nodes or not _tolerates_alike(run, spec))

    def _from_nodes(self, runs: Sequence[PodRun]) -> Object:
        """Return a spec that tolerates the taints of these pods' nodes, and selects the pool that they kept to."""
        names = {self._like.get(run.node, "") for run in runs}
        nodes = [self._nodes[name] for name in sorted(names & self._nodes.keys())]
        taints = [lasting_taints(node) for node in nodes]
        spec: Object = {"tolerations": [{"key": key, "operator": "Exists"} for key in sorted(set().union(*taints))]}
        for label in POOL_LABELS if nodes else ():
            pool, *others = {dig(node, "metadata", "labels", label) for node in nodes}
            if pool and not others and (all(taints) or self._shun_other_pools(runs, label, pool)):
                spec["nodeSelector"] = {label: pool}
        return spec

    def _shun_other_pools(self, runs: Sequence[PodRun], label: str, pool: str) -> bool:
        """Return whether several pods waited for their pool, although an untainted other one ran pods as large."""
        waited = [_size(run) for run in runs if run.began is not None and run.began - run.created >= NOTABLE_WAIT]
        if len(waited) < _FEWEST_WAITS:
            return False
        least_cpu, least_memory = min(waited)
        hosts = {name for name, cpu, memory in self._hosted if cpu >= least_cpu and memory >= least_memory}
        nodes = (self._nodes[name] for name in hosts & self._nodes.keys())
        return any(dig(node, "metadata", "labels", label) != pool and not lasting_taints(node) for node in nodes)

    def _assumed_annotations(self, run: PodRun, name: str) -> dict[str, str]:
        remedy = "Record do-not-disrupt and safe-to-evict in kube_pod_annotations to be sure"
        if run.kin in self._spared:
            reason = "are assumed to forbid eviction, since their nodes were removed only when empty"
            self._out.warn(f"history: pods of {{}} {reason}. {remedy}", name)
            return PROTECTION
        self._out.assume(f"pods of {{}} are assumed to allow eviction. {remedy}", name)
        return {}

    def _recorded_spec(self, traits: PodTraits, name: str) -> Object:
        spec: Object = {}
        if traits.tolerations is not None:
            spec["tolerations"] = [dict(toleration) for toleration in traits.tolerations]
        if traits.scheduler is not None:
            spec["schedulerName"] = traits.scheduler
        if traits.priority_class is not None:
            spec["priorityClassName"] = traits.priority_class
        if traits.restarts_always:
            spec["restartPolicy"] = "Always"
        if traits.selector is not None:
            keys = self._label_keys
            spec["nodeSelector"] = {keys[key]: value for key, value in traits.selector if key in keys}
            if len(spec["nodeSelector"]) < len(traits.selector):
                self._out.warn("history: pods of {} select labels that no node has today. Those are ignored", name)
        return spec

    def _admissible(self, spec: Object, claims: Sequence[str], namespace: str, name: str) -> Object:
        """Return the spec with the claims that still exist, and without a PriorityClass that does not."""
        spec = dict(spec)
        priority = spec.get("priorityClassName")
        if priority and priority not in self._classes and not priority.startswith("system-"):
            del spec["priorityClassName"]
            self._out.warn("history: the PriorityClass of {} is not in the snapshot, so the default applies", name)
        existing = [claim for claim in claims if Key("PersistentVolumeClaim", namespace, claim) in self._objects]
        if existing:
            spec["volumes"] = [
                {"name": f"claim-{number}", "persistentVolumeClaim": {"claimName": claim}}
                for number, claim in enumerate(existing)
            ]
        if len(existing) < len(claims):
            self._out.assume("volume claims of {} are not in the snapshot, and tie no pod to a zone", name)
        return spec


def _size(run: PodRun) -> tuple[float, float]:
    return run.requests.get("cpu", 0.0), run.requests.get("memory", 0.0)


def _needs(run: PodRun) -> Hashable:
    """Return what tells apart the pods of one group that need different nodes."""
    return run.traits.tolerations, frozenset(run.requests)


def _pod_level_requests(run: PodRun, sibling: Object) -> Object:
    """Return a sibling's pod-level requests, which no series has, unless they are below this pod's containers."""
    requests = {
        resource: amount
        for resource, amount in at(sibling, "resources", "requests").items()
        if parse_quantity(str(amount)) / NANOS >= run.requests.get(resource, 0)
    }
    return {"requests": requests} if requests else {}


def _tolerates_alike(run: PodRun, spec: Object) -> bool:
    if run.traits.tolerations is None:
        return True
    return all(key.startswith("node.kubernetes.io/") for key in run.traits.tolerated_keys ^ _tolerated_keys(spec))


def _tolerated_keys(spec: Object) -> set[str]:
    return {toleration.get("key") or "" for toleration in spec.get("tolerations") or ()}


def _claims_of(pod: Object) -> tuple[str, ...]:
    names = {dig(volume, "persistentVolumeClaim", "claimName") for volume in dig(pod, "spec", "volumes") or ()}
    return tuple(sorted(names - {None}))


def _placement(pod: Object) -> Object:
    """Return the parts of a pod or template that decide where it runs and whether it may be evicted."""
    metadata = {
        part: {key: text for key, text in (dig(pod, "metadata", part) or {}).items() if not key.endswith(_OF_ONE_JOB)}
        for part in ("labels", "annotations")
    }
    spec = {name: value for name in _FIELDS if (value := dig(pod, "spec", name)) or value == 0}
    if spec.get("schedulerName") == DEFAULT_SCHEDULER_NAME:
        del spec["schedulerName"]
    return {"metadata": metadata, "spec": spec}


def _without_identity(pod: Object) -> Object:
    """Return a pod of another group without its labels, and without the rules that select pods by them."""
    node_affinity = dig(pod, "spec", "affinity", "nodeAffinity")
    affinity = {"nodeAffinity": node_affinity} if node_affinity else None
    return {
        "metadata": {"annotations": pod["metadata"]["annotations"]},
        "spec": {**pod["spec"], "affinity": affinity, "topologySpreadConstraints": None},
    }
