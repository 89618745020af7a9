"""Find the user's object behind a name of a run, in which a converted workload is a Deployment."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cached_property
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.loading.dumps.converting import referenced
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import target_of
from stowplan_autoscaling.cosim.loading.pools.group_objects import editable_groups, edited_group_objects
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import scaled_object_of
from stowplan_autoscaling.cosim.loading.workloads.managers import place_to_edit, service_among
from stowplan_autoscaling.inputs.converters.converter import TWIN_SUFFIX
from stowplan_autoscaling.inputs.ecosystem.real_names import converted_among
from stowplan_autoscaling.inputs.keys import CONVERTED, Key
from stowplan_autoscaling.inputs.needs import ONE_POD

from .edit import Object, written_key

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.admission.pod_rules import Rules
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.inputs.ecosystem.clouds.records import Service


def rollouts_of(simulations: Iterable[LoadedSimulation]) -> tuple[str, ...]:
    """Return the field `rollouts` of a result."""
    return converted_among((manifest.kind, manifest.key) for loaded in simulations for manifest in loaded.written)


class Origins:
    """The objects of a simulation as they were written. `objects` has them by their real kind and name."""

    def __init__(self, loaded: LoadedSimulation) -> None:
        self.loaded = loaded
        self.objects = {manifest.described: manifest for manifest in (*loaded.written, *loaded.pool_objects)}
        self._renamed: dict[str, Manifest] = {}
        for manifest in loaded.written:
            if manifest.kind in CONVERTED:
                name = str(manifest.ref.simulated)
                self._renamed[name] = manifest
                if name in self.objects:
                    self._renamed[name + TWIN_SUFFIX] = self.objects[name]
        for scaler in loaded.of("ScaledObject"):
            if scaler.described in self.objects:
                hpa = Key("HorizontalPodAutoscaler", scaler.namespace, scaled_object_of(scaler).hpa_name)
                self._renamed[str(hpa)] = self.objects[scaler.described]

    def written(self, name: str) -> Manifest | None:
        """Return the object behind a name in the results. For an HPA that KEDA makes, that is the ScaledObject."""
        return self._renamed.get(name) or self.objects.get(name)

    def template_holder(self, workload: Manifest) -> Manifest:
        """Return the object with a workload's pod template: itself, or the one that it refers to."""
        return referenced(workload, self.objects) or workload

    def added_rules(self, name: str) -> Rules:
        """Return the rules that admission gives the pods of a written workload, or of the holder of its template."""
        return self._added_rules.get(name, {})

    def scaler_of(self, workload: Manifest) -> Manifest | None:
        """Return the HPA or ScaledObject of a written workload."""
        return self._scalers.get(workload.described)

    def place_to_edit(self, name: str) -> str:
        """Return where users change what a result names, or "" if nothing would undo an edit of it."""
        if manifest := self.written(name):
            return place_to_edit(manifest.value, self.service)
        # A workload may be an operator's resource, which owns its pods directly.
        return self.loaded.needs.get(name, ONE_POD).manager

    @cached_property
    def service(self) -> Service:
        """The managed service of the cluster."""
        return service_among(manifest.value for manifest in self.loaded.written)

    @cached_property
    def node_groups(self) -> dict[str, str]:
        """Map each node group of the Cluster Autoscaler to the name under which --set edits it."""
        return editable_groups(self.loaded.written)

    @cached_property
    def group_objects(self) -> dict[str, Object]:
        """Map the name of each node group, and of the autoscaler, to the object that --set edits."""
        return {str(written_key(value)): value for value in edited_group_objects(self.loaded)}

    @cached_property
    def _added_rules(self) -> dict[str, Rules]:
        return {
            manifest.described: rules
            for name, rules in self.loaded.added_rules.items()
            if (workload := self.written(name))
            for manifest in (workload, self.template_holder(workload))
        }

    @cached_property
    def _scalers(self) -> dict[str, Manifest]:
        kinds = "HorizontalPodAutoscaler", "ScaledObject"
        if self.loaded.spec.has_manifests_alone:
            # One that the run leaves out for lack of its metric would still undo an edit of spec.replicas.
            return {target_of(scaler): scaler for scaler in self.loaded.written if scaler.kind in kinds}
        running = self.loaded.of(*kinds)
        return {target_of(written): written for scaler in running if (written := self.written(scaler.described))}
