"""Hold the resources of a pod or a node in an array."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.inputs.gpus import gpus_in, is_gpu
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import pod_requests

if TYPE_CHECKING:
    from stowplan_autoscaling.demand.load.series import Floats
    from stowplan_scheduler.objects import Pod

CPU: Final = 0
MEMORY: Final = 1
GPUS: Final = 2
PODS: Final = 3
COMPUTE: Final = slice(CPU, MEMORY + 1)
"""These are the positions in an array of amounts, which are cores, bytes and counts."""


def size_of(pod: Pod) -> Floats:
    """Return the cores, bytes and GPUs that a pod requests."""
    requests = pod_requests(pod, use_status=False, pod_level=True)
    return np.array([requests.get("cpu", 0), requests.get("memory", 0), gpus_in(requests)], np.float64) / NANOS


def amounts_of(resources: Mapping[str, object]) -> Floats:
    """Return the cores, bytes, GPUs and pods among a node's resources."""
    amounts = {name: parse_quantity(str(amount)) / NANOS for name, amount in resources.items()}
    gpus = sum(amount for name, amount in amounts.items() if is_gpu(name))
    return np.array([amounts.get("cpu", 0.0), amounts.get("memory", 0.0), gpus, amounts.get("pods", 0.0)])
