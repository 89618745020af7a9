"""Choose instance types from the table of rates for a Karpenter NodePool that has no catalog.

The real Karpenter has passed over the families that a pool allows and does not run, for reasons that no snapshot
shows. Offering them would invent a saving, so a pool gets another family only if a change or a pod calls for it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace

import msgspec

from stowplan_autoscaling.loading.workloads.pool_use import problem_of, selected_labels
from stowplan_autoscaling.prices.generic import inferred, names_in_family
from stowplan_autoscaling.prices.hardware import TYPE_PREFIXES, Cloud
from stowplan_autoscaling.prices.rates import Family, cloud_rates, family_name, family_of_type
from stowplan_autoscaling.supply.pools import INSTANCE_TYPE_LABEL, MachineType, Pool
from stowplan_scheduler.objects import Pod, PodSpec
from stowplan_scheduler.tolerations import find_untolerated_taint

from .instance_types import InstanceTypes

Filter = Callable[[Iterable[str]], list[str]]
"""A function that returns those of some instance types that a pool's requirements allow."""


class OpenPool:
    """The built-in types that one pool may get."""

    def __init__(self, cloud: Cloud, types: InstanceTypes, allowed: Filter) -> None:
        self._types = types
        self._allowed = allowed
        self._groups: dict[str, list[Family]] = {}
        for family in cloud_rates()[cloud].families:
            self._groups.setdefault(family.group, []).append(family)

    def choose(self, own: Sequence[str], allowed_before: Filter | None) -> list[str]:
        """Return the types of a pool that runs or names the types `own`. `allowed_before` is set if it has changed."""
        groups = {family.group for family in map(family_of_type, own) if family is not None}
        names = [name for group in self._groups if group in groups for name in self._names(self._groups[group])]
        for unknown in sorted({family_name(name) for name in own if family_of_type(name) is None}):
            names += self._types.assume(filter(None, map(inferred, names_in_family(unknown))))
        names = self._allowed([*own, *names])
        if not names:
            more = list(self._widely_sold(with_gpus=False)) or list(self._widely_sold(with_gpus=True))
            names = self._allowed(self._types.names)
        elif allowed_before is not None:
            more = list(self._widely_sold(with_gpus=False, passed_over=allowed_before))
        else:
            more = []
        return names + [name for group in more for name in group]

    def with_types_for(
        self, pods: Iterable[Pod], pool: Pool, machines: Callable[[Sequence[str]], tuple[MachineType, ...]]
    ) -> Pool:
        """Return the pool with more families for the pods that fit none of its types, such as the first GPU pod."""
        tolerating = [pod for pod in pods if find_untolerated_taint(pool.taints, pod.spec.tolerations) is None]
        unfit = _unfit(tolerating, pool)
        for names in self._spare(unfit) if unfit else ():
            present = {machine.name for machine in pool.types}
            spare = replace(pool, types=machines([name for name in names if name not in present]))
            still_unfit = _unfit(unfit, spare)
            if len(still_unfit) < len(unfit):
                takers = len(tolerating) - len(_unfit(tolerating, spare))
                if takers > len(unfit) - len(still_unfit):
                    self._types.for_pods.update(machine.name for machine in spare.types)
                pool = replace(pool, types=(*pool.types, *spare.types))
            unfit = still_unfit
            if not unfit:
                break
        return pool

    def _spare(self, pods: Iterable[Pod]) -> Iterator[list[str]]:
        """Yield the types that run elsewhere in the cluster, the widely sold groups, and those that pods may select."""
        yield from ([name] for name in self._allowed(self._types.names))
        yield from self._widely_sold(with_gpus=False)
        yield from self._widely_sold(with_gpus=True)
        if any(key.startswith((*TYPE_PREFIXES, INSTANCE_TYPE_LABEL)) for pod in pods for key in selected_labels(pod)):
            yield from (self._allowed(self._names(families)) for families in self._groups.values())

    def _widely_sold(self, *, with_gpus: bool, passed_over: Filter | None = None) -> Iterator[list[str]]:
        """Yield the allowed types of the table's first group that has any, for each architecture and GPU model."""
        served = set()
        for families in self._groups.values():
            sample = next(iter(families[0].shapes.values()))
            kind = sample.arch, families[0].gpu_model
            if kind in served or bool(sample.gpus) != with_gpus:
                continue
            names = self._names(families)
            if (allowed := self._allowed(names)) and not (passed_over and passed_over(names)):
                served.add(kind)
                yield allowed

    def _names(self, families: Iterable[Family]) -> list[str]:
        return self._types.assume(shape for family in families for shape in family.shapes.values())


def _unfit(pods: Iterable[Pod], pool: Pool) -> list[Pod]:
    """Return the pods that no type of the pool takes. Many pods select another pool, so each selector is tried once."""
    selects_others: dict[bytes, bool] = {}
    unfit = []
    for pod in pods:
        spec = pod.spec
        selector = msgspec.json.encode((spec.node_selector, spec.affinity and spec.affinity.node_affinity))
        if selector not in selects_others:
            without_requests = PodSpec(
                node_selector=spec.node_selector, affinity=spec.affinity, tolerations=spec.tolerations
            )
            selects_others[selector] = bool(problem_of(msgspec.structs.replace(pod, spec=without_requests), pool))
        if selects_others[selector] or problem_of(pod, pool):
            unfit.append(pod)
    return unfit
