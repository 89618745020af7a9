"""Places the pods of a cluster with one scheduler configuration, to the end, and measures what came of it.

    placement = Placement(cluster, config, PlacementOptions(seed=1))
    outcome = placement.run()
    report = measure(outcome, name="default", shape=None)

Virtual time: nothing here waits, reads a clock or does IO.
"""

from stowplan_autoscaling.questions.place.run import Placement

__all__ = ["Placement"]
