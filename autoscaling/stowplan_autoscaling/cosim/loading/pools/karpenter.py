"""This module turns Karpenter's NodePools into pools of a run, and its NodeClaims into nodes."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

from pydantic import ValidationError

from stowplan_autoscaling.cosim.loading.dumps.fields import condition_of
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.pool_objects import CLAIM, KARPENTER, POOL, PoolObjects, group_of
from stowplan_autoscaling.cosim.loading.validation.node_labels import check_key, check_taints, check_value
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pods_of, wants_windows
from stowplan_autoscaling.inputs.decode import field_path, without_nulls
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.prices.rates import cloud_rates, family_of_type
from stowplan_autoscaling.inputs.spec.cluster import Taint
from stowplan_autoscaling.inputs.spec.errors import field_error, some_of
from stowplan_autoscaling.inputs.spec.gaps import Notices, new_gap
from stowplan_autoscaling.inputs.spec.karpenter import ClaimSpec, Kubelet, PoolSpec, Template
from stowplan_autoscaling.inputs.spec.node_pools import NEVER, Disruption, NodePool, duration_of
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.spec.values import parse_duration
from stowplan_autoscaling.supply.karpenter import labels as keys
from stowplan_autoscaling.supply.karpenter.requirement import Requirement, exists, one_of
from stowplan_autoscaling.supply.karpenter.requirements import Requirements
from stowplan_autoscaling.supply.pools import MIGRATED_LABEL, ON_DEMAND, POOL_LABEL, SPOT, WINDOWS_ONLY, Pool, picked
from stowplan_scheduler.objects import Taint as NodeTaint
from stowplan_scheduler.quantity import parse_quantity

from .from_spec import given_nodes, machines_of
from .group_edits import OUTDATED, has_raised_pod_limit
from .instance_types import InstanceTypes, NodeClass
from .karpenter_flags import KarpenterFlags
from .members import completed, members_of, outlived_labels
from .node_classes import class_of
from .reservations import with_reservations, with_reserved_nodes
from .selection import ZONE_ID, allowed_types, allowed_zones, is_about_types, satisfies, unchecked_labels
from .unlisted import UnlistedTypes

_VERSIONS: Final = (f"{KARPENTER}/v1", f"{KARPENTER}/v1beta1")
_TEMPLATE: Final = "spec.template"
_OF_A_PROVIDER: Final = re.compile(r"[^/]*karpenter[^/]*/(instance|sku)-")
"""Other Karpenter providers derive these labels from the instance type."""
_OF_PLACES: Final = (keys.ZONE, ZONE_ID, keys.CAPACITY_TYPE, keys.NODE_POOL)


class UnusableError(FieldError):
    """A NodePool is valid, but cannot have a node in this simulation."""


class UnlistedError(UnusableError):
    """A NodePool allows only families that the built-in table lacks."""


class KarpenterPools:
    """This class builds pools and nodes from Karpenter's objects. Methods raise FieldError about the given object."""

    def __init__(
        self,
        spec: SimulationSpec,
        types: InstanceTypes,
        pool_objects: PoolObjects,
        flags: KarpenterFlags,
        notices: Notices,
    ) -> None:
        self._flags = flags
        self._spec = spec
        self._types = types
        self._pool_objects = pool_objects
        self._notices = notices
        self._warnings = notices.warnings
        self.unlisted: dict[str, UnlistedTypes] = {}
        """What each NodePool so far may buy beyond the built-in types. It is empty with a catalog."""

    def pool(self, manifest: Manifest, objects: Sequence[Manifest]) -> Pool:
        """Return the pool of a NodePool, with its present nodes."""
        spec = self._pool_spec(manifest, self._warnings)
        earlier = self._pool_objects.before(manifest)
        before = spec.template
        if earlier is not manifest and group_of(earlier) == KARPENTER:
            before = self._pool_spec(earlier, []).template
        members = members_of(manifest.name, objects, (keys.NODE_POOL,))
        if spec.replicas is not None and not self._flags.allows("StaticCapacity"):
            raise UnusableError("spec.replicas", "needs Karpenter's feature gate StaticCapacity, which is off")
        pool = self._offering(manifest, spec.template, before, members, objects, spec.limits)
        disruption = Disruption.model_construct(**dict(spec.disruption)).model_copy(
            update={
                "expire_after": spec.template.spec.expire_after,
                "termination_grace_period": spec.template.spec.termination_grace_period,
            }
        )
        fields: dict[str, Any] = {"weight": spec.weight, "disruption": disruption}
        if spec.replicas is not None:
            # A pool that has nodes, or that a candidate changes, has to launch the missing ones during the run.
            initial = 0 if members or earlier is not manifest else spec.replicas
            still = disruption.model_copy(update={"consolidate_after": NEVER})
            fields |= {"initial": initial, "max": spec.replicas, "disruption": still}
        of_today = dict.fromkeys(members, before.spec.termination_grace_period) | _grace_periods(self._pool_objects)
        periods = {name: of_today[name] for name in members if of_today[name] != disruption.termination_grace_period}
        return replace(pool, spec=pool.spec.model_copy(update=fields), replicas=spec.replicas, grace_periods=periods)

    def node(self, claim: Manifest, objects: Sequence[Manifest]) -> Manifest:
        """Return the node that an unlaunched NodeClaim would get: the cheapest with room for its requests."""
        spec = self._pool_objects.spec_of(claim, ClaimSpec, self._warnings)
        own = _mapping(claim.value["metadata"], "labels")
        template = Template.model_validate({"metadata": {"labels": {k: str(v) for k, v in own.items()}}, "spec": spec})
        pool = self._offering(claim, template, template, {}, objects, {})
        requests = {name: parse_quantity(amount) for name, amount in spec.resources.requests.items()}
        roomy = tuple(
            machine
            for machine in pool.types
            if all(amount <= parse_quantity(machine.allocatable.get(name, 0)) for name, amount in requests.items())
        )
        if not roomy:
            raise FieldError("spec.resources.requests", "no instance type that it allows has room for them")
        machine, offer = replace(pool, types=roomy).cheapest()
        labels = {**pool.labels(machine, offer), **own}
        del labels[POOL_LABEL]
        if keys.NODE_POOL not in own:
            del labels[keys.NODE_POOL]
        return _node(claim, claim.name, labels, machine.capacity, machine.allocatable)

    def _pool_spec(self, manifest: Manifest, warnings: list[str]) -> PoolSpec:
        if manifest.api_version not in _VERSIONS:
            raise FieldError("apiVersion", f"{shown(manifest.api_version)}: must be {' or '.join(_VERSIONS)}")
        is_beta = manifest.api_version.endswith("beta1")
        value = without_nulls(manifest.value).get("spec", {})
        disruption = _mapping(value, "disruption")
        if is_beta and disruption.get("consolidationPolicy") == "WhenUnderutilized":
            value = {**value, "disruption": {**disruption, "consolidationPolicy": "WhenEmptyOrUnderutilized"}}
        spec = self._pool_objects.spec_of(manifest, PoolSpec, warnings, value)
        for name in () if is_beta else sorted(disruption.keys() & {"expireAfter", "terminationGracePeriod"}):
            raise FieldError(f"spec.disruption.{name}", f"belongs in {_TEMPLATE}.spec since {KARPENTER}/v1")
        try:
            Kubelet.model_validate(spec.template.spec.kubelet or {})
        except ValidationError as error:
            found = field_error(error, Kubelet)
            raise FieldError(f"{_TEMPLATE}.spec.kubelet.{found.field}", found.message) from None
        if not is_beta:
            return spec
        claim = spec.template.spec.model_copy(update={"expire_after": spec.disruption.expire_after})
        return spec.model_copy(update={"template": spec.template.model_copy(update={"spec": claim})})

    def _offering(
        self,
        manifest: Manifest,
        template: Template,
        before: Template,
        members: Mapping[str, Manifest],
        objects: Sequence[Manifest],
        limits: Mapping[str, str],
    ) -> Pool:
        """Return the pool that a template describes. `before` is the template that its members were made from."""
        types, notes = self._types, list[str]()
        wanted = _requirements(template, "spec" if manifest.kind == CLAIM else f"{_TEMPLATE}.spec")
        resolved = class_of(template.spec, before.spec, self._pool_objects, self._warnings)
        class_name = template.spec.node_class_ref.name
        if class_name and resolved.is_absent and class_name != before.spec.node_class_ref.name:
            reason = f"{manifest.described}: nodeClassRef names {class_name}, which is not in the snapshot"
            remedy = "add the node class, or take a new snapshot"
            self._notices.gap(new_gap("field-not-simulated", reason, remedy=remedy))
        node_class = resolved.node_class
        if wanted.get(keys.OS).single == "windows" and not node_class.settings.family:
            node_class = replace(node_class, settings=replace(node_class.settings, family="Windows"))
        node_class = _with_pod_limit(node_class, members, is_unseen=resolved.is_absent and not types.has_catalog)
        of_types = [each for each in wanted if is_about_types(each.key, types)]
        earlier = wanted if before is template else _requirements(before, f"{_TEMPLATE}.spec")
        is_new = not (_bought_types(members) or self._pool_objects.before(manifest).dumped)
        choices = list(self._requirements_in_use(objects)) if is_new else []
        of_types_before = [
            [rule for rule in rules if is_about_types(rule.key, types)] for rules in choices or [earlier]
        ]
        unlisted = None
        if manifest.kind == POOL and node_class.cloud in cloud_rates() and not (types.has_catalog or types.has_own):
            unlisted = self.unlisted[manifest.name] = UnlistedTypes(
                requirements=wanted.adding(Requirements.of_labels({**resolved.labels, keys.NODE_POOL: manifest.name})),
                taints=tuple(
                    NodeTaint(key=own.key, value=own.value, effect=own.effect) for own in template.spec.taints
                ),
                limits=limits,
                cloud=node_class.cloud,
                prefix=node_class.prefix,
            )
        running = _bought_types(members)
        try:
            allowed, open_pool = allowed_types(of_types, types, node_class, notes, running, of_types_before)
        except FieldError as error:
            # An unknown size of a built-in family is likely a typo, and its error suggests the right name.
            if unlisted and any(family_of_type(name) is None for name, _ in unlisted.lacking(wanted)):
                raise UnlistedError(error.field, error.message) from None
            raise UnusableError(error.field, error.message) from None
        try:
            zones = allowed_zones(wanted, resolved.zones, types, objects, [zone for _, zone in resolved.reservations])
        except FieldError as error:
            raise UnusableError(error.field, error.message) from None
        terms = tuple(filter(wanted.get(keys.CAPACITY_TYPE).has, (ON_DEMAND, SPOT)))
        may_reserve = wanted.get(keys.CAPACITY_TYPE).has(keys.RESERVED) and self._flags.allows("ReservedCapacity")
        if not (terms or may_reserve):
            raise UnusableError("", f"its requirement on {keys.CAPACITY_TYPE} allows neither on-demand nor spot")
        custom = [each for each in wanted if each not in of_types and each.key not in _OF_PLACES]
        notes += [
            f"{each.key} is not known of any instance type, so that requirement excludes none"
            for each in custom
            if _OF_A_PROVIDER.match(each.key)
        ]
        labels = {**resolved.labels, **{each.key: each.single for each in custom if each.single is not None}}
        taints = _plain(template.spec.taints)
        if all(each[keys.OS] == "windows" for each in allowed.values()) and self._keeps_pods_off(
            objects, taints, notes
        ):
            taints = (*taints, Taint(key=WINDOWS_ONLY, effect="NoSchedule"))
        spec = NodePool.model_construct(name=manifest.name, instance_types=("*",)).model_copy(
            update={
                "capacity_types": terms or (ON_DEMAND,),
                "limits": limits,
                "zones": zones,
                "labels": labels,
                "taints": taints,
                "startup_taints": _plain(template.spec.startup_taints),
                "disruption": Disruption(),
            }
        )
        not_shared = {*wanted.keys, *before.metadata.labels, *(each.key for each in before.spec.requirements)}
        not_shared |= {key for each in allowed.values() for key in each}
        not_shared.update(outlived_labels(members.values(), allowed))
        spec = completed(spec, members.values(), not_shared)
        names = wanted.get(keys.INSTANCE_TYPE)
        machines = machines_of(
            spec, list(allowed), zones, types, members, wanted=() if names.complement else names.values,
            node_class=node_class,
        )  # fmt: skip
        sold = [allowed[machine.name] for machine in machines]
        flexible = [each for each in custom if each.single is None]
        pool = Pool(
            spec=spec,
            types=machines,
            origin=manifest.described,
            requirements=(*flexible, *self._min_values(wanted, of_types, sold, notes)),
            open_labels=picked(flexible),
            annotations=template.metadata.annotations,
        )
        if open_pool is not None:
            pool = open_pool.with_last_resort(
                pool, lambda more: machines_of(spec, more, zones, types, members, node_class=node_class)
            )
        if unlisted is not None:
            pool = replace(pool, unchecked_labels=unchecked_labels(of_types, pool, types))
        given = given_nodes(pool, members, types, node_class)
        has_changed = resolved.has_changed or _hashed(template) != _hashed(before)
        drifted = _drifted_claims(self._pool_objects) | {
            name
            for name, node in members.items()
            if has_changed
            or OUTDATED in _mapping(node.value["metadata"], "annotations")
            or not all(satisfies(labels_of_node(node), each) for each in custom if _is_users(each, before))
        }
        self._warnings.extend(f"{manifest.described}: {note}" for note in notes)
        pool = replace(pool, given=given, drifted=frozenset(drifted & given.keys()))
        pool = with_reserved_nodes(pool, members)
        if may_reserve:
            pool = with_reservations(pool, resolved.reservations, types, self._notices, is_only=not terms)
        if not pool.types:
            raise UnusableError("", "it allows only reserved capacity, and none of its node class's reservations")
        return pool

    def _requirements_in_use(self, objects: Sequence[Manifest]) -> Iterator[Requirements]:
        """Yield the requirements under which Karpenter has bought the cluster's nodes, for each NodePool."""
        for manifest in (*self._pool_objects.of(POOL, KARPENTER), *self._pool_objects.deleted_pools):
            if _bought_types(members_of(manifest.name, objects, (keys.NODE_POOL,))):
                # That pool reports its own errors.
                with suppress(FieldError):
                    yield _requirements(self._pool_spec(self._pool_objects.before(manifest), []).template, "")

    def _min_values(
        self, wanted: Requirements, of_types: Sequence[Requirement], sold: Sequence[Mapping[str, str]], notes: list[str]
    ) -> Iterator[Requirement]:
        """Yield the minValues requirements on types, zones and capacity types, which the engine must check."""
        for each in wanted:
            if each.min_values is None or not (each in of_types or each.key in {keys.ZONE, keys.CAPACITY_TYPE}):
                continue
            values = {labels.get(each.key) for labels in sold}
            if each in of_types and (None in values or (len(values) < each.min_values and not self._types.has_catalog)):
                notes.append(f"minValues of {each.key} is not applied: too few instance types are known")
                continue
            if each in of_types and len(values) < each.min_values:
                notes.append(
                    f"it cannot launch a node: minValues of {each.key} is {each.min_values}, and the instance types "
                    f"that it allows have {len(values)}"
                )
            yield exists(each.key)._replace(min_values=each.min_values)

    def _keeps_pods_off(self, objects: Sequence[Manifest], taints: Sequence[Taint], notes: list[str]) -> bool:
        """Return whether no pod can use a Windows pool. A pod that does not ask for Windows is taken to need Linux."""
        pods = list(pods_of(objects, self._spec.demand))
        if not any(wants_windows(pod) for _, pod in pods):
            return True
        linux = [name for name, pod in pods if not wants_windows(pod) and keys.OS not in (pod.spec.node_selector or ())]
        if linux and not taints:
            notes.append(
                f"its nodes run Windows and have no taint, so pods of {some_of(linux)} can be placed there; a Linux "
                "image would fail to start, which is not simulated"
            )
        return False


