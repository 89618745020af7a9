"""Find pods without a retry whose nodes two schedulers would newly fill."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.changed_fields import is_running
from stowplan_autoscaling.cosim.loading.owners import at, controller_in, job_spec_in, target_of
from stowplan_autoscaling.cosim.loading.preparing.devices import given_devices
from stowplan_autoscaling.cosim.loading.queries.placeholders import placeholders_of
from stowplan_autoscaling.cosim.loading.queries.placement import may_run
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of, problem_of
from stowplan_autoscaling.cosim.results.first_fixes import SHARED_NODES
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.keys import BATCH
from stowplan_autoscaling.inputs.scaler_metrics import SCALER_KINDS
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.diff.scheduling import profiles_by_workload

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def newly_shared_nodes(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a side effect for the workloads whose pods could now be lost to a race of two schedulers."""
    if after.spec.recording is None:
        return
    exposed = _exposed(after)
    if exposed and (names := sorted(exposed.keys() - _exposed(before).keys())):
        yield StaticFinding(
            candidate=after.candidate,
            check="admission",
            cause=SHARED_NODES,
            workload=names[0],
            message=f"lets two schedulers fill the nodes of {some_of(names)}",
            title=f"two schedulers could overbook a node, and pods of {some_of(names, 1)} have no retry",
            why=(
                f"Another scheduler would keep placing {some_of(exposed[names[0]], 2)} on the same nodes.",
                "If both take the last room of a node, its kubelet fails a pod as OutOfcpu.",
            ),
            fix="give the second scheduler a pool of its own. Taint its nodes, and let only that scheduler's pods "
            "select and tolerate them",
        )


def _exposed(loaded: LoadedSimulation) -> dict[str, list[str]]:
    """Return the workloads without a retry, each with those that another scheduler keeps placing on its nodes."""
    # Older snapshots do not name the groups of workers.
    processes = dict.fromkeys(loaded.worker_names, "default") | dict(loaded.second_schedulers)
    if not processes:
        return {}
    has_retry = _busy_workloads(loaded)
    if all(has_retry.values()):
        return {}
    profiles = profiles_by_workload(loaded)
    places = _places(loaded, (has_retry.keys() & profiles.keys()) - set(placeholders_of(loaded)))
    busy = sorted(places)

    def race(one: str, other: str) -> bool:
        is_one_process = processes.get(profiles[one]) == processes.get(profiles[other])
        return not is_one_process and not places[one].isdisjoint(places[other])

    rivals = {name: [other for other in busy if race(name, other)] for name in busy if not has_retry[name]}
    return {name: others for name, others in rivals.items() if others}


def _places(loaded: LoadedSimulation, workloads: set[str]) -> dict[str, set[str]]:
    """Return the names of the nodes and pools whose labels and taints allow the pods of each workload."""
    manifests = dict(loaded.timeline.pods.values()) | {manifest.described: manifest for manifest in loaded.objects}
    nodes, served = list(map(typed_object, loaded.of("Node"))), frozenset(given_devices(loaded.objects).served)
    places = {}
    for name in sorted(manifests.keys() & workloads):
        template = manifests[name].template
        pod = pod_of(at(template, "metadata"), at(template, "spec"))
        places[name] = {node.metadata.name for node in nodes if may_run(pod, node)}
        places[name].update(pool.name for pool in loaded.pools if not problem_of(pod, pool, served))
    return places


def _busy_workloads(loaded: LoadedSimulation) -> dict[str, bool]:
    """Return the workloads that keep creating pods, each with whether a failed pod is created again."""
    has_retry = {
        job.described: job_spec_in(job.value).get("backoffLimit") != 0
        for job in loaded.of("CronJob", "ScaledJob")
        if is_running(job)
    }
    for template, (group, pod) in loaded.timeline.pods.items():
        owner, retries = controller_in(pod.value), loaded.timeline.retries.get(template)
        if retries is None:
            is_service = at(pod.value, "spec").get("restartPolicy") in {None, "Always"}
            is_replaced = bool(owner) and (is_service or owner.get("kind") in BATCH)
        else:
            is_replaced = retries > 0
        has_retry[group] = has_retry.get(group, True) and is_replaced
    return has_retry | dict.fromkeys(map(target_of, loaded.of(*SCALER_KINDS)), True)
