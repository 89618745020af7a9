"""This module plays spec.timeline: manual scaling, deploys, edits and lost nodes. `one_off_pods` plays its pods."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from stowplan_autoscaling.cosim.loading.admission.applying import RESTARTED_AT
from stowplan_autoscaling.cosim.loading.demand.timeline import HPA
from stowplan_autoscaling.cosim.loading.owners import target_of
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.timeline import LoseNode, Rollout, RunPod, Scale
from stowplan_autoscaling.supply.pools import SPOT
from stowplan_scheduler.timestamps import format_time

from .autoscalers.pod_autoscalers import stored_hpa
from .initial import scaled_objects
from .one_off_pods import OneOffPods

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.demand.keda.objects import ScaledObject
    from stowplan_autoscaling.inputs.spec.timeline import Change

    from .assembly import Assembly


class TimelinePlayer:
    """This class applies the recorded changes at their times, through the API server as their authors did."""

    def __init__(self, assembly: Assembly) -> None:
        self._assembly = assembly
        self._world = world = assembly.world
        self.pods = OneOffPods(world, assembly.book, assembly.applications)
        self._changes = iter(world.simulation.timeline.changes)
        self._autoscaled = {target_of(each) for each in world.simulation.of(HPA, "ScaledObject")}
        self._asleep: set[str] = set()
        """The timeline holds these workloads at zero replicas."""
        self._deferred: dict[str, ScaledObject] = {}
        self._cron_jobs: dict[str, Any] = {}

    def start(self) -> None:
        """Set the initial replicas before any controller sees them, and schedule the other changes."""
        self._advance(next(self._changes, None))
        timeline = self._world.simulation.timeline
        for seconds, manifest in timeline.edits if timeline.plays_edits else ():
            self._world.kernel.later(self._world.time_of(seconds), partial(self._edit, manifest))

    def add_scaled_objects(self) -> None:
        """Pass the ScaledObjects to KEDA. One whose target is held at zero replicas is added when that scales up."""
        for each in scaled_objects(self._world):
            reference = each.spec.scale_target_ref
            target = f"{reference.kind} {each.metadata.namespace}/{reference.name}"
            if target in self._asleep:
                self._deferred[target] = each
            else:
                self._assembly.autoscalers.add_scaled_object(each)

    def _advance(self, change: Change | None) -> None:
        """Play the changes that are due. Only the next one has a timer."""
        world = self._world
        while change is not None and world.time_of(change.at) <= world.kernel.now:
            match change:
                case RunPod():
                    self.pods.run(change)
                case Scale() if Key.parse(change.workload).kind == "CronJob":
                    self._switch_cron_job(change)
                case Scale():
                    self._scale(change)
                case Rollout():
                    self._roll_out(change)
                case LoseNode():
                    self._lose(change)
            change = next(self._changes, None)
        if change is not None:
            world.kernel.later(world.time_of(change.at), partial(self._advance, change))

    def _scale(self, change: Scale) -> None:
        """Scale a workload. An autoscaled one is only scaled to and from zero; its autoscaler decides the rest."""
        name, server = change.workload, self._world.server
        key = Key.parse(name)
        found = server.find(key.kind, key.path)
        if found is None:
            return
        if name not in self._autoscaled or not change.replicas or found.spec.replicas == 0:
            server.scale(key.kind, key.path, change.replicas)
        if not change.replicas:
            self._asleep.add(name)
        else:
            self._asleep.discard(name)
            if name in self._deferred:
                self._assembly.autoscalers.add_scaled_object(self._deferred.pop(name))
                self._assembly.autoscalers.plan_polls()

    def _switch_cron_job(self, change: Scale) -> None:
        """Remove or recreate a CronJob. Suspending it would make it catch up on its last missed schedule."""
        server, key = self._world.server, Key.parse(change.workload).path
        if not change.replicas and (found := server.find("CronJob", key)) is not None:
            self._cron_jobs[key] = replace(found, created=0, metadata=replace(found.metadata, uid=""))
            server.remove("CronJob", key)
        elif change.replicas and key in self._cron_jobs:
            server.create("CronJob", self._cron_jobs.pop(key))

    def _roll_out(self, change: Rollout) -> None:
        key = Key.parse(change.workload)
        if (found := self._world.server.find(key.kind, key.path)) is not None:
            meta = found.spec.template.metadata
            annotations = {**meta.annotations, RESTARTED_AT: format_time(self._world.kernel.now)}
            self._set_template(key.kind, found, metadata=replace(meta, annotations=annotations))

    def _edit(self, manifest: Manifest) -> None:
        server = self._world.server
        found = server.find(manifest.kind, manifest.key)
        if found is not None and manifest.kind == HPA:
            server.update(HPA, replace(found, spec=stored_hpa(autoscaler_of(manifest)).spec))
        elif found is not None:
            edited = self._assembly.admission.complete(manifest.kind, typed_object(manifest))
            self._set_template(manifest.kind, found, spec=edited.spec.template.spec)

    def _set_template(self, kind: str, workload: Any, **parts: Any) -> None:
        template = replace(workload.spec.template, **parts)
        self._world.server.update(kind, replace(workload, spec=replace(workload.spec, template=template)))

    def _lose(self, change: LoseNode) -> None:
        world, provider, faults = self._world, self._assembly.provider, self._assembly.player
        machines = [
            each
            for each in (provider.machines.values() if provider else ())
            if each.pool.name == change.pool and each.ready is not None and not (each.is_leaving or each.end)
            if not change.spot or each.offer.capacity_type == SPOT
        ]
        machine = min(machines, key=lambda each: each.node != change.node, default=None)
        if provider is not None and machine is not None and change.seconds is None:
            if change.spot:
                provider.reclaim(machine, with_notice=not change.sudden)
            else:
                provider.lose(machine)
                world.recorder.count("nodes_lost")
        elif (name := machine.node if machine else "" if change.pool else change.node) in world.server.all("Node"):
            faults.silence(name)
            if change.seconds is not None:
                world.kernel.later(world.time_of(change.at + change.seconds), partial(self._recover, name))

    def _recover(self, name: str) -> None:
        if name in self._world.server.all("Node"):
            self._assembly.player.recover(name)