def launched_nodes(pool_objects: PoolObjects, objects: Sequence[Manifest]) -> tuple[list[Manifest], list[Manifest]]:
    """For NodeClaims without a node, return nodes for the launched ones, and the claims that no pool will replace."""
    nodes = [each for each in objects if each.kind == "Node"]
    taken = {each.name for each in nodes} | {_mapping(each.value, "spec").get("providerID") for each in nodes} - {None}
    found, waiting = [], []
    not_registering = {pool.name for pool in pool_objects.of("NodePool", KARPENTER) if _fails_to_register(pool)}
    for claim in pool_objects.of(CLAIM, KARPENTER):
        status, meta = _mapping(claim.value, "status"), claim.value["metadata"]
        name, labels = str(status.get("nodeName") or claim.name), _mapping(meta, "labels")
        if name in taken or str(status.get("providerID")) in taken or meta.get("deletionTimestamp"):
            continue
        if labels.get(keys.NODE_POOL) in not_registering and not status.get("nodeName"):
            continue
        if keys.INSTANCE_TYPE in labels and _mapping(status, "allocatable"):
            found.append(_node(claim, name, labels, _mapping(status, "capacity"), status["allocatable"]))
        elif not (claim.dumped and keys.NODE_POOL in labels):
            waiting.append(claim)
    return found, waiting


