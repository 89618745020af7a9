"""This package models how the pods of a node compete for its CPU and its memory.

QoS classes, throttling, evictions and OOM kills belong here.
"""
