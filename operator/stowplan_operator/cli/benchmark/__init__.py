"""This package measures the speed of the scheduler core, for `stowplan bench`.

Its workloads and its timing belong here, and follow those with which kube-scheduler is measured beside it.
"""
