"""What requests hide: pods of a node compete for its CPU and its memory.

`qos` reads a pod once; `cpu` and `memory` work on columns over all pods of all nodes. See
docs/contributing/architecture/demand.md.
"""
