"""The allocator: a depth-first search for the devices of some claims on one node. The first solution wins.

Follows structured/internal/incubating/allocator_incubating.go of staging/src/k8s.io/dynamic-resource-allocation of
Kubernetes v1.37.2. Two things differ: the search has a budget of steps where upstream has a time limit, and it gives up
a request as soon as too few devices are left, where upstream tries every subset of them.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from stowplan_scheduler.objects import Node
from stowplan_scheduler.objects.devices import (
    ALL_DEVICES,
    EXACT_COUNT,
    MAX_CLAIM_DEVICES,
    DeviceAttribute,
    DeviceClass,
    DeviceConstraint,
    DeviceSelector,
    ExactDeviceRequest,
    ResourceClaim,
)
from stowplan_scheduler.quantity import parse_quantity

from . import cel
from .capacity import consumption
from .index import DeviceIndex, add_to
from .pools import Counters, DeviceId, Offer, Pool, PoolId


class AllocationError(Exception):
    """Something is wrong with a claim, a class or a pool; the text is upstream's."""


class InvalidPoolsError(Exception):
    """No solution, and there might be one if the node's pools were valid."""


class OutOfStepsError(Exception):
    """The budget is used up."""


class _TooManyError(Exception):
    """The claim would get more devices than an allocation can list."""


class _Constraint:
    """A constraint of a claim, with the attribute values of the devices chosen so far."""

    def __init__(self, spec: DeviceConstraint) -> None:
        self._name = spec.match_attribute or spec.distinct_attribute or ""
        self._must_match = spec.match_attribute is not None
        self.values: list[DeviceAttribute] = []

    def value_of(self, offer: Offer) -> DeviceAttribute | None:
        """The device's attribute, if the device satisfies the constraint."""
        attributes = offer.device.attributes
        value = attributes.get(self._name) or attributes.get(self._name.removeprefix(f"{offer.spec.driver}/"))
        return value if not self.values or (value in self.values) == self._must_match else None


@dataclass(slots=True)
class Option:
    """One way to satisfy a request of the claim with index `claim`. `rank`: its place in firstAvailable, if any."""

    claim: int
    name: str
    request: ExactDeviceRequest
    device_class: DeviceClass
    rank: int | None
    constraints: list[_Constraint]
    count: int = 0
    everything: list[tuple[Pool, Offer]] | None = None
    """The devices of a request for all."""


@dataclass(slots=True)
class Pick:
    """A chosen device. `share`: what is taken of a device that allows several allocations."""

    option: Option
    offer: Offer
    share: dict[str, int] | None
    counters: Counters | None = None
    """The pool's remaining counters, if this pick drew on them."""


