"""The Cluster Autoscaler's flags that earlier releases lack, or for which they have other defaults.

They come from config/flags/flags.go and main.go of kubernetes/autoscaler, at every tag
from 1.26 to 1.36. tests/conformance/cluster-autoscaler/check_defaults.py compares the tables with a clone.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.image_tags import release_of_image


class EarlierDefault(NamedTuple):
    """The value that a flag had before the release 1.`until`. The row can go when no supported cluster is older."""

    flag: str
    value: str
    until: int


EARLIER_DEFAULTS: Final = (
    EarlierDefault("expander", "random", until=33),
    # A kube-system pod without a budget kept its node for ever.
    EarlierDefault("blocking-system-pod-distruption-timeout", "876000h", until=33),
    EarlierDefault("cordon-node-before-terminating", "false", until=34),
    EarlierDefault("frequent-loops-enabled", "false", until=35),
    EarlierDefault("enable-dynamic-resource-allocation", "false", until=35),
)

_ADDED: Final = {
    (27, 1): "force-ds max-allocatable-difference-ratio max-free-difference-ratio memory-difference-ratio "
    "scale-down-unready-enabled skip-nodes-with-custom-controller-pods",
    (29, 0): "startup-taint status-taint",
    (29, 2): "scale-down-delay-type-local",
    (30, 0): "frequent-loops-enabled",
    (32, 0): "enable-dynamic-resource-allocation force-delete-unregistered-nodes",
    (33, 0): "blocking-system-pod-distruption-timeout",
    (35, 0): "allowed-scheduler-names max-node-startup-time scale-from-unschedulable",
    (36, 0): "fastpath-binpacking-enabled salvo-scale-up scaleup-simulation-for-skipped-node-groups-enabled "
    "startup-taint-prefix",
}
FIRST_RELEASES: Final = {flag: release for release, flags in _ADDED.items() for flag in flags.split()}
"""The minor and the patch version of the first release with each simulated flag that 1.26.0 lacks."""

_OF_KUBERNETES: Final = (1, 10, 0), (2, 0, 0)
"""A tag outside this range is a number of the user's own."""


def _release_of(image: str) -> tuple[int, int] | None:
    release, (first, end) = release_of_image(image), _OF_KUBERNETES
    return release[1:] if release is not None and first <= release < end else None


def earlier_defaults(image: str) -> dict[str, str]:
    """Return the flags whose default in that image is not today's. An image without a version in its tag has none."""
    release = _release_of(image)
    return {row.flag: row.value for row in EARLIER_DEFAULTS if release and release < (row.until, 0)}


def later_flags(image: str) -> dict[str, str]:
    """Return the flags that an image lacks, each with its first release, such as "1.35" or "1.29.2"."""
    release = _release_of(image)
    return {
        flag: f"1.{minor}.{patch}" if patch else f"1.{minor}"
        for flag, (minor, patch) in FIRST_RELEASES.items()
        if release and release < (minor, patch)
    }
