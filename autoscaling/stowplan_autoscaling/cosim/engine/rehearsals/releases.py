"""Show a cluster after ordinary releases. docs/reference/rules/monthly-cost.md has the rules."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.cosim.engine.observers.pods import PENDING, READY, STARTING, TERMINATING, PodLife
from stowplan_autoscaling.cosim.loading.admission.applying import RESTARTED_AT
from stowplan_autoscaling.cosim.loading.pools.members import POOL_LABELS, offering_of
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.releases import NodeLoad, Reading
from stowplan_autoscaling.inputs.ecosystem.clouds import group_of
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.gpus import gpus_in
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.supply.pools import SPOT
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.resources import Resource

from .next_release import CongestedError, Holdup, ReleaseRehearsal

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_scheduler.objects import PodTemplateSpec

_MOST_WAVES: Final = 20
_MOST_STALLS: Final = 15
_MOST_WAITS: Final = 12
"""A cluster whose nodes keep changing is read after this many quiet periods."""


class StoppedError(Exception):
    """The rehearsal was asked to stop."""


class StalledError(Exception):
    """The rollout of a workload does not finish. `holdup` says what its pod waits for, if that is known."""

    def __init__(self, workload: str, holdup: str, *, is_rejected: bool = False) -> None:
        super().__init__(workload)
        self.workload, self.holdup, self.is_rejected = workload, holdup, is_rejected


class ReleasedCluster(ReleaseRehearsal):
    """A cluster without load, whose node autoscaler scales down. It releases the workloads in `simulation.released`."""

    def __init__(
        self, simulation: LoadedSimulation, replicas: Mapping[str, int], quiet: float, stop: Callable[[], bool]
    ) -> None:
        """Start the cluster. It counts as settled once no node has come or gone for `quiet` seconds."""
        # Pods without a recorded node are placed first, as in a replay. Their nodes would otherwise look unneeded.
        super().__init__(simulation, replicas, simulation.spec.settle)
        self._released, self._quiet, self._stop = simulation.released, int(quiet * SECOND), stop
        self._affinity_labels = simulation.affinity_labels
        self.stalls: list[StalledError] = []
        self._run_for(simulation.spec.settle)

    def release_all(self, number: int, progress: Callable[[float], None], pending: Collection[str] = ()) -> None:
        """Roll out each workload once, in the seed's order for round `number`. Raises StalledError, StoppedError.

        The workloads in `pending` lacked a node before any release, so their rollouts need not finish. To learn
        whether they get one, the releases then also go on past some other stalls, which are kept in `stalls`.
        """
        streams = self._assembly.world.streams
        order = sorted(self._released, key=lambda name: (streams.uniform("release", f"{number} {name}"), name))
        waves = min(_MOST_WAVES, len(order))
        for first in range(waves):
            wave = order[first::waves]
            templates = {name: self._release(name, number) for name in wave}
            for name in wave:
                try:
                    self._finish(name)
                except StalledError as stall:
                    if name not in pending:
                        self.stalls.append(stall)
                    if not pending or len(self.stalls) > _MOST_STALLS:
                        raise
                    self._undo_if_stuck(Key.parse(name), templates[name])
            progress((first + 1) / waves)

    def settled(self) -> Reading:
        """Let the node autoscaler finish, and return the cluster. Raises StoppedError."""
        for _ in range(_MOST_WAITS):
            nodes = set(self._server.all("Node"))
            self._run_for(self._quiet)
            if nodes == set(self._server.all("Node")):
                break
        return self._reading()

    def _release(self, name: str, number: int) -> PodTemplateSpec:
        """Begin a rollout, and return the former template."""
        workload = Key.parse(name)
        template: PodTemplateSpec = self._server.get(workload.kind, workload.path).spec.template
        annotations = {**template.metadata.annotations, RESTARTED_AT: f"release {number}"}
        metadata = replace(template.metadata, annotations=annotations)
        spec = replace(template.spec, scheduler_name=self._released[name])
        self._holdups.pop(name, None)
        self._set_template(workload, replace(template, metadata=metadata, spec=spec))
        return template

    def _undo_if_stuck(self, workload: Key, template: PodTemplateSpec) -> None:
        """Roll back if old pods remain, or else the surge pods would take the room that other rollouts free."""
        if self._progress(workload).old:
            self._set_template(workload, template)
            self._run_for(MINUTE)

    def _finish(self, name: str) -> None:
        try:
            is_complete = self._wait(Key.parse(name)).is_complete
        except CongestedError:
            is_complete = False
        if not is_complete:
            holdup = self._holdups.get(name, Holdup("", is_refused=False))
            raise StalledError(name, holdup.message, is_rejected=holdup.is_rejected)

    def _advance(self, time: int) -> None:
        if self._stop():
            raise StoppedError
        super()._advance(time)

    def _run_for(self, time: int) -> None:
        if not self._kernel.run(self._kernel.now + time, stop=self._stop):
            raise StoppedError

    def _has_terminating_pods(self, workload: Key) -> bool:
        return self._assembly.book.workload(str(workload)).states[TERMINATING] > 0

    def _reading(self) -> Reading:
        nodes = self._server.all("Node")
        zone_of = {name: node.metadata.labels.get(ZONE_LABEL) for name, node in nodes.items()}
        hosts: defaultdict[str, list[str]] = defaultdict(list)
        pending = Counter[str]()
        for life in self._assembly.book.lives.values():
            if life.workload is None or life.is_own:
                continue
            if life.state == PENDING:
                pending[life.workload.name] += 1
            elif life.state in {STARTING, READY} and life.workload.name in self._released:
                hosts[life.workload.name].append(life.node)
        replicated = sorted(name for name, own in hosts.items() if len(own) > 1)
        zones = {name: Counter(filter(None, map(zone_of.get, hosts[name]))) for name in replicated}
        return Reading(
            nodes=len(nodes),
            monthly_cost=rounded(self._assembly.world.recorder.hourly * HOURS_PER_MONTH),
            on_one_node=tuple(name for name in replicated if len(set(hosts[name])) == 1),
            in_one_zone=tuple(name for name in replicated if len({zone_of.get(node) for node in hosts[name]}) == 1),
            pending=dict(sorted(pending.items())),
            loads=tuple(self._loads(Counter(node for own in hosts.values() for node in own))),
            most_on_node={name: max(Counter(hosts[name]).values()) for name in replicated},
            most_in_zone={name: max(counts.values()) for name, counts in zones.items() if counts},
        )

    def _loads(self, released: Counter[str]) -> Iterator[NodeLoad]:
        pods: defaultdict[str, list[PodLife]] = defaultdict(list)
        for life in self._assembly.book.lives.values():
            if life.holds:
                pods[life.node].append(life)
        for name, node in self._server.all("Node").items():
            labels, size = node.metadata.labels, Resource.from_map(node.status.allocatable)
            yield NodeLoad(
                name=name,
                pool=group_of(labels) or next((labels[key] for key in POOL_LABELS if key in labels), ""),
                is_spot=offering_of(labels).capacity_type == SPOT,
                labels=tuple(f"{key}={labels[key]}" for key in self._affinity_labels if key in labels),
                released=released[name],
                allocatable={"cpu": size.milli_cpu / 1000, "memory": size.memory, "gpu": gpus_in(size.scalar or {})},
                requested={
                    "cpu": sum(pod.cpu for pod in pods[name]) / 1000,
                    "memory": sum(pod.memory for pod in pods[name]),
                    "gpu": sum(pod.gpus for pod in pods[name]),
                },
            )
