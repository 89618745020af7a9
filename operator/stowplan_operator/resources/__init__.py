"""This package defines the custom resources SchedulerProfile, NodePool and Simulation.

Their models, status, validation and CRDs belong here, except for the fields that a run reads, which come from
`stowplan_autoscaling.inputs.spec`.
"""
