"""The reference to a workload, and the named sets of workload kinds."""

from __future__ import annotations

from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WorkloadKind, kinds_that, simulated_kind, traits_of

CONVERTED: Final = kinds_that(lambda kind: kind.runs_as)
"""These kinds become others when they are loaded. The sets below are of the kinds that a run has."""
REPLICATED: Final = kinds_that(lambda kind: kind.has_replicas and not kind.runs_as)
"""These kinds have spec.replicas."""
AUTOSCALED: Final = kinds_that(lambda kind: kind.has_replicas and kind.group == "apps")
"""A run can autoscale these kinds. It has no controller for a ReplicationController."""
SERVICES: Final = kinds_that(lambda kind: kind.serves_load and not kind.runs_as)
"""These kinds have replicas and replace their pods when their template changes."""
ROLLING: Final = kinds_that(lambda kind: kind.rolls_out and not kind.runs_as)
"""These kinds replace their pods when their template changes."""
ORDERED: Final = kinds_that(lambda kind: kind.has_stable_names and not kind.runs_as)
"""The pods of these kinds keep their names and claims."""
POD_OWNERS: Final = kinds_that(lambda kind: kind.owns_pods and not kind.runs_as)
"""These kinds are the direct owners of long-running pods."""
APPS: Final = kinds_that(lambda kind: kind.group == "apps")
"""The kinds of the API group apps, which need a selector and a template."""
LONG_RUNNING: Final = kinds_that(lambda kind: not kind.runs_once and not kind.runs_as)
"""The pods of these kinds run until something removes them."""
JOBS: Final = kinds_that(lambda kind: kind.runs_once and kind.group == "batch")
BATCH: Final = kinds_that(lambda kind: kind.runs_once)
"""The pods of these kinds run to completion."""


class Key(NamedTuple):
    """A Key names an object. Stored results hold `str(key)`, as in "Deployment shop/web"."""

    kind: str
    namespace: str
    name: str

    @classmethod
    def of(cls, kind: str, namespace: str, name: str) -> Key:
        """Return the key that an object with this API kind has in a run."""
        return cls(simulated_kind(kind), namespace, name)

    @classmethod
    def parse(cls, text: str) -> Key:
        """Return the key of a name in stored results, such as "Deployment shop/web" or "NodePool default"."""
        kind, _, path = text.partition(" ")
        if "/" not in path:
            return cls(kind, "", path)
        namespace, _, name = path.partition("/")
        return cls(kind, namespace, name)

    def __str__(self) -> str:
        return f"{self.kind} {self.path}"

    @property
    def simulated(self) -> Key:
        """Return the key that this object has in a run."""
        return Key.of(*self)

    @property
    def traits(self) -> WorkloadKind:
        """Return the traits of its kind."""
        return traits_of(self.kind)

    @property
    def path(self) -> str:
        """Return namespace/name, or only the name of a cluster-scoped object."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    @property
    def full_path(self) -> str:
        """Return kind/namespace/name, which names a workload in a metric if `path` is ambiguous."""
        return f"{self.kind}/{self.path}"

    @property
    def target(self) -> dict[str, str]:
        """Return the reference to this object that a Simulation uses."""
        return {"kind": self.kind, "namespace": self.namespace, "name": self.name}


def runs_on_every_node(workload: str) -> bool:
    """Return whether a workload's pods come with the nodes, and so are part of a node's price."""
    return Key.parse(workload).traits.runs_on_every_node
