"""Find the ServiceAccounts, RuntimeClasses and StorageClasses that a workload names and the cluster lacks."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries


class Dependency(NamedTuple):
    """An object that pods need, the field that names it, and the check that fails without it."""

    kind: str
    key: str
    field: str
    check: Literal["fit", "admission"] = "admission"


class Dependencies:
    """The objects of a cluster. A kind of which the snapshot has none may have been left out, and is not checked."""

    def __init__(self, objects: Sequence[Manifest]) -> None:
        self._objects = {manifest.described: manifest for manifest in objects}
        self._listed = {manifest.kind for manifest in objects if at(manifest.value, "metadata").get("uid")}
        volumes = (manifest for manifest in objects if manifest.kind == "PersistentVolume")
        self._static_classes = {at(volume.value, "spec").get("storageClassName") for volume in volumes}

    def absent(self, workload: Manifest) -> Iterator[Dependency]:
        """Yield what the workload's new pods would not find."""
        for dependency in self._named_by(workload):
            if dependency.kind in self._listed and f"{dependency.kind} {dependency.key}" not in self._objects:
                yield dependency

    def _named_by(self, workload: Manifest) -> Iterator[Dependency]:
        pod = workload.pod_spec
        account = pod.get("serviceAccountName") or pod.get("serviceAccount") or "default"
        if account != "default":
            yield Dependency("ServiceAccount", f"{workload.namespace}/{account}", "serviceAccountName")
        if runtime := pod.get("runtimeClassName"):
            yield Dependency("RuntimeClass", runtime, "runtimeClassName")

        claims = entries(at(workload.value, "spec"), "volumeClaimTemplates")
        for volume in entries(pod, "volumes"):
            name = at(volume, "persistentVolumeClaim").get("claimName")
            claim = self._objects.get(f"PersistentVolumeClaim {workload.namespace}/{name}")
            claims.append(claim.value if claim else at(volume, "ephemeral", "volumeClaimTemplate"))
        for spec in (at(claim, "spec") for claim in claims):
            storage = spec.get("storageClassName")
            # Volumes that were made by hand can have a class that is only a name.
            if storage and not spec.get("volumeName") and storage not in self._static_classes:
                yield Dependency("StorageClass", storage, "storageClassName", "fit")
