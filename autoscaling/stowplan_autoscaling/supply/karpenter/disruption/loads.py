"""What pods demand, and which pods need a place beside those of candidates."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import chain
from typing import NamedTuple

from stowplan_autoscaling.supply.karpenter.claims import Claim
from stowplan_autoscaling.supply.karpenter.scheduler import Catalogue, Engine
from stowplan_autoscaling.supply.karpenter.shapes import Footing
from stowplan_autoscaling.supply.karpenter.snapshot import Snapshot
from stowplan_autoscaling.supply.karpenter.state_nodes import KnownPod
from stowplan_autoscaling.supply.karpenter.templates import Template


class PodLoad(NamedTuple):
    """Some pods: the number of each one's kind (see `Shapes.kinds`), and whether all of them have started."""

    kinds: tuple[int, ...]
    have_begun: bool


def load_of(pods: Sequence[KnownPod]) -> PodLoad:
    """Return the load of some pods."""
    return PodLoad(tuple([known.shape.kind for known in pods]), all(known.has_begun for known in pods))


def together(loads: Sequence[PodLoad]) -> PodLoad:
    """Return the sum of several loads."""
    if len(loads) == 1:
        return loads[0]
    return PodLoad(tuple(chain.from_iterable(load.kinds for load in loads)), all(load.have_begun for load in loads))


def others_load(engine: Engine, catalogue: Catalogue, snapshot: Snapshot, leaving: Sequence[KnownPod]) -> PodLoad:
    """Return the demand of the pods that every successful round must place beside the pods of its candidates.

    These are `leaving`, the pods of nodes that are already terminating, and the pending pods for which an instance
    can be launched whatever else the round does.
    """
    waiting: Iterable[KnownPod] = snapshot.pending
    if snapshot.holders() or any(known.shape.keeps_others_out for known in waiting):
        # Where pods keep others out of their domains, it is not clear that a pod can go to a new machine.
        return load_of(leaving)
    return load_of((*leaving, *(known for known in waiting if _gets_a_machine(engine, catalogue, known))))


def _gets_a_machine(engine: Engine, catalogue: Catalogue, known: KnownPod) -> bool:
    footing = known.shape.footing
    if footing is None or known.shape.has_terms:
        return False
    return any(each.pool.limits is None for each in launchers(engine, catalogue, footing))


def launchers(
    engine: Engine, catalogue: Catalogue, footing: Footing, key: str = "", domains: frozenset[str] = frozenset()
) -> list[Template]:
    """Return the templates that have a type for a pod with this footing in each of the domains of a topology key."""
    found = catalogue.launchers.get((footing, key, domains))
    if found is None:
        found = [each for each in catalogue.templates if _launches(engine, each, footing, key, domains)]
        catalogue.launchers[footing, key, domains] = found
    return found


def _launches(engine: Engine, template: Template, footing: Footing, key: str, domains: frozenset[str]) -> bool:
    merged = engine.algebra.on_machine(template.requirements, footing.requirements)
    if merged is None or merged.has_min_values or not engine.taints.tolerated(template.taints, footing.tolerations):
        return False
    if not all(map(merged.get(key).has, domains)):
        return False
    places = [engine.algebra.within(merged, ((key, frozenset([each])),), is_machine=True) for each in domains]
    claim = Claim(template, template.mask, "")
    return all(each is not None and claim.fitting(each, footing.demand).any() for each in places or [merged])
