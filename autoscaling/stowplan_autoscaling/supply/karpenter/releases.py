"""What the releases of Karpenter's core decide differently, and which core an image has.

The rules come from pkg/controllers/disruption and pkg/controllers/provisioning/scheduling at each named tag, and the
cores from the go.mod of aws/karpenter-provider-aws.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

from stowplan_autoscaling.inputs.image_tags import Release, release_of_image


@dataclass(frozen=True, slots=True, kw_only=True)
class CoreRules:
    """The decisions that depend on the release. The defaults are those of 1.15.2."""

    orders_by_saving: bool = True
    """Consolidation begins with the node that saves the most per disruption, and not with the least disruptive one."""
    spreads_within_affinity: bool = False
    """A spread constraint counts only the domains of pools that the pod's selector and required affinity allow."""
    pins_unavailable_spot: bool = True
    """A replacement that may be spot or on-demand is pinned to spot even if no spot offering can be launched."""


DEFAULT_RULES: Final = CoreRules()

_RULES_SINCE: Final = {
    (0, 0, 0): CoreRules(orders_by_saving=False),
    (1, 14, 0): DEFAULT_RULES,
    (1, 14, 5): CoreRules(orders_by_saving=False),
    (1, 15, 0): DEFAULT_RULES,
    (1, 15, 3): CoreRules(orders_by_saving=False),
    (1, 16, 0): CoreRules(orders_by_saving=False, spreads_within_affinity=True, pins_unavailable_spot=False),
}
"""Each row holds from that release of the core until the next row."""

_AWS_CORES: Final[dict[Release, Release]] = {
    (1, 13, 1): (1, 13, 0),
    (1, 14, 4): (1, 14, 3),
    (1, 15, 2): (1, 15, 1),
    (1, 15, 3): (1, 15, 1),
}
"""The releases of the AWS provider whose core has another number."""

_AWS_IMAGE: Final = re.compile(r"(^|/)karpenter(/controller|-provider-aws(/controller)?)[:@]")
_AZURE_IMAGE: Final = re.compile(r"(^|/)aks/|\.azurecr\.io/")
"""The repository of Azure's provider also ends in karpenter/controller, and its tags have numbers of their own."""


def rules_of_core(core: Release) -> CoreRules:
    """Return the rules of a release of the core. One that is later than all rows gets the newest."""
    return _RULES_SINCE[max(first for first in _RULES_SINCE if first <= core)]


def rules_of_image(image: str) -> CoreRules:
    """Return the rules of AWS's Karpenter, from any registry. Other images, and those without a version, get 1.15.2."""
    release = release_of_image(image)
    if release is None or not _AWS_IMAGE.search(image) or _AZURE_IMAGE.search(image):
        return DEFAULT_RULES
    return rules_of_core(_AWS_CORES.get(release, release))