def _bought_types(members: Mapping[str, Manifest]) -> list[str]:
    """Return the instance types that Karpenter has chosen for these nodes."""
    nodes = map(labels_of_node, members.values())
    return sorted({labels.get(keys.INSTANCE_TYPE, "") for labels in nodes if MIGRATED_LABEL not in labels})


def _fails_to_register(pool: Manifest) -> bool:
    return condition_of(pool.value, "NodeRegistrationHealthy").get("status") == "False"


def _node(
    claim: Manifest, name: str, labels: Mapping[str, str], capacity: Mapping[str, str], allocatable: Mapping[str, str]
) -> Manifest:
    value = {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": {**labels, keys.HOSTNAME: name}},
        "spec": {"taints": _mapping(claim.value, "spec").get("taints") or []},
        "status": {
            "capacity": dict(capacity),
            "allocatable": dict(allocatable),
            "conditions": [{"type": "Ready", "status": "True"}],
        },
    }
    return replace(claim, kind="Node", api_version="v1", name=name, value=value, dumped=True)


def _drifted_claims(pool_objects: PoolObjects) -> set[str]:
    """Return the nodes that Karpenter had found to be drifted when the dump was taken."""
    found = set()
    for claim in pool_objects.of(CLAIM, KARPENTER):
        status = _mapping(claim.value, "status")
        conditions = status.get("conditions")
        for each in conditions if isinstance(conditions, list) else ():
            if isinstance(each, dict) and (each.get("type"), each.get("status")) == ("Drifted", "True"):
                found.add(str(status.get("nodeName") or claim.name))
    return found


