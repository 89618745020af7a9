"""What the operator's admin allows node pools to do. A NodePool can ask for no more than this."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path
from typing import Final

SWITCH: Final = "stowplan-pools"
"""The ConfigMap in the operator's namespace that pauses all pools."""

_TARGET: Final = re.compile(r"([a-z0-9]+)\.([a-z0-9][-a-z0-9.]*)/([-a-z0-9]*)/(\*|[a-z0-9][-a-z0-9.]*)")


@dataclass(frozen=True, slots=True)
class AllowedTarget:
    """One --allow-scale-target. `name` "*" allows every object of the resource in the namespace."""

    resource: str
    group: str
    namespace: str
    name: str

    @classmethod
    def parse(cls, text: str) -> AllowedTarget:
        """From RESOURCE.GROUP/NAMESPACE/NAME. Raises ValueError."""
        found = _TARGET.fullmatch(text)
        if found is None:
            example = "machinedeployments.cluster.x-k8s.io/fleet/md-0"
            raise ValueError(f'"{text}" is not RESOURCE.GROUP/NAMESPACE/NAME, as in {example}')
        return cls(*found.groups())


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolSettings:
    """The operator's flags for pools. `scan_interval`: nanoseconds."""

    scan_interval: int = 10 * 10**9
    targets: tuple[AllowedTarget, ...] = ()
    management_kubeconfig: Path | None = None
    kwok: bool = False
    kwok_taint: bool = True
    max_kwok_nodes: int = 1000

    def allowed_resources(self, group: str, namespace: str, name: str) -> frozenset[str]:
        """The resources of an API group whose object of that name may be scaled."""
        return frozenset(
            each.resource
            for each in self.targets
            if (each.group, each.namespace) == (group, namespace) and each.name in {"*", name}
        )