@dataclass(slots=True)
class Allocator:
    """One search. `steps`: how many devices it may still try."""

    index: DeviceIndex
    classes: Mapping[str, DeviceClass]
    node: Node
    claims: Sequence[ResourceClaim]
    steps: int
    _requests: list[list[Option]] = field(default_factory=list)
    _offers: list[tuple[Pool, Offer]] = field(default_factory=list)
    _picks: list[list[Pick]] = field(default_factory=list)
    _taken: dict[DeviceId, int] = field(default_factory=dict)
    _shares: dict[DeviceId, int] = field(default_factory=dict)
    _consumed: dict[tuple[DeviceId, str], int] = field(default_factory=dict)
    _counters: dict[PoolId, Counters] = field(default_factory=dict)

    def run(self) -> list[list[Pick]] | None:
        """The devices of each claim; None if there is no solution.

        Raises AllocationError, InvalidPoolsError, OutOfStepsError, QuantityError or cel.MissingLibraryError.
        """
        pools = self.index.pools(self.node)
        self._offers = [(pool, offer) for pool in pools for offer in pool.offers]
        for number in range(len(self.claims)):
            self._read_claim(number, pools)
        try:
            if self._satisfy(0):
                return self._picks
        except _TooManyError:
            raise AllocationError("allocation max size exceeded") from None
        except RecursionError:
            raise OutOfStepsError from None
        if any(pool.flaw == "invalid" for pool in pools):
            raise InvalidPoolsError
        return None

    # ---- what is asked for -----------------------------------------------------------------------

    def _read_claim(self, number: int, pools: list[Pool]) -> None:
        claim = self.claims[number]
        constraints = [(spec.requests, _Constraint(spec)) for spec in claim.spec.devices.constraints]
        total = 0
        for request in claim.spec.devices.requests:
            options = []
            for rank, (name, exact) in enumerate(request.options):
                device_class = self.classes.get(exact.device_class_name)
                if device_class is None:
                    raise AllocationError(f"request {name}: device class {exact.device_class_name} does not exist")
                own = [each for names, each in constraints if not names or request.name in names or name in names]
                options.append(Option(number, name, exact, device_class, None if request.exactly else rank, own))
                self._count(options[-1], pools)
            least = min((option.count for option in options), default=0)
            if total + least > MAX_CLAIM_DEVICES:
                raise AllocationError(
                    f"claim {claim.key}, request {request.name}: adding {least} devices exceeds the claim limit of "
                    f"{MAX_CLAIM_DEVICES}, with {total} already accounted for"
                )
            total += least
            self._requests.append(options)
        self._picks.append([])

    def _count(self, option: Option, pools: list[Pool]) -> None:
        request = option.request
        if request.allocation_mode in {EXACT_COUNT, ""}:
            option.count = max(request.count, 1)
            return
        if request.allocation_mode != ALL_DEVICES:
            raise self._error(option, f"unsupported count mode {request.allocation_mode}")
        option.everything = []
        for pool in pools:
            if pool.flaw:
                name = "/".join(pool.id)
                raise self._error(option, f"asks for all devices, but resource pool {name} is currently {pool.flaw}")
            option.everything += [
                (pool, offer)
                for offer in pool.offers
                if self._is_selected(option, offer) and consumption(request, offer.device) is not None
            ]
        option.count = len(option.everything)

    def _error(self, option: Option, text: str) -> AllocationError:
        name = option.name.rpartition("/")[2]
        return AllocationError(f"claim {self.claims[option.claim].key}, request {name}: {text}")

    def _is_selected(self, option: Option, offer: Offer) -> bool:
        return (
            self._satisfies(option, offer, option.device_class.spec.selectors)
            and self._satisfies(option, offer, option.request.selectors)
            and offer.is_reachable(self.node)
        )

    def _satisfies(self, option: Option, offer: Offer, selectors: tuple[DeviceSelector, ...]) -> bool:
        for number, selector in enumerate(selectors):
            try:
                if not offer.satisfies("" if selector.cel is None else selector.cel.expression):
                    return False
            except (cel.CompileError, cel.EvaluationError) as failure:
                owner = f"claim {self.claims[option.claim].key}"
                if selectors is option.device_class.spec.selectors:
                    owner = f"class {option.device_class.metadata.name}"
                what = ": CEL compile" if isinstance(failure, cel.CompileError) else f" on device {offer}: CEL runtime"
                raise AllocationError(f"{owner}: selector #{number}{what} error: {failure}") from None
        return True

    # ---- the search ------------------------------------------------------------------------------

    def _satisfy(self, position: int) -> bool:
        """Find devices for the requests from `position` on."""
        if position == len(self._requests):
            return True
        options = self._requests[position]
        too_many = 0
        for option in options:
            try:
                if option.count + len(self._picks[option.claim]) > MAX_CLAIM_DEVICES:
                    raise _TooManyError  # noqa: TRY301 - handled like that of a later request
                if option.count and self._choose(position, option, option.count, 0):
                    return True
            except _TooManyError:
                too_many += 1
        # Other devices for an earlier request cannot help, unless that belongs to another claim.
        if options and too_many == len(options) and (not options[0].claim or self._picks[options[0].claim]):
            raise _TooManyError
        return False

    def _choose(self, position: int, option: Option, needed: int, start: int) -> bool:
        """Find `needed` more devices for an option, from the offer `start` on, then those of later requests."""
        if not needed:
            return self._satisfy(position + 1)
        offers = self._offers if option.everything is None else option.everything[: start + 1]
        for at in range(start, len(offers)):
            pool, offer = offers[at]
            if not self._is_open(option, offer) or not self._take(option, pool, offer):
                continue
            try:
                if self._choose(position, option, needed - 1, at + 1):
                    return True
            except _TooManyError:
                self._put_back(option)
                raise
            self._put_back(option)
            if needed > 1 and sum(self._is_open(option, later) for _, later in offers[at + 1 :]) < needed:
                break
        return False

    def _is_open(self, option: Option, offer: Offer) -> bool:
        """Whether the device is free and of the wanted kind."""
        request = option.request
        if request.admin_access:
            if any(pick.offer is offer and pick.share is None for pick in self._picks[option.claim]):
                return False
        elif offer.id in self.index.taken or offer.id in self._taken:
            return False
        return self._is_selected(option, offer) and (not offer.taints or offer.is_tolerated(request.tolerations))

    def _take(self, option: Option, pool: Pool, offer: Offer) -> bool:
        """Choose an open device, if its capacity, the pool's counters and the constraints allow it."""
        self.steps -= 1
        if self.steps < 0:
            raise OutOfStepsError
        device = offer.device
        share = consumption(option.request, device)
        if share is None:
            return False
        pick = Pick(option, offer, share if device.allow_multiple_allocations else None)
        # A shared device draws on its counters once.
        if offer.counters and (pick.share is None or not (offer.id in self.index.shares or offer.id in self._shares)):
            pick.counters = self._remaining(pool)
            if any(left < offer.counters.get(key, 0) for key, left in pick.counters.items()):
                return False
        values = [value for each in option.constraints if (value := each.value_of(offer)) is not None]
        if len(values) < len(option.constraints):
            if option.everything is not None:
                text = f"cannot add device {offer} because a claim constraint would not be satisfied"
                raise self._error(option, text)
            return False
        if not self._has_room(offer, share):
            return False
        for constraint, value in zip(option.constraints, values, strict=True):
            constraint.values.append(value)
        self._picks[option.claim].append(pick)
        self._account(pick, 1)
        return True

    def _put_back(self, option: Option) -> None:
        self._account(self._picks[option.claim].pop(), -1)
        for constraint in option.constraints:
            constraint.values.pop()

    def _account(self, pick: Pick, sign: int) -> None:
        offer = pick.offer
        add_to(self._taken if pick.share is None else self._shares, offer.id, sign)
        for name, amount in (pick.share or {}).items():
            add_to(self._consumed, (offer.id, name), sign * amount)
        if pick.counters is not None:
            for key, amount in offer.counters.items():
                pick.counters[key] -= sign * amount

    def _has_room(self, offer: Offer, share: dict[str, int]) -> bool:
        if offer.id not in self.index.shares and offer.id not in self._shares:
            return True
        return all(
            amount + self.index.consumed.get((offer.id, name), 0) + self._consumed.get((offer.id, name), 0)
            <= parse_quantity(offer.device.capacity[name].value)
            for name, amount in share.items()
        )

    def _remaining(self, pool: Pool) -> Counters:
        found = self._counters.get(pool.id)
        if found is None:
            found = self._counters[pool.id] = dict(pool.counters)
            for offer in (*pool.offers, *pool.elsewhere):
                if self.index.is_allocated(offer.id):
                    for key, amount in offer.counters.items():
                        found[key] -= amount
        return found
