"""The attach/detach controller: a pod starts only when its volumes are attached to its node.

    pod bound -> waiting -(no other node holds it, or it can be shared)-> attaching -> attached
    last pod on the node ended -> detaching -> gone; six minutes later if the node's kubelet cannot unmount it

A VolumeAttachment exists from `attaching` until it is gone. Follows pkg/controller/volume/attachdetach/reconciler of
Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.inputs.storage.drivers import driver_of, is_attached, is_exclusive
from stowplan_scheduler.objects import (
    ObjectMeta,
    VolumeAttachment,
    VolumeAttachmentSource,
    VolumeAttachmentSpec,
    claim_keys,
)

from .kinds import ATTACHMENT, CLAIM, CSI_DRIVER, VOLUME

if TYPE_CHECKING:
    from stowplan_autoscaling.base.kernel import Kernel
    from stowplan_autoscaling.base.streams import Streams
    from stowplan_autoscaling.cluster.api_server import ApiServer
    from stowplan_autoscaling.cluster.client import Recorder
    from stowplan_autoscaling.cluster.kubelet.delays import Delay
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_scheduler.objects import PersistentVolume

MAX_WAIT_FOR_UNMOUNT: Final = 6 * MINUTE
"""Until a volume is detached by force from a node that is not healthy (ReconcilerMaxWaitForUnmountDuration)."""


class _State(Enum):
    WAITING = auto()
    ATTACHING = auto()
    ATTACHED = auto()
    DETACHING = auto()


@dataclass(slots=True, eq=False)
class _Attachment:
    """A volume on a node. `pods`: the uids of those that need it. `draw`: names its random delays."""

    volume: PersistentVolume
    node: str
    draw: str
    state: _State = _State.WAITING
    pods: dict[str, None] = field(default_factory=dict)

    @property
    def name(self) -> str:
        return f"{self.volume.metadata.name}.{self.node}"


class AttachDetachController:
    """The one of a cluster. The volumes of the pods that are running already are attached.

    `is_up(node)`: whether the node's kubelet works.
    """

    def __init__(
        self,
        kernel: Kernel,
        server: ApiServer,
        streams: Streams,
        *,
        attach: Delay,
        detach: Delay,
        is_up: Callable[[str], bool],
        record: Recorder,
    ) -> None:
        self._kernel = kernel
        self._server = server
        self._streams = streams
        self._attach = attach
        self._detach = detach
        self._is_up = is_up
        self._record = record
        self._of_volume: dict[str, dict[str, _Attachment]] = {}
        """By the name of the volume, then by node, in order of their arrival."""
        self._of_pod: dict[str, list[_Attachment]] = {}
        self._waiting: dict[str, Callable[[], None]] = {}
        """What starts a pod once its volumes are attached, by its uid."""
        pods = [pod for pod in server.all("Pod").values() if _holds_volumes(pod)]
        for pod in sorted(pods, key=lambda each: each.status.phase != "Running"):
            self._need(pod)
        server.observe(self._pod_changed, "Pod")

    def waits(self, pod: ClusterPod, start: Callable[[], None]) -> bool:
        """Whether the pod has to wait for a volume; if so, `start` is called when all are attached."""
        if self._are_attached(pod.metadata.uid):
            return False
        self._waiting[pod.metadata.uid] = start
        return True

    def _are_attached(self, uid: str) -> bool:
        return all(each.state is _State.ATTACHED for each in self._of_pod.get(uid, ()))

    # ---- pods --------------------------------------------------------------------------------

    def _pod_changed(self, _: str, old: ClusterPod | None, new: ClusterPod | None) -> None:
        held, holds = _holds_volumes(old), _holds_volumes(new)
        if holds and not held and new is not None:
            self._need(new)
        elif held and not holds and old is not None:
            self._release(old.metadata.uid)

    def _need(self, pod: ClusterPod) -> None:
        node, uid = pod.spec.node_name, pod.metadata.uid
        for number, key in enumerate(dict.fromkeys(claim_keys(pod))):
            volume = self._attachable(key)
            if volume is None:
                continue
            nodes = self._of_volume.setdefault(volume.metadata.name, {})
            attachment = nodes.setdefault(node, _Attachment(volume, node, f"{pod.luck}/{number}"))
            attachment.pods[uid] = None
            self._of_pod.setdefault(uid, []).append(attachment)
            if attachment.state is not _State.WAITING:
                continue
            if pod.status.phase == "Running":
                self._create(attachment, _State.ATTACHED)
            elif not self._try_to_attach(attachment):
                message = (
                    f'Multi-Attach error for volume "{volume.metadata.name}" Volume is already exclusively attached '
                    "to one node and can't be attached to another"
                )
                self._record("Pod", pod.key, "Warning", "FailedAttachVolume", message)

    def _attachable(self, key: str) -> PersistentVolume | None:
        """The volume of a claim, if it is of a kind that gets attached."""
        claim = self._server.find(CLAIM, key)
        volume: PersistentVolume | None = None if claim is None else self._server.find(VOLUME, claim.spec.volume_name)
        driver = "" if volume is None else driver_of(volume)
        declared = self._server.find(CSI_DRIVER, driver)
        return volume if (is_attached(driver) if declared is None else declared.spec.attach_required) else None

    def _release(self, uid: str) -> None:
        self._waiting.pop(uid, None)
        for attachment in self._of_pod.pop(uid, ()):
            del attachment.pods[uid]
            if attachment.pods:
                continue
            if attachment.state is _State.WAITING:
                self._forget(attachment)
            elif attachment.state is _State.ATTACHED:
                self._begin_detach(attachment, 0 if self._is_up(attachment.node) else MAX_WAIT_FOR_UNMOUNT)

    # ---- attachments -------------------------------------------------------------------------

    def _try_to_attach(self, attachment: _Attachment) -> bool:
        others = self._of_volume[attachment.volume.metadata.name].values()
        if is_exclusive(attachment.volume) and any(each.state is not _State.WAITING for each in others):
            return False
        self._create(attachment, _State.ATTACHING)
        delay = self._attach.of(self._streams.uniform("volumes/attach", attachment.draw))
        self._kernel.later(self._kernel.now + delay, lambda: self._attached(attachment))
        return True

    def _create(self, attachment: _Attachment, state: _State) -> None:
        attachment.state = state
        source = VolumeAttachmentSource(persistent_volume_name=attachment.volume.metadata.name)
        spec = VolumeAttachmentSpec(attacher=driver_of(attachment.volume), source=source, node_name=attachment.node)
        self._server.create(ATTACHMENT, VolumeAttachment(metadata=ObjectMeta(name=attachment.name), spec=spec))

    def _attached(self, attachment: _Attachment) -> None:
        attachment.state = _State.ATTACHED
        if not attachment.pods:
            self._begin_detach(attachment, 0)
        for uid in list(attachment.pods):
            if uid in self._waiting and self._are_attached(uid):
                self._waiting.pop(uid)()

    def _begin_detach(self, attachment: _Attachment, wait: int) -> None:
        attachment.state = _State.DETACHING
        delay = self._detach.of(self._streams.uniform("volumes/detach", attachment.draw))
        self._kernel.later(self._kernel.now + wait + delay, lambda: self._detached(attachment))

    def _detached(self, attachment: _Attachment) -> None:
        """A pod that came back to the node meanwhile waits for a new attachment, like those on other nodes."""
        self._server.remove(ATTACHMENT, attachment.name)
        attachment.state = _State.WAITING
        if not attachment.pods:
            self._forget(attachment)
        for each in self._of_volume.get(attachment.volume.metadata.name, {}).values():
            if each.state is _State.WAITING:
                self._try_to_attach(each)

    def _forget(self, attachment: _Attachment) -> None:
        name = attachment.volume.metadata.name
        del self._of_volume[name][attachment.node]
        if not self._of_volume[name]:
            del self._of_volume[name]


def _holds_volumes(pod: ClusterPod | None) -> bool:
    """Whether it has volumes, is on a node, and has not ended."""
    return pod is not None and bool(pod.spec.volumes and pod.spec.node_name) and not pod.is_terminal
