"""Record which prices of a simulation come from the built-in rates, and say so in one line."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from stowplan_autoscaling.inputs.prices.book import DEFAULT_CURRENCY
from stowplan_autoscaling.inputs.prices.hardware import cloud_of
from stowplan_autoscaling.inputs.prices.rates import cloud_rates
from stowplan_autoscaling.inputs.spec.errors import some_of


@dataclass(frozen=True, slots=True, kw_only=True)
class Estimation:
    """The instance types whose on-demand price is estimated, and what the estimates rest on."""

    places: Mapping[str, str] = field(default_factory=dict)
    """The region or zone of each such type, or an empty string if none is known."""
    flat: frozenset[str] = frozenset()
    """The types whose price rests on the flat rates."""
    scaled: frozenset[str] = frozenset()
    """The types whose price is scaled to the stated prices."""
    currency: str = DEFAULT_CURRENCY

    def basis(self, instance_type: str) -> str:
        """Return the words for the rates that a type's price comes from."""
        cloud, place = cloud_of(instance_type), self.places[instance_type]
        if instance_type in self.flat:
            text = "flat rates per vCPU and GiB"
        else:
            text = f"list prices of {cloud_rates()[cloud].month}"
        if instance_type in self.scaled:
            return f"{text}, scaled to your other prices"
        if cloud:
            rates = cloud_rates()[cloud]
            region = rates.region_of(place)
            text += f" in {region}" if region else f" in {rates.home}, as the region is not known"
        return text if self.currency == DEFAULT_CURRENCY else f"{text}, not converted to {self.currency}"


def estimated_from(estimations: Collection[Estimation]) -> str:
    """Return the words that follow "estimated from", or an empty string if all on-demand prices are stated."""
    types_by_basis: dict[str, set[str]] = {}
    for estimation in estimations:
        for name in sorted(estimation.places):
            named = types_by_basis.setdefault(estimation.basis(name), set())
            if name in estimation.flat or name in estimation.scaled:
                named.add(name or "nodes without a type")
    return ", and from ".join(
        f"{basis} (for {some_of(sorted(names), 2)})" if names else basis for basis, names in types_by_basis.items()
    )