def _grace_periods(pool_objects: PoolObjects) -> dict[str, int | None]:
    """Return by node the terminationGracePeriod of each NodeClaim whose spec is shown, or None if it has none."""
    periods = {}
    for claim in pool_objects.of(CLAIM, KARPENTER):
        if spec := _mapping(claim.value, "spec"):
            node = str(_mapping(claim.value, "status").get("nodeName") or claim.name)
            period = spec.get("terminationGracePeriod")
            with suppress(ValueError):
                periods[node] = None if period is None else parse_duration(str(period))
    return periods


def _mapping(value: Any, key: str) -> dict[str, Any]:
    found = value.get(key) if isinstance(value, dict) else None
    return found if isinstance(found, dict) else {}


def _requirements(template: Template, field: str) -> Requirements:
    """Return the requirements of a template. Each of its labels counts as one too."""
    for index, each in enumerate(template.spec.requirements):
        check_key(each.key, f"{field}.requirements[{index}].key")
        for value in each.values:
            check_value(value, f"{field}.requirements[{index}].values")
    for key, value in template.metadata.labels.items():
        check_key(key, f"{_TEMPLATE}.metadata.labels")
        check_value(value, field_path(f"{_TEMPLATE}.metadata.labels", key))
    check_taints(template.spec.taints, f"{field}.taints")
    check_taints(template.spec.startup_taints, f"{field}.startupTaints")
    expressions = (Requirement.of(e.key, e.operator, e.values, e.min_values) for e in template.spec.requirements)
    return Requirements.of([*expressions, *(one_of(key, value) for key, value in template.metadata.labels.items())])


