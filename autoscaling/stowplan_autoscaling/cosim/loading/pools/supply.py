"""This module combines catalogs, prices and pools into the nodes that a simulation can have, and their cost."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from typing import Any

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.admission.deleting import not_deleted
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Files, Manifest
from stowplan_autoscaling.cosim.loading.pool_objects import CLAIM, KARPENTER, POOL, STOWPLAN, PoolObjects
from stowplan_autoscaling.cosim.loading.providers.buffers import placeholders
from stowplan_autoscaling.cosim.loading.providers.charges import cost_gaps, surcharges_of
from stowplan_autoscaling.cosim.loading.providers.fargate import FARGATE_WARNING, fargate_prices
from stowplan_autoscaling.cosim.loading.providers.gke import autopilot_gap, with_class_pools
from stowplan_autoscaling.cosim.loading.schema.cluster_settings import ClusterSettings
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown
from stowplan_autoscaling.inputs.prices.book import PriceBook
from stowplan_autoscaling.inputs.prices.generic import inferred
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import Notices, new_gap
from stowplan_autoscaling.inputs.spec.karpenter import BufferSpec, OverlaySpec
from stowplan_autoscaling.inputs.spec.node_pools import InstanceType, ProviderSpec
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.spec.supply import SupplySpec
from stowplan_autoscaling.supply.pools import KARPENTER_POOL_LABEL, ON_DEMAND, Offer, Operation, Pool

from .catalogs import catalog_of
from .estimation import Estimation
from .from_spec import check_stock_outs, node_offers, pool_of, pools_of
from .group_edits import assume_new_types
from .instance_types import Estimate, InstanceTypes
from .karpenter_flags import KarpenterFlags
from .members import members_of, offering_of, strangers
from .moved_disks import disk_gaps
from .new_nodes import address_gaps, with_cilium_taint, with_static_pods
from .own import OPERATOR, OwnPool, as_operated, beside_karpenter, check_running, operation_of, with_members
from .price_use import doubtful_prices, unused_prices
from .reservations import with_commitments


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSupply:
    """`spec` includes the pools of NodePool objects and the node autoscaler that they select. `objects` includes the
    nodes of NodeClaims, `node_offers` has the nodes' prices, and `estimates` the offerings without a known price.
    """

    spec: SimulationSpec
    objects: list[Manifest]
    pools: tuple[Pool, ...]
    node_offers: Mapping[str, Offer]
    prices: PriceBook
    estimates: frozenset[Estimate]
    estimation: Estimation
    warnings: tuple[str, ...]
    gaps: tuple[Gap, ...]


def node_supply(
    spec: SimulationSpec,
    base: SimulationSpec,
    objects: Sequence[Manifest],
    pool_objects: PoolObjects,
    files: Files,
    prices: PriceBook,
    settings: ClusterSettings | None = None,
) -> NodeSupply:
    """Build the node supply. `base` is the spec without a candidate's changes. Raises FieldError, InputError."""
    catalog = catalog_of(spec, files, objects)
    notices = Notices()
    warnings = notices.warnings
    if catalog.currency and not prices.rows and not spec.prices.currency:
        prices = replace(prices, currency=catalog.currency)
    elif catalog.currency not in {"", prices.currency}:
        warnings.append(f"{Term.CATALOG}: its prices in {catalog.currency} are not converted to {prices.currency}")
    given = len(spec.node_pools)
    spec, gaps = with_class_pools(spec, objects, pool_objects.of("ComputeClass", "cloud.google.com"))
    notices.gap(*gaps, *autopilot_gap(objects))
    maker = _ObjectPools(spec, objects, pool_objects, notices)
    types = InstanceTypes(maker.spec, catalog, prices, maker.objects)
    types.assume(filter(None, (inferred(pool.instance_types[0]) for pool in spec.node_pools[given:])))
    assume_new_types(spec, types)
    more = maker.pools(types)
    pools = (*pools_of(maker.spec, types, maker.objects), *more)
    spec = maker.spec if pools else spec
    if spec.supply.karpenter is not None:
        pools = maker.as_karpenter_sees(pools, types)
    pools = with_static_pods(pools, maker.objects)
    if spec.supply.karpenter or spec.supply.cluster_autoscaler:
        pools = with_cilium_taint(pools, maker.objects, settings or ClusterSettings(), spec, warnings)
        maker.add_buffers()
    spec = spec.model_copy(update={"node_pools": (*spec.node_pools, *(pool.spec for pool in more))}) if more else spec
    check_stock_outs(spec, pools, types)
    fargate = fargate_prices(maker.objects)
    offers = node_offers(spec, types, [each for each in maker.objects if each.name not in fargate])
    if fargate:
        offers |= {name: Offer("", ON_DEMAND, price) for name, price in fargate.items()}
        warnings.append(FARGATE_WARNING)
    notices.gap(*address_gaps(pools, maker.objects, types), *cost_gaps(maker.objects, offers))
    notices.gap(*disk_gaps(pools, maker.objects, spec))
    sold = {machine.name for pool in pools for machine in pool.all_types}
    sold |= {offering_of(labels_of_node(node)).instance_type for node in maker.objects if node.kind == "Node"}
    estimation = types.estimation(sold)
    warnings += [
        *unused_prices(prices, (base, spec), {*types.names, *types.inferred}, maker.objects),
        *strangers(pools, maker.objects),
        *doubtful_prices(prices, pools, offers, maker.objects),
        *types.warnings(estimation),
    ]
    estimates = {*types.estimates, *(("", ON_DEMAND, price) for price in fargate.values())}
    if not prices.rows:
        estimates.update(_without_surcharges(maker.objects, offers))
    return NodeSupply(
        spec=spec,
        objects=maker.objects,
        pools=pools,
        node_offers=offers,
        prices=with_commitments(prices, pools),
        estimates=frozenset(estimates),
        estimation=estimation,
        warnings=tuple(dict.fromkeys(warnings)),
        gaps=tuple(notices.gaps),
    )


