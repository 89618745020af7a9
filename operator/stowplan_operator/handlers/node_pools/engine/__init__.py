"""This package runs the simulation's Cluster Autoscaler against a real cluster, beginning with `controller`.

One scan of the pools belongs here, with no clock and only one `Caller` to the API server, so that the fault simulation
runs the same code.
"""
