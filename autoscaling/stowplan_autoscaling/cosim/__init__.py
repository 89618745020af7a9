"""This package simulates demand, pods, controllers, scheduler, kubelets and autoscalers on one virtual clock.

All that one run needs belongs here: loading its Simulation, editing its objects, the engine and its results.
"""

from typing import TYPE_CHECKING

from stowplan_autoscaling.base.lazy import lazy_exports

if TYPE_CHECKING:
    from .engine.run import Run, run
else:
    # Importing `cosim.loading` runs this file, and must not load the engine.
    __getattr__ = lazy_exports(__name__, {".engine.run": "Run run"})

__all__ = ["Run", "run"]