def _without_surcharges(objects: Sequence[Manifest], offers: Mapping[str, Offer]) -> Iterator[Estimate]:
    """Yield the catalog's prices of the nodes that cost more than their instance type."""
    for node in filter(surcharges_of, objects):
        if offer := offers.get(node.name):
            instance_type, _, _ = offering_of(labels_of_node(node))
            yield instance_type, offer.capacity_type, offer.price


def _as_deleted(pool: Pool) -> Pool:
    """Return the pool of a deleted NodePool. Its NodeClaims are deleted with it, whatever its budgets say."""
    spec = pool.spec.model_copy(update={"initial": 0, "max": 0})
    return replace(pool, spec=spec, replicas=0, drifted=frozenset(pool.given), is_deleted=True)


class _ObjectPools:
    """This class builds the pools that objects describe. `spec` gets the node autoscaler and provider they ask for."""

    def __init__(
        self, spec: SimulationSpec, objects: Sequence[Manifest], pool_objects: PoolObjects, notices: Notices
    ) -> None:
        self.spec = spec
        self.objects = list(objects)
        self._pool_objects = pool_objects
        self._notices = notices
        self._warnings = warnings = notices.warnings
        self._waiting: list[Manifest] = []
        self._own: list[tuple[Manifest, OwnPool]] = []
        self._operations: dict[str, Operation] = {}
        self._priced: list[InstanceType] = []
        """The instance types of the cluster's own pools price their nodes, even if the pools do not scale."""
        self._karpenters = self._not_in_spec(KARPENTER)
        for manifest in self._not_in_spec(STOWPLAN):
            with self._about(manifest):
                self._add_own(manifest)
        if "supply" not in spec.model_fields_set and any(own.mode for _, own in self._own):
            self.spec = self.spec.model_copy(update={"supply": OPERATOR})
        elif "supply" not in spec.model_fields_set and (pool_objects.has_karpenter or self._own):
            # Only the Cluster Autoscaler keeps a minimum.
            has_minimum = any(pool.min for pool in (*spec.node_pools, *(pool for _, pool in self._own)))
            engine = "karpenter" if not has_minimum else "none" if pool_objects.has_karpenter else "clusterAutoscaler"
            if engine == "none":
                warnings.append("Karpenter is not selected, because a pool has a min; nodes stay as they are")
            self.spec = self.spec.model_copy(update={"supply": SupplySpec.model_validate({engine: {}})})
        self._flags = KarpenterFlags(objects)
        if self.spec.supply.karpenter is not None:
            karpenter = self._flags.applied_to(self.spec.supply.karpenter, notices)
            self.spec = self.spec.model_copy(update={"supply": SupplySpec(karpenter=karpenter)})
        if self._karpenters and self.spec.supply.cluster_autoscaler is not None:
            names = some_of([each.name for each in self._karpenters])
            warnings.append(f"with the Cluster Autoscaler, Karpenter's NodePools are left out: {names}")
            self._karpenters = []
        if pool_objects.of(CLAIM, KARPENTER):
            from .karpenter import launched_nodes

            nodes, self._waiting = launched_nodes(pool_objects, objects)
            for node in nodes:
                self._add_node(node)

    def pools(self, types: InstanceTypes) -> list[Pool]:
        """Return the pools, and add the nodes of NodeClaims that stand alone. Raises InputError."""
        found = []
        acting = {machine.name for _, own in self._own for machine in own.machines}
        for machine in self._priced:
            if machine.name not in acting and types.own(machine.name) is None:
                with suppress(FieldError):
                    types.add(machine, "spec.machines")
        for manifest, own in self._own:
            with self._about(manifest):
                for index, machine in enumerate(own.machines):
                    if types.own(machine.name) != machine:
                        types.add(machine, f"spec.machines[{index}]")
                pool = pool_of(own.pool(), self.spec, types, self.objects, "spec")
                if own.mode == "Scale":
                    # The nodes of a target are the pool's even without a label for their type.
                    offers = node_offers(self.spec, types, list(members_of(own.name, self.objects).values()))
                    given = {name: pool.given.get(name, (pool.types[0], offer)) for name, offer in offers.items()}
                    pool = replace(pool, given=given)
                found.append(replace(pool, origin=manifest.described, operation=self._operations.get(own.name)))
        deleted = [pool for pool in self._pool_objects.deleted_pools if self._nodes_of(pool)]
        if not self._karpenters and not self._waiting and not deleted:
            return found
        # Importing Karpenter's engine takes time that other simulations need not spend.
        from .karpenter import KarpenterPools, UnlistedError, UnusableError
        from .unlisted import unlisted_gaps

        maker = KarpenterPools(self.spec, types, self._pool_objects, self._flags, self._notices)
        for claim in self._waiting:
            with self._about(claim):
                self._add_node(maker.node(claim, self.objects))
        has_nodes = bool(self.spec.node_pools) or any(each.kind == "Node" for each in self.objects)
        for manifest in self._karpenters:
            is_last_hope = not (found or has_nodes) and manifest is self._karpenters[-1]
            is_needed = is_last_hope or self._pool_objects.before(manifest) is not manifest
            with self._about(manifest, tolerated=() if is_needed else (UnusableError,)):
                try:
                    found.append(maker.pool(manifest, self.objects))
                except UnlistedError:
                    if is_last_hope or not is_needed:
                        raise
                    reason = f"{manifest.described} now allows none of the built-in instance types"
                    self._notices.gap(new_gap("type-not-known", reason, bears_on="Always"))
                    with suppress(FieldError):
                        found.append(maker.pool(self._pool_objects.before(manifest), self.objects))
        self._notices.gap(*unlisted_gaps(maker.unlisted, found, self.objects))
        written = {pool.name for pool in self.spec.node_pools}
        for manifest in deleted:
            drained: set[str] = set()
            if self.spec.supply.karpenter is not None and manifest.name not in written:
                with self._about(manifest, tolerated=(UnusableError,)):
                    found.append(_as_deleted(maker.pool(manifest, self.objects)))
                    drained.update(found[-1].given)
            if self._nodes_of(manifest) - drained:
                self._notices.gap(not_deleted([manifest.described]))
        return found

    def _nodes_of(self, node_pool: Manifest) -> set[str]:
        return set(members_of(node_pool.name, self.objects, (KARPENTER_POOL_LABEL,)))

    def as_karpenter_sees(self, pools: Sequence[Pool], types: InstanceTypes) -> tuple[Pool, ...]:
        """Return the pools with their sliced GPUs and NodeOverlays. Raises InputError."""
        from .overlays import as_karpenter_sees

        overlays = {}
        for manifest in self._gated("NodeOverlay", KARPENTER):
            with self._about(manifest):
                overlays[manifest.name] = self._pool_objects.spec_of(manifest, OverlaySpec, self._warnings)
        return as_karpenter_sees(pools, overlays, types, self._warnings)

    def add_buffers(self) -> None:
        """Add the placeholder pods of CapacityBuffers to the objects. Raises InputError."""
        known = {each.described: each for each in (*self.objects, *self._pool_objects.all)}
        for manifest in self._gated("CapacityBuffer", "autoscaling.x-k8s.io"):
            with self._about(manifest):
                spec = self._pool_objects.spec_of(manifest, BufferSpec, self._warnings)
                made = placeholders(manifest, spec, known)
                self.objects += [each for each in made if known.setdefault(each.described, each) is each]
                self._warnings.append(
                    f"{manifest.described} is simulated as a fixed number of placeholder pods, {made[0].described}"
                )

    def _gated(self, kind: str, group: str) -> list[Manifest]:
        """Return the objects of a kind, unless Karpenter's feature gate of the same name is off."""
        found = self._pool_objects.of(kind, group)
        if found and self.spec.supply.karpenter is not None and not self._flags.allows(kind):
            names = some_of([each.described for each in found])
            self._warnings.append(f"{names}: no effect, because Karpenter's feature gate {kind} is off")
            return []
        return found

    @contextmanager
    def _about(self, manifest: Manifest, tolerated: tuple[type[FieldError], ...] = ()) -> Iterator[None]:
        """Raise a problem in a user's manifest as an error. An object from a cluster is frozen or left out instead."""
        try:
            yield
        except FieldError as error:
            if not (self._pool_objects.is_from_cluster(manifest) or isinstance(error, tolerated)):
                raise InputError.of(manifest.place, manifest.described, error) from None
            fate = "frozen (it adds and removes no nodes)" if manifest.kind in {POOL, CLAIM} else "left out"
            self._warnings.append(f"{manifest.described} is {fate}: {error}")

    def _add_node(self, node: Manifest) -> None:
        typed_object(node)
        self.objects.append(node)

    def _not_in_spec(self, group: str) -> list[Manifest]:
        """Return the NodePools of an API group, except those that spec.nodePools replaces."""
        found = []
        for manifest in self._pool_objects.of(POOL, group):
            if any(each.name == manifest.name for each in self.spec.cluster.node_groups):
                raise manifest.error("metadata.name", "occurs twice among node groups and pools")
            if any(each.name == manifest.name for each in self.spec.node_pools):
                self._warnings.append(f"{manifest.described} is replaced by the pool of that name in spec.nodePools")
            else:
                found.append(manifest)
        return found

    def _add_own(self, manifest: Manifest) -> None:
        """Add a stowplan.io NodePool, unless it changes no node. Raises FieldError."""
        objects, own = self._pool_objects, self._own_pool(manifest, self._warnings)
        live = objects.before(manifest)
        before = None
        with suppress(FieldError):
            before = self._own_pool(live, [])
        if before is not None and live.dumped and own.mode and not (objects.has_karpenter or self.spec.node_pools):
            self._priced += before.machines
        if own.mode == "Recommend" or (own.mode is None and not own.machines):
            if not objects.is_from_cluster(manifest):
                self._warnings.append(f"{manifest.described} is in mode Recommend: it adds and removes no nodes")
            return
        if own.mode is not None:
            if objects.is_from_cluster(manifest):
                check_running(manifest)
            written, own = own, as_operated(own, self.objects, self._warnings)
            if objects.has_karpenter or self.spec.supply.karpenter is not None:
                self._notices.gap(beside_karpenter(manifest))
                return
            self.objects = with_members(own, self.objects)
            operation = operation_of(
                written, before, self._warnings, has_nodes=bool(members_of(own.name, self.objects))
            )
            self._operations[own.name] = operation
            if operation.launches_peers:
                # A label of the spec that the real nodes lack must not appear on them.
                own = own.model_copy(update={"labels": {}})
        stated = own.provider.model_fields_set
        if own.timing not in (ProviderSpec(), self.spec.provider):
            if self.spec.provider == ProviderSpec():
                self.spec = self.spec.model_copy(update={"provider": own.timing})
            elif any(getattr(self.spec.provider, name) != value for name, value in own.provider if name in stated):
                self._warnings.append(f"{manifest.described}: spec.provider is not used: a run has one for all pools")
        self._own.append((manifest, own))

    def _own_pool(self, manifest: Manifest, warnings: list[str]) -> OwnPool:
        value: Any = without_nulls(manifest.value).get("spec", {})
        if not isinstance(value, dict):
            raise FieldError("spec", f"must be a mapping, got {shown(value)}")
        return self._pool_objects.spec_of(manifest, OwnPool, warnings, {**value, "name": manifest.name})
