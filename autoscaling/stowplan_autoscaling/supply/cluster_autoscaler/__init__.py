"""This package makes the decisions of the Cluster Autoscaler.

Its rules for which node group to grow and which nodes to remove belong here, while `supply.loops` carries them out.
"""
