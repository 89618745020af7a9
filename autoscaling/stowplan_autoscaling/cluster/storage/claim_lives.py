"""Claims that controllers create and delete: those of ephemeral volumes, and those that a StatefulSet does not retain.

All other claims outlive their pods. A claim that is to go stays for as long as a pod uses it. Follows
pkg/controller/volume/{ephemeral,pvcprotection} and pkg/controller/statefulset of Kubernetes v1.37.2; where upstream
sets owner references for the garbage collector, the claim is removed here when its owner is.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cluster.controllers.stateful_set.identity import ordinal_of
from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.inputs.storage.claims import claims_of_set, ephemeral_claims
from stowplan_scheduler.objects import claim_keys, controller_of

from .kinds import CLAIM

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.api_server import ApiServer
    from stowplan_autoscaling.cluster.client import Recorder
    from stowplan_autoscaling.cluster.objects.stateful_set import StatefulSet
    from stowplan_autoscaling.cluster.pods import ClusterPod

_DELETE: Final = "Delete"


class ClaimLives:
    """The one of a cluster. It takes in the pods that are there."""

    def __init__(self, server: ApiServer, record: Recorder) -> None:
        self._server = server
        self._record = record
        self._users: Counter[str] = Counter()
        """How many pods name a claim, by its key."""
        self._going: set[str] = set()
        for pod in server.all("Pod").values():
            self._pod_changed("Pod", None, pod)
        for key in [key for key, claim in server.all(CLAIM).items() if claim.metadata.deletion_timestamp]:
            self._going.add(key)
            self._remove_if_unused(key)
        server.observe(self._pod_changed, "Pod")
        server.observe(self._set_changed, "StatefulSet")

    def _pod_changed(self, _: str, old: ClusterPod | None, new: ClusterPod | None) -> None:
        if old is None and new is not None and new.spec.volumes:
            self._users.update(claim_keys(new))
            self._make_ephemeral_claims(new)
        elif new is None and old is not None and old.spec.volumes:
            self._going.update(claim.key for claim in ephemeral_claims(old) if self._is_owned(claim.key, old))
            self._going.update(self._scaled_away(old))
            for key in claim_keys(old):
                self._users[key] -= 1
                self._remove_if_unused(key)

    def _make_ephemeral_claims(self, pod: ClusterPod) -> None:
        for claim in ephemeral_claims(pod):
            held = self._server.find(CLAIM, claim.key)
            owner = None if held is None else controller_of(held.metadata)
            try:
                if held is None:
                    self._server.create(CLAIM, claim)
                elif owner is not None and not owner.uid:
                    # It was made for a pod of a manifest, which had no uid yet.
                    meta = replace(held.metadata, owner_references=claim.metadata.owner_references)
                    self._server.put(CLAIM, held, metadata=meta)
            except ApiError as failure:
                self._record("Pod", pod.key, "Warning", "FailedBinding", f"ephemeral volume: {failure}")

    def _is_owned(self, key: str, pod: ClusterPod) -> bool:
        claim = self._server.find(CLAIM, key)
        return claim is not None and bool(claim.is_owned_by(pod))

    def _scaled_away(self, pod: ClusterPod) -> list[str]:
        """The claims of a pod that its StatefulSet has no more use for, if whenScaled is Delete."""
        owner = controller_of(pod.metadata)
        if owner is None or owner.kind != "StatefulSet":
            return []
        found: StatefulSet | None = self._server.find("StatefulSet", f"{pod.metadata.namespace}/{owner.name}")
        if found is None or found.spec.persistent_volume_claim_retention_policy.when_scaled != _DELETE:
            return []
        if 0 <= ordinal_of(pod) - found.spec.first_ordinal < found.spec.replicas:
            return []
        return [claim.key for claim in claims_of_set(found, pod.metadata.name)]

    def _set_changed(self, _: str, old: StatefulSet | None, new: StatefulSet | None) -> None:
        if new is not None or old is None or old.spec.persistent_volume_claim_retention_policy.when_deleted != _DELETE:
            return
        stems = {claim.key for claim in claims_of_set(old, old.metadata.name)}
        for key in list(self._server.all(CLAIM)):
            stem, _, ordinal = key.rpartition("-")
            if stem in stems and ordinal.isdigit():
                self._going.add(key)
                self._remove_if_unused(key)

    def _remove_if_unused(self, key: str) -> None:
        if self._users[key] > 0:
            return
        del self._users[key]
        if key in self._going:
            self._going.remove(key)
            self._server.remove(CLAIM, key)
