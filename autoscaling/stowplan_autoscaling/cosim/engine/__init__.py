"""This package connects the cluster, the HPA loop and the node loop in one run.

The wiring belongs here, with what observes a run and finds the causes of its results.
"""
