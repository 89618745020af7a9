"""This module starts the controllers of claims, volumes and attachments, and connects them to the rest of a run."""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.kubelet.delays import Delay, log_normal
from stowplan_autoscaling.cluster.storage import AttachDetachController, AttachLimits, ClaimLives, VolumeController
from stowplan_autoscaling.cosim.loading.preparing.storage import zones_of
from stowplan_autoscaling.supply.pools import POOL_LABEL

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.kubelet.kubelets import Kubelets
    from stowplan_scheduler.framework.cluster import Stores

    from .world import World


class StorageSystem:
    """This class runs the storage of a run that has any. The scheduler and the Cluster Autoscaler share `stores`."""

    def __init__(self, world: World, kubelets: Kubelets, stores: Stores) -> None:
        self._world = world
        self._kubelets = kubelets
        self._stores = stores
        self._limits: AttachLimits | None = None

    def create_objects(self) -> None:
        """Create the storage objects before all others: they already existed, so no quota may reject them."""
        for each in self._world.simulation.storage:
            self._world.server.create(type(each).__name__, each)

    def start(self) -> None:
        """Start the controllers. Call this after nodes and pods are created and before any component reads them."""
        world = self._world
        kernel, server, streams, spec = world.kernel, world.server, world.streams, world.spec.volumes

        def delay(median: int) -> Delay:
            return log_normal(median / SECOND, spec.sigma)

        real = {node.name for node in world.simulation.of("Node")}
        self._limits = AttachLimits(
            server, lambda node: node.metadata.labels.get(POOL_LABEL, ""), spec.attach_limit, real
        )
        self._stores.storage.template_csi_node = self._limits.csi_node
        VolumeController(kernel, server, streams, delay(spec.provision), zones_of(world.simulation.pools))
        ClaimLives(server, world.events_of("ephemeral-volume-controller"))
        self._kubelets.waits_for_volumes = AttachDetachController(
            kernel,
            server,
            streams,
            attach=delay(spec.attach),
            detach=delay(spec.detach),
            is_up=self._kubelets.is_up,
            record=world.events_of("attachdetach-controller"),
        ).waits

    def limits(self, pool: str, instance_type: str) -> dict[str, int]:
        """Return the attach limits of a new node, by driver."""
        return {} if self._limits is None else self._limits.of(pool, instance_type)
