"""This package places the pods of a cluster with one scheduler configuration, for `stowplan simulate`.

That placement, which has no load and no autoscaler, belongs here with its measures.
"""
