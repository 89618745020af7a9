"""What the volume plugins have in common: a pod's claims, upstream's texts about them, and the hints that use them."""

from __future__ import annotations

from typing import ClassVar, cast

from stowplan_scheduler.framework.cluster_event import Action, ClusterEvent, EventRegistration, Hint, HintFn, Resource
from stowplan_scheduler.framework.interface import FilterPlugin, Inputs
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.objects import PersistentVolumeClaim, Pod, Quantity, ResourceMap, Volume, claim_keys
from stowplan_scheduler.plugins.changes import queue_if
from stowplan_scheduler.quantity import parse_quantity, value


class VolumeRule(FilterPlugin):
    """A rule that skips most pods once per template, and is asked in every cycle about the others."""

    filter_inputs: ClassVar[Inputs] = Inputs.NODE
    filter_reads_requests = False

    @staticmethod
    def concerns(volume: Volume) -> bool:
        """Whether the plugin looks at such a volume."""
        return has_claim(volume)

    def reads_cluster(self, pod: PodInfo) -> bool:
        return any(map(self.concerns, pod.pod.spec.volumes))

    def filter_key(self, pod: PodInfo) -> bool:
        return self.reads_cluster(pod)


def has_claim(volume: Volume) -> bool:
    """Whether the volume names a claim, or is a generic ephemeral volume."""
    return volume.persistent_volume_claim is not None or volume.ephemeral is not None


def named_claims(pod: Pod) -> list[str]:
    """The names of the pod's claims, without those of generic ephemeral volumes."""
    return [v.persistent_volume_claim.claim_name for v in pod.spec.volumes if v.persistent_volume_claim is not None]


def not_found(resource: str, name: str) -> str:
    """What upstream's listers say."""
    return f'{resource} "{name}" not found'


def not_owner(claim: PersistentVolumeClaim, pod: Pod) -> str:
    """Why the claim does not serve the pod's ephemeral volume."""
    return f"PVC {claim.key} was not created for pod {pod.key} (pod is not owner)"


def size(amount: Quantity | None) -> int:
    """Bytes, rounded up; 0 if absent."""
    return 0 if amount is None else value(parse_quantity(amount))


def storage(amounts: ResourceMap | None) -> Quantity | None:
    """The entry `storage` of requests or of a capacity."""
    return amounts.get("storage") if amounts else None


def on(resource: Resource, action: Action, hint: HintFn | None = None) -> EventRegistration:
    """A plugin's interest in an event."""
    return EventRegistration(ClusterEvent(resource, action), hint)


def is_its_claim(pod: PodInfo, old: object, new: object) -> Hint:
    """The claim that changed is one of the pod's."""
    return queue_if(cast("PersistentVolumeClaim", new).key in claim_keys(pod.pod))


def is_its_named_claim(pod: PodInfo, old: object, new: object) -> Hint:
    """As `is_its_claim`, for the plugins that ignore generic ephemeral volumes."""
    meta = cast("PersistentVolumeClaim", new).metadata
    return queue_if(meta.namespace == pod.shape.namespace and meta.name in named_claims(pod.pod))
