"""This class places the pods of a cluster with one scheduler configuration, as `stowplan simulate` does."""

from stowplan_autoscaling.questions.place.run import Placement

__all__ = ["Placement"]
