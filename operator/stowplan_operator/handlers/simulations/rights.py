"""This module has the RBAC rules of each way to run a Simulation. A missing one fails that run, not the operator."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.loading.schema.kinds import LISTED_KINDS
from stowplan_operator.api.rights import Right, Scope

SIMULATION_TTL: Final = (Right(scope=Scope.CLUSTER, group="stowplan.io", resource="simulations", verb="delete"),)
"""This permission is always granted, for ttlSecondsAfterFinished."""

SNAPSHOT: Final = tuple(
    Right(scope=Scope.CLUSTER, group=kind.group, resource=kind.plural, verb="list", name=kind.name)
    for kind in LISTED_KINDS
)
"""The operator and the Jobs' ServiceAccount stowplan-simulation need these to read the cluster in a live run."""

SIMULATION_LIVE: Final = (
    *SNAPSHOT,
    # These reviews decide who may read the report of a live run.
    Right(scope=Scope.CLUSTER, group="authentication.k8s.io", resource="tokenreviews", verb="create"),
    Right(scope=Scope.CLUSTER, group="authorization.k8s.io", resource="subjectaccessreviews", verb="create"),
)
"""The operator needs these permissions with --simulation-live."""

SIMULATION_JOBS: Final = (
    *(
        Right(scope=Scope.OWN, group="batch", resource="jobs", verb=verb)
        for verb in ("create", "get", "list", "delete")
    ),
    Right(scope=Scope.OWN, group="", resource="secrets", verb="create"),
    Right(scope=Scope.OWN, group="", resource="events", verb="list"),
)
"""The operator needs these permissions with --simulation-jobs."""
