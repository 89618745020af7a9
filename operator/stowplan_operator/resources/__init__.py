"""This package defines the custom resources SchedulerProfile, NodePool and Simulation.

The models of their spec and status, their validation and their CRDs belong here, and `handlers` acts on them.
"""
