"""What an API server would refuse in storage objects, as far as it would lead a scheduler astray.

Follows pkg/apis/core/validation and pkg/apis/storage/validation of Kubernetes v1.37.2.
"""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.inputs.checks import check_one_of, check_quantities, check_selector
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_scheduler.objects import (
    IMMEDIATE,
    WAIT_FOR_FIRST_CONSUMER,
    CSIStorageCapacity,
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeClaimSpec,
    Pod,
    PodSpec,
    StatefulSet,
    StorageClass,
)
from stowplan_scheduler.selectors import SelectorError, checked_node_selector

_ACCESS_MODES: Final = ("ReadWriteOnce", "ReadOnlyMany", "ReadWriteMany", "ReadWriteOncePod")
_VOLUME_MODES: Final = ("Filesystem", "Block")


def check_storage(obj: object) -> None:
    """Raises FieldError for a storage object, or a claim template in a pod or a workload, that cannot be used."""
    match obj:
        case Pod():
            _check_ephemeral("spec", obj.spec)
        case PersistentVolumeClaim():
            _check_claim("spec", obj.spec)
        case PersistentVolume():
            _check_volume(obj)
        case StorageClass():
            check_one_of("volumeBindingMode", obj.volume_binding_mode, (IMMEDIATE, WAIT_FOR_FIRST_CONSUMER))
            if not obj.provisioner:
                raise FieldError("provisioner", "must be set")
        case CSIStorageCapacity():
            amounts = {"capacity": obj.capacity, "maximumVolumeSize": obj.maximum_volume_size}
            check_quantities("", {name: amount for name, amount in amounts.items() if amount is not None})
            check_selector("nodeTopology", obj.node_topology)
        case StatefulSet():
            for index, claim in enumerate(obj.spec.volume_claim_templates):
                _check_claim(f"spec.volumeClaimTemplates[{index}].spec", claim.spec)
    template = getattr(getattr(obj, "spec", None), "template", None)
    if template is not None:
        _check_ephemeral("spec.template.spec", template.spec)


def _check_ephemeral(field: str, spec: PodSpec) -> None:
    for index, volume in enumerate(spec.volumes):
        if volume.ephemeral is not None:
            path, template = (
                f"{field}.volumes[{index}].ephemeral.volumeClaimTemplate",
                volume.ephemeral.volume_claim_template,
            )
            if template is not None:
                _check_claim(f"{path}.spec", template.spec)


def _check_claim(field: str, spec: PersistentVolumeClaimSpec) -> None:
    check_quantities(f"{field}.resources.requests", spec.resources.requests)
    check_selector(f"{field}.selector", spec.selector)
    _check_modes(field, spec.access_modes, spec.volume_mode)


def _check_volume(volume: PersistentVolume) -> None:
    spec = volume.spec
    check_quantities("spec.capacity", spec.capacity)
    _check_modes("spec", spec.access_modes, spec.volume_mode)
    if spec.node_affinity is not None and spec.node_affinity.required is not None:
        try:
            checked_node_selector(spec.node_affinity.required)
        except SelectorError as error:
            raise FieldError("spec.nodeAffinity.required", error.errors[0]) from None


def _check_modes(field: str, access_modes: tuple[str, ...], volume_mode: str) -> None:
    for index, mode in enumerate(access_modes):
        check_one_of(f"{field}.accessModes[{index}]", mode, _ACCESS_MODES)
    check_one_of(f"{field}.volumeMode", volume_mode, _VOLUME_MODES)
