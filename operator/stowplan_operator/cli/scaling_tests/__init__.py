"""This package runs a scaling test against a real cluster, for `stowplan check`.

Its steps of load, its PromQL expectations and its cleanup belong here.
"""
