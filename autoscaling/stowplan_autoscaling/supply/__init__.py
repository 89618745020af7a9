"""This package is the node loop: Karpenter, the Cluster Autoscaler or a NodePool adds and removes nodes.

Their decisions, the pools and the simulated cloud provider belong here, and none of it imports `demand`.
"""
