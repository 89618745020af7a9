"""This package runs the groups of scheduler workers, as child processes or as Deployments.

Starting, updating and stopping a worker belongs here, and what it does then is in `stowplan_operator.worker`.
"""
