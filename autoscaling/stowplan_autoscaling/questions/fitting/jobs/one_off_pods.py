"""Turn the recorded one-off pods into the templates and arrivals of the timeline."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Final

import msgspec

from stowplan_autoscaling.cluster.admission.limit_range import ANNOTATION as LIMIT_RANGER
from stowplan_autoscaling.cosim.loading.dumps.stand_ins import is_stand_in, stateful_set_of
from stowplan_autoscaling.cosim.loading.dumps.workers import WORKER
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.inputs.spec.timeline import PENDING_AT_START, PodTemplate, RunPod
from stowplan_autoscaling.questions.fitting.history import History, Signal, largest
from stowplan_autoscaling.questions.fitting.output import Output, duration, quantity
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners, controller_key, created_at, dig, key_of
from stowplan_autoscaling.questions.fitting.spellings import resource_names

from .pod_groups import Member, groups_of, workloads_of_groups
from .pod_runs import PodRun
from .pod_specs import PodSpecs, Sibling, running_containers_of, siblings_in
from .protected_pods import spared_kinds
from .retries import JobRetries
from .run_times import RunTimes

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_UNKNOWN_RUN_TIME: Final = 600


def frozen_pods(objects: Sequence[Object], runs: Sequence[PodRun], start: int) -> set[Key]:
    """Return the snapshot's pods that stay for the whole run, and do not arrive as recorded.

    These are servers that are older than the window or have an operator's volume, and old pods that cannot be replayed.
    """
    recorded = {run.pod for run in runs}

    def stays(pod: Object) -> bool:
        spec = pod.get("spec") or {}
        is_server = spec.get("restartPolicy") not in {"Never", "OnFailure"}
        if created_at(pod) < start:
            is_tied_to_node = bool(spec.get("resourceClaims")) or spec.get("schedulerName") == "fargate-scheduler"
            is_worker = getattr(controller_key(pod), "kind", "") == WORKER
            return is_server or is_worker or is_tied_to_node or key_of(pod) not in recorded
        has_claim = any("persistentVolumeClaim" in volume for volume in spec.get("volumes") or ())
        return is_server and has_claim and controller_key(pod) is not None

    pods = (value for value in objects if value["kind"] == "Pod")
    kept = {key_of(pod) for pod in pods if dig(pod, "status", "phase") not in {"Succeeded", "Failed"} and stays(pod)}
    # A stand-in runs its pods throughout, so neither they nor their predecessors arrive beside it.
    stand_ins = {key_of(value) for value in objects if is_stand_in(value)}
    return kept | {pod for pod in recorded if stateful_set_of(pod) in stand_ins}


class OneOffPods:
    """Collects the pods that arrive as recorded. `templates` and `arrivals` are parts of the timeline."""

    def __init__(
        self,
        objects: Sequence[Object],
        history: History,
        owners: Owners,
        like: Mapping[str, str],
        loaded: LoadedSimulation,
    ) -> None:
        """`like` names the snapshot's node that stands for each recorded one, and `loaded` is the snapshot."""
        self._objects, self._history, self._owners, self._like, self._loaded = objects, history, owners, like, loaded
        offered = [dig(value, "status", "allocatable") or {} for value in objects if value["kind"] == "Node"]
        offered += [machine.allocatable for pool in loaded.pools for machine in pool.types]
        self._resources = resource_names(name for allocatable in offered for name in allocatable)
        self._pods = {key_of(value): value for value in objects if value["kind"] == "Pod"}
        self._names: dict[bytes, str] = {}
        self._counts: Counter[str] = Counter()
        self.templates: dict[str, PodTemplate] = {}
        self.arrivals: list[RunPod] = []
        self.workloads: dict[Key, Key] = {}
        self.keys = {
            key
            for key, pod in self._pods.items()
            if created_at(pod) > history.end and getattr(controller_key(pod), "kind", "") not in {*LONG_RUNNING, "Node"}
        } - frozen_pods(objects, (), history.start)
        """The run does not begin with these pods: they arrive during it, or were created after the window."""

    def add(self, runs: Sequence[PodRun], overhead: float, settle: int, out: Output) -> None:
        """Replay these pods.

        The simulated kubelet adds `overhead` seconds to each, and the run begins `settle` seconds before the window.
        """
        siblings = list(siblings_in(self._objects))
        members = [Member(run.pod, run.owner, tuple(sorted(run.resources))) for run in runs]
        group_of = groups_of([*members, *(sibling.member for sibling in siblings)], self._owners)
        grouped = [(run, group_of[member]) for run, member in zip(runs, members, strict=True)]
        groups = self._replayed(grouped, out)
        workloads = workloads_of_groups({group: len(pods) for group, pods in groups.items()})
        spared = spared_kinds(runs, self._like, self._history, self._loaded)
        grouped_siblings = [(sibling, group_of[sibling.member]) for sibling in siblings]
        specs = PodSpecs(self._objects, grouped_siblings, self._like, spared, runs, out)
        job_retries = JobRetries(self._objects, grouped_siblings, out)
        run_times = RunTimes(grouped)
        usual_containers = _usual_containers(grouped, grouped_siblings)
        setups = _node_setups(runs, self._history)
        defaulted = _groups_with_defaults(groups, grouped_siblings, self._objects)
        arrivals = []
        for group, pods in groups.items():
            workload = workloads[group]
            self._check_resources(pods, workload, out)
            for run, pod in zip(pods, specs.of_group(pods, group, workload.path), strict=True):
                containers, cpu, memory = self._containers(run, run.containers or usual_containers[group, run.kin])
                if group in defaulted and run.pod not in self._pods:
                    pod = put(pod, ("metadata", "annotations", LIMIT_RANGER), "true")
                retries, failure_policy = job_retries.of(run, group, workload.path)
                template = PodTemplate(
                    workload=str(workload),
                    pod={**pod, "spec": {**pod["spec"], "containers": containers}},
                    retries=retries,
                    policy=failure_policy,
                )
                seconds = self._run_time(run, group, run_times, workload, out) - overhead
                usage = RunPod(at=0, template=self._name(template), seconds=0, cpu=round(cpu, 3), memory=int(memory))
                arrival = self._timed(usage, run, seconds, overhead, settle)
                if arrival.waited and run.node in setups:
                    created, first_used = setups[run.node]
                    on_node = min(max(first_used - max(created, run.created), 0.0), arrival.waited)
                    arrival = msgspec.structs.replace(arrival, waited_on_node=round(on_node, 1))
                arrivals.append((run.created, arrival))
                self.keys.add(run.pod)
                self.workloads[run.pod] = workload
        self.arrivals += [arrival for _, arrival in sorted(arrivals, key=lambda pair: pair[0])]

    def rename_nodes(self, names: Mapping[str, str]) -> None:
        """Let pods begin on the nodes of the run. `names` has that node for each recorded one."""
        self.arrivals = [msgspec.structs.replace(pod, node=names.get(pod.node, "")) for pod in self.arrivals]

    def _replayed(self, runs: Sequence[tuple[PodRun, Key]], out: Output) -> dict[Key, list[PodRun]]:
        """Return the pods of each group that took capacity in the window, or are still Pending."""
        groups: dict[Key, list[PodRun]] = defaultdict(list)
        unplaced: set[str] = set()
        for run, group in runs:
            if run.began is None and dig(self._pods.get(run.pod), "status", "phase") in {None, "Failed"}:
                unplaced.add(group.path)
            elif run.ended > self._history.start:
                groups[group].append(run)
        for name in sorted(unplaced):
            out.warn("history: one-off pods of {} were deleted before they got a node, and are not replayed", name)
        return groups

    def _check_resources(self, runs: Collection[PodRun], workload: Key, out: Output) -> None:
        requested = {resource for run in runs for resource in run.requests}
        for resource in sorted(requested - self._resources.keys() - {"ephemeral_storage"}):
            out.warn(f"history: no node or pool has {resource}, so pods of {{}} do not request it", workload.path)

    def _run_time(self, run: PodRun, group: Key, run_times: RunTimes, workload: Key, out: Output) -> float:
        """Return the seconds for which a pod holds its node."""
        if run.began is not None and run.is_over:
            return run.ended - run.began
        usual = run_times.usual(run, group)
        if run.began is not None:
            # It must not free its node before the window ends, nor much sooner than its like if it starts earlier.
            return max(self._history.end + self._history.rate_window - run.began, usual or 0.0)
        if usual is None:
            reason = f"no pod like those of {{}} has run, so they are assumed to run for {duration(_UNKNOWN_RUN_TIME)}"
            out.gap("usage-unknown", reason, about=workload)
            return _UNKNOWN_RUN_TIME
        out.warn("history: pods of {} that never started get the median run time of similar pods", workload.path)
        return usual

    def _timed(self, pod: RunPod, run: PodRun, seconds: float, overhead: float, settle: int) -> RunPod:
        """Return the arrival with its times, and with its node if it had one at the start."""
        start, began = self._history.start, run.began or 0.0
        if run.began is not None and run.began < start:
            # It holds its room while the run settles, so that no other pod takes it and its node is not removed.
            arrived = min(run.began, start - settle)
            seconds += run.began - arrived
            began = arrived
            pod = msgspec.structs.replace(pod, node=run.node)
        else:
            arrived = max(run.created, start + PENDING_AT_START)
            placed = self._history.end if run.began is None else run.began
            pod = msgspec.structs.replace(pod, waited=round(max(placed - arrived, 0.0), 1))
        steps = ((round(until - began - overhead, 1), int(size)) for until, size in run.growth)
        growth = tuple((until, size) for until, size in steps if until > 0 and size < pod.memory)
        at, seconds = round(arrived - start, 1), round(max(seconds, 1.0), 1)
        return msgspec.structs.replace(pod, at=at, seconds=seconds, growth=growth)

    def _name(self, template: PodTemplate) -> str:
        """Return the name of a template, and add it if it is new."""
        text = msgspec.json.encode(template, enc_hook=str, order="sorted")
        while text not in self._names:
            stem = Key.parse(template.workload).name
            self._counts[stem] += 1
            name = stem if self._counts[stem] == 1 else f"{stem}.{self._counts[stem]}"
            if name not in self.templates:
                self._names[text], self.templates[name] = name, template
        return self._names[text]

    def _containers(self, run: PodRun, names: Collection[str]) -> tuple[list[Object], float, float]:
        """Return the containers, largest first, and the cores and bytes that the pod uses in the run."""
        resources = run.resources
        if not resources and not self._history.of(Signal.REQUESTS):
            requests = {"cpu": round(run.cpu, 1), "memory": run.memory // 2**26 * 2**26}
            resources = {min(names, default="main"): {"requests": requests}}
        order = sorted(resources, key=lambda name: (-resources[name].get("requests", {}).get("cpu", 0.0), name))
        limits = resources[order[0]].get("limits", {}) if order else {}
        containers = [container_of(name, resources[name], self._resources) for name in order]
        containers += [container_of(name, {}) for name in sorted(set(names) - resources.keys())]
        # The real pod's use was within the limits of all its containers.
        cpu, memory = min(run.cpu, limits.get("cpu") or run.cpu), min(run.memory, 0.99 * (limits.get("memory") or 1e15))
        return containers or [container_of("main", {})], cpu, memory


def _node_setups(runs: Sequence[PodRun], history: History) -> dict[str, tuple[float, float]]:
    """Return, for each node that was created in the window, that time and when it took the first of these pods."""
    created = largest(history.of(Signal.NODE_CREATED), "node")
    first_used: dict[str, float] = {}
    for run in runs:
        if run.began is not None and (run.node,) in created and created[run.node,] >= history.start:
            first_used[run.node] = min(run.began, first_used.get(run.node, run.began))
    return {node: (created[node,], used) for node, used in first_used.items()}


def _groups_with_defaults(
    groups: Collection[Key], siblings: Sequence[tuple[Sibling, Key]], objects: Sequence[Object]
) -> set[Key]:
    """Return the groups whose deleted pods may have had a LimitRange's defaults. A remaining pod can rule it out."""
    limited = {key_of(value).namespace for value in objects if value["kind"] == "LimitRange"}
    seen = {group for sibling, group in siblings if sibling.member.pod.kind == "Pod"}
    annotated = {group for sibling, group in siblings if dig(sibling.pod, "metadata", "annotations", LIMIT_RANGER)}
    return {group for group in groups if group.namespace in limited and (group in annotated or group not in seen)}


def _usual_containers(
    runs: Sequence[tuple[PodRun, Key]], siblings: Sequence[tuple[Sibling, Key]]
) -> dict[tuple[Key, tuple[str, ...]], set[str]]:
    """Return the names of all containers, by group and kin. No series names those of a pod that never started."""
    names: dict[tuple[Key, tuple[str, ...]], set[str]] = defaultdict(set)
    for run, group in runs:
        names[group, run.kin] |= run.containers
    for (member, pod), group in siblings:
        names[group, member.kin] |= {container.get("name", "") for container in running_containers_of(pod)}
    return names


def container_of(
    name: str, amounts: Mapping[str, Mapping[str, float]], known: Mapping[str, str] | None = None
) -> Object:
    """Return a container with recorded requests and limits. `known` has the API's names of the recorded resources."""
    names = {"cpu": "cpu", "memory": "memory", **(known or {})}
    resources = {
        part: {names[resource]: quantity(amount) for resource, amount in sorted(each.items()) if resource in names}
        for part, each in amounts.items()
    }
    return {"name": name or "main", "image": "recorded", "resources": resources}
