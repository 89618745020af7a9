"""This package runs the NodePools, and reports their status and metrics.

The watches and the timing of scans belong here, and `engine` has what one scan decides and does.
"""
