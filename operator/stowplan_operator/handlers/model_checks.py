"""Whether a NodePool or a Simulation could be simulated: checked as `stowplan simulate` checks it.

A check may build a cluster of many thousand nodes, so it runs in a process of its own, with little memory and little
time (`model_checking`). That process is this module:

    echo '{"kind": "NodePool", "name": "spot", "spec": {...}}' | python -m stowplan_operator.handlers.model_checks

It prints {"field": ..., "message": ...} if something is wrong, and {} if not.
"""

from __future__ import annotations

import json
import resource
import sys
from collections.abc import Mapping
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.load import check_simulation, parse_simulation
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_operator.handlers.node_pools.engine.definition import checked
from stowplan_operator.handlers.simulations.runner.files import OwnFiles

from .names import API_VERSION, NODE_POOL, SIMULATION
from .observed import mapping
from .profiles.choosing import ProblemError

MEMORY_BYTES: Final = 2 << 30
"""A simulation of 5,000 nodes and 100,000 pods takes less."""
CPU_SECONDS: Final = 60


class NoFiles(OwnFiles):
    """A custom resource has no files beside it, and those of the operator are none of its business."""


def check_model(kind: str, name: str, spec: Mapping[str, Any]) -> None:
    """Raises ProblemError that names the field."""
    try:
        if kind == NODE_POOL:
            checked(name, spec)
        elif mapping(spec.get("run")).get("live") is not None:
            # The rest depends on the cluster, and is checked by each run.
            parse_simulation(_document(SIMULATION, name, spec))
        else:
            check_simulation(_document(SIMULATION, name, spec), NoFiles())
    except FieldError as error:
        raise _problem(InputError.of("", "", error)) from None
    except InputError as error:
        raise _problem(error) from None
    except RecursionError:
        raise ProblemError("spec", "nests too deep") from None


def _problem(error: InputError) -> ProblemError:
    """The finding with its field. `source` is the place of an object that stands inside of the custom resource."""
    place = error.source.removeprefix(": ")
    if place:
        parts = (error.object, error.field, error.message)
        return ProblemError(place, ": ".join(part for part in parts if part))
    message = f"{error.object}: {error.message}" if error.object else error.message
    return ProblemError(error.field or "spec", message)


def _document(kind: str, name: str, spec: Mapping[str, Any]) -> dict[str, Any]:
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec}


def main() -> None:
    """One object from standard input, one answer to standard output."""
    resource.setrlimit(resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES))
    resource.setrlimit(resource.RLIMIT_CPU, (CPU_SECONDS, CPU_SECONDS))
    asked = json.load(sys.stdin)
    try:
        check_model(asked["kind"], asked["name"], asked["spec"])
    except ProblemError as problem:
        print(json.dumps({"field": problem.field, "message": problem.message}))
    else:
        print("{}")


if __name__ == "__main__":
    main()
