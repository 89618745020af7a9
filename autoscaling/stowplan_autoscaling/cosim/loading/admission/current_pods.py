"""Find the pods that show what admission makes of each workload's template."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.cluster.controllers.deployment.revisions import REVISION
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, dig
from stowplan_autoscaling.inputs.workloads import REVISION_HASH_LABEL

RUNS_TODAY: Final = "RunsToday"
"""The status.reason of a pod that runs today, and that a replay keeps as an ended pod only to compare it."""


class CurrentPods(NamedTuple):
    """The bound pods of a workload's newest revision. `maker` is their controller, which has their template."""

    maker: Manifest
    pods: list[Manifest]


class DumpedPods:
    """The pods of a dump. `live` has the unfinished objects, and `dumped` also the ended pods and Jobs."""

    def __init__(self, live: Owners, dumped: Sequence[Manifest]) -> None:
        self._live = live.objects
        self._over = [found for found in dumped if found.kind in {"Pod", "Job"} and found.described not in live.objects]
        self._replica_sets = {found.described: found for found in dumped if found.kind == "ReplicaSet"}
        self.owners = Owners([*live.objects.values(), *self._over]) if self._over else live
        runs_today = (pod for pod in self._over if dig(pod.value, "status", "reason") == RUNS_TODAY)
        self.running = [*(found for found in live.objects.values() if found.kind == "Pod"), *runs_today]
        """The pods that run today, also if a replay does not begin with them."""

    def current(self, rebuilt: Collection[str]) -> dict[str, CurrentPods]:
        """Return the current pods by workload. It has none if their template is not known.

        Ended pods count if none runs. The dump lacks the controllers in `rebuilt`.
        """
        makers, found = self.owners.objects, {}
        for name, pods in (bound_pods(self._over, self.owners) | bound_pods(self.running, self.owners)).items():
            if name not in self._live:
                continue
            newest = max(pods, key=lambda pod: _recency(makers[pod.owner], pod)).owner
            # In a run, the ReplicaSet of a converted workload, such as a Rollout, has its owner's template.
            maker = self._replica_sets.get(newest) or makers[newest]
            current = [pod for pod in pods if pod.owner == newest and is_current(pod, maker)]
            is_known = newest not in rebuilt or (name not in rebuilt and _has_rolled_out(self._live[name], pods))
            found[name] = CurrentPods(maker, current if is_known else [])
        return found


def bound_pods(objects: Iterable[Manifest], owners: Owners) -> dict[str, list[Manifest]]:
    """Return the pods that have a node and were made from a template, by workload."""
    pods = defaultdict(list)
    for pod in objects:
        maker = owners.objects.get(pod.owner) if pod.kind == "Pod" and dig(pod.value, "spec", "nodeName") else None
        if maker is not None and maker.kind != "Pod" and maker.template:
            pods[workload_behind(maker, owners)].append(pod)
    return pods


def workload_behind(manifest: Manifest, owners: Owners) -> str:
    """Return the outermost controller of an object. What a pod owns is no part of that pod's workload."""
    name, *controllers = owners.chain(manifest)
    for controller in controllers:
        if controller not in owners.objects or owners.objects[controller].kind == "Pod":
            break
        name = controller
    return name


def is_current(pod: Manifest, owner: Manifest) -> bool:
    """Return whether a pod was made from the template that its owner has now."""
    status = at(owner.value, "status")
    if owner.kind == "DaemonSet":
        return _are_all_updated(status.get("updatedNumberScheduled"), status.get("currentNumberScheduled"))
    revision = status.get("updateRevision")
    return not revision or at(pod.value, "metadata", "labels").get(REVISION_HASH_LABEL) == revision


def _has_rolled_out(workload: Manifest, pods: Sequence[Manifest]) -> bool:
    """Return whether a workload whose ReplicaSets are missing has only pods of its present template."""
    status = at(workload.value, "status")
    is_updated = _are_all_updated(status.get("updatedReplicas"), status.get("replicas"))
    return workload.dumped and is_updated and len({pod.owner for pod in pods}) == 1


def _are_all_updated(updated: object, total: object) -> bool:
    """Return whether two counts of a status show no old pod. The API server leaves out a count of zero."""
    updated, total = updated or 0, total or 0
    return isinstance(updated, int) and isinstance(total, int) and updated >= total


def _recency(maker: Manifest, pod: Manifest) -> tuple[int, str, str]:
    revision = str(dig(maker.value, "metadata", "annotations", REVISION))
    maker_created, pod_created = (
        str(dig(found.value, "metadata", "creationTimestamp") or "") for found in (maker, pod)
    )
    return int(revision) if revision.isdecimal() and len(revision) < 19 else 0, maker_created, pod_created