def _with_pod_limit(node_class: NodeClass, members: Mapping[str, Manifest], *, is_unseen: bool) -> NodeClass:
    """Take maxPods from the pool's nodes on Azure and Google Cloud, where its default depends on the network.

    On AWS, the nodes of a node class that `is_unseen` show whether it uses prefix delegation.
    """
    limits = {str(_mapping(_mapping(node.value, "status"), "capacity").get("pods")) for node in members.values()}
    is_setting = node_class.cloud in {"azure", "gcp"} or (
        node_class.cloud == "aws" and is_unseen and any(map(has_raised_pod_limit, members.values()))
    )
    is_default = is_setting and node_class.settings.max_pods is None and not node_class.before
    if not is_default or len(limits) != 1 or not min(limits).isdecimal():
        return node_class
    return replace(node_class, settings=replace(node_class.settings, max_pods=int(min(limits))))


def _is_users(requirement: Requirement, before: Template) -> bool:
    """Return whether a dumped node without the label has drifted. Karpenter checks template labels by its hash."""
    return requirement.key not in before.metadata.labels and requirement.key != keys.REGION


def _plain(taints: Sequence[Taint]) -> tuple[Taint, ...]:
    return tuple(Taint(key=each.key, value=each.value, effect=each.effect) for each in taints)


def _hashed(template: Template) -> object:
    """Return the parts of a template whose change drifts all nodes: everything but the requirements."""
    spec = template.spec
    taints = [{(each.key, each.value, each.effect) for each in given} for given in (spec.taints, spec.startup_taints)]
    return (
        template.metadata,
        taints,
        duration_of(spec.expire_after),
        spec.termination_grace_period,
        spec.node_class_ref.name,
    )
