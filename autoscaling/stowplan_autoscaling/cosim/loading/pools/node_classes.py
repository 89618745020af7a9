"""What a node class makes of an instance type: kubelet settings, the disk, the image family, and the zones."""

from __future__ import annotations

import re
from collections.abc import Mapping
from difflib import get_close_matches
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.changed_fields import changed_checksums, changed_fields
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.pool_objects import PoolObjects, group_of
from stowplan_autoscaling.cosim.loading.schema.fields import RULES, use_of
from stowplan_autoscaling.inputs.decode import field_path, without_nulls
from stowplan_autoscaling.inputs.ecosystem.clouds import node_classes
from stowplan_autoscaling.inputs.ecosystem.clouds.aws import AUTO_MODE_CLASS
from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown
from stowplan_autoscaling.inputs.prices.reservations import BOTTLEROCKET, GIB, WINDOWS, NodeSettings
from stowplan_autoscaling.inputs.spec.errors import fields_of
from stowplan_autoscaling.inputs.spec.karpenter import ClaimSpec, ClassSpec, Kubelet
from stowplan_scheduler.quantity import QuantityError, parse_quantity

from .instance_types import NodeClass

_PROVIDERS: Final = {kind.name: (kind.group, cloud.name, kind.type_prefix) for kind, cloud in node_classes()}
"""By kind: API group, cloud, and the prefix of the labels of instance types."""
_DATA_DEVICES: Final = {BOTTLEROCKET: "/dev/xvdb", WINDOWS: "/dev/sda1"}
_WINDOWS_BUILDS: Final = {"2019": "10.0.17763", "2022": "10.0.20348", "2025": "10.0.26100"}
_PERCENT: Final = re.compile(r"(100|[0-9]{1,2})(\.[0-9]+)?%")


class ResolvedClass(NamedTuple):
    """`zones`: those of its subnets, each with its zone ID. `labels`: what it adds to every node. `has_changed`: nodes
    that were made from it earlier have drifted. `reservations`: the instance type and zone of each active one.
    """

    node_class: NodeClass
    zones: Mapping[str, str]
    labels: Mapping[str, str]
    has_changed: bool
    reservations: tuple[tuple[str, str], ...] = ()
    is_absent: bool = False


def class_of(claim: ClaimSpec, before: ClaimSpec, objects: PoolObjects, warnings: list[str]) -> ResolvedClass:
    """The node class that a template refers to. `before`: the template of the pool's dumped nodes.

    Raises InputError for a class that a user wrote, FieldError for a dumped one.
    """
    ref = claim.node_class_ref
    manifest, old = _find(claim, objects), _find(before, objects)
    kind = ref.kind or (manifest.kind if manifest else "")
    group, cloud, prefix = _PROVIDERS.get(kind, ("", "", ""))
    if manifest is None and group:
        warnings.append(
            f"{kind} {ref.name} is not among the objects: its nodes get the default kubelet settings and disk"
        )
    settings = _settings(manifest, claim, objects, warnings)
    earlier = _settings(old and objects.before(old), before, objects, [])
    status = at(objects.before(manifest).value, "status") if manifest else {}
    zones = {str(each["zone"]): str(each.get("zoneID", "")) for each in entries(status, "subnets") if each.get("zone")}
    reservations = tuple(
        (str(each.get("instanceType")), str(each.get("availabilityZone")))
        for each in entries(status, "capacityReservations")
        if each.get("state") != "expiring"
    )
    labels = {f"{group}/{kind.lower()}": ref.name} if group and ref.name else {}
    if kind == AUTO_MODE_CLASS.name:
        labels[f"{group}/compute-type"] = "auto"
    if build := _WINDOWS_BUILDS.get(settings.family.removeprefix(WINDOWS)):
        labels["node.kubernetes.io/windows-build"] = build
    node_class = NodeClass(
        settings=settings, before=None if earlier == settings else earlier, cloud=cloud, prefix=prefix
    )
    has_changed = claim.kubelet != before.kubelet or settings.family != earlier.family
    if manifest is not None:
        has_changed = has_changed or _replaces_nodes(objects.before(manifest), manifest)
    return ResolvedClass(node_class, zones, labels, has_changed, reservations, is_absent=manifest is None)


def _replaces_nodes(old: Manifest, new: Manifest) -> bool:
    """Return whether a simulated field of a class changes, even one of which only a checksum is known."""
    rules = RULES.get((group_of(new), new.kind), {})
    leaves = [*changed_fields(old.value, new.value), *changed_checksums(old.value, new.value)]
    # The provider hashes the family that it resolves, which an alias may name as well as amiFamily.
    paths = [leaf.path for leaf in leaves if leaf.keys[0] == "spec" and leaf.path != "spec.amiFamily"]
    return any(use_of(rules, path).is_simulated for path in paths)


