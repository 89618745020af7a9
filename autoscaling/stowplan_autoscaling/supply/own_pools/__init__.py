"""This package has what a stowplan.io NodePool adds to the Cluster Autoscaler's decisions.

A rule belongs here if it holds both in the operator and in a simulation.
"""