def _find(claim: ClaimSpec, objects: PoolObjects) -> Manifest | None:
    ref = claim.node_class_ref
    classes = (each for each in objects.all if each.kind.endswith("NodeClass") and each.name == ref.name)
    return next((each for each in classes if ref.kind in {"", each.kind}), None)


def _settings(manifest: Manifest | None, claim: ClaimSpec, objects: PoolObjects, warnings: list[str]) -> NodeSettings:
    is_known = manifest is not None and group_of(manifest) == _PROVIDERS.get(manifest.kind, ("",))[0]
    if manifest is None or not is_known:
        return _of_spec(ClassSpec(), Kubelet.model_validate(claim.kubelet or {}), "the NodePool", warnings)
    is_old = manifest not in objects.all
    try:
        value = without_nulls(manifest.value).get("spec", {})
        if isinstance(value, dict) and claim.kubelet is not None:
            value = {**value, "kubelet": claim.kubelet}
        spec = objects.spec_of(manifest, ClassSpec, warnings, value)
        if not (objects.is_from_cluster(manifest) or is_old) and manifest.kind == "EC2NodeClass":
            _check_spelling(value, fields_of(ClassSpec), "spec")
            _check_spelling(value.get("kubelet", {}), fields_of(Kubelet), "spec.kubelet")
        settings = _of_spec(spec, spec.kubelet_configuration or spec.kubelet, manifest.described, warnings)
    except FieldError as error:
        if objects.is_from_cluster(manifest):
            raise FieldError("", f"{manifest.described}: {error}") from None
        raise InputError.of(manifest.place, manifest.described, error) from None
    if re.search(r"max-?pods", str(value.get("userData", "")), re.IGNORECASE) and settings.max_pods is None:
        warnings.append(f"{manifest.described}: maxPods in userData is not read: set spec.kubelet.maxPods too")
    return settings


def _check_spelling(value: Mapping[str, Any], known: list[str], field: str) -> None:
    """Fields that are not read are ignored, but not one that is nearly the name of a field that is read."""
    for name in value:
        if name not in known and (close := get_close_matches(str(name), known, n=1, cutoff=0.85)):
            raise FieldError(field_path(field, str(name)), f"unknown field; did you mean {close[0]}?")


def _of_spec(spec: ClassSpec, kubelet: Kubelet, about: str, warnings: list[str]) -> NodeSettings:
    def amounts(given: Mapping[str, Any], field: str) -> dict[str, str]:
        """Those that are quantities."""
        found = {name: str(amount) for name, amount in given.items() if _is_quantity(str(amount))}
        others = (name for name in given if name not in found)
        warnings.extend(
            f"{about}: spec.kubelet.{field}.{name} is not a quantity: the default is used" for name in others
        )
        return found

    max_pods = spec.max_pods if kubelet.max_pods is None else kubelet.max_pods
    if isinstance(max_pods, str):
        warnings.append(f"{about}: spec.kubelet.maxPods is an expression and is not evaluated: the default is used")
        max_pods = None
    if max_pods is not None and (type(max_pods) is not int or not 0 <= max_pods <= 10**6):
        raise FieldError("spec.kubelet.maxPods", f"{shown(max_pods)}: must be a whole number from 0 to 1,000,000")
    for signal, threshold in kubelet.eviction_hard.items():
        if not (_PERCENT.fullmatch(threshold) or _is_quantity(threshold)):
            message = f"{shown(threshold)}: must be a quantity such as 100Mi, or a percentage such as 5%"
            raise FieldError(field_path("spec.kubelet.evictionHard", signal), message)
    alias = next((term.alias.partition("@")[0] for term in spec.ami_selector_terms if term.alias), "")
    family = spec.ami_family or (alias.upper() if alias.startswith("al") else alias.capitalize())
    return NodeSettings(
        family=family,
        max_pods=max_pods,
        pods_per_core=kubelet.pods_per_core,
        kube_reserved=amounts(kubelet.kube_reserved, "kubeReserved"),
        system_reserved=amounts(kubelet.system_reserved, "systemReserved"),
        eviction_hard=kubelet.eviction_hard,
        disk=_disk(spec, family),
        uses_instance_store=spec.instance_store_policy == "RAID0",
    )


def _is_quantity(text: str) -> bool:
    try:
        return parse_quantity(text) >= 0
    except QuantityError:
        return False


def _disk(spec: ClassSpec, family: str) -> int | None:
    """The size of the volume that holds kubelet's directory, if the class sets it."""
    if gib := spec.os_disk_size_gb or next((each.size_gib for each in spec.disks if each.boot), None):
        return gib * GIB
    devices = spec.block_device_mappings
    name = _DATA_DEVICES.get(family.rstrip("0123456789"), "/dev/xvda")
    chosen = [each for each in devices if each.root_volume]
    chosen += devices[-1:] if family == "Custom" else [each for each in devices if each.device_name == name]
    size = next((each.ebs.volume_size for each in chosen if each.ebs.volume_size), spec.ephemeral_storage.size)
    return None if size is None else parse_quantity(size)
