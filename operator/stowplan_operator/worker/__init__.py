"""This package is a live scheduler, which runs the scheduler core against a cluster.

The machine that decides without I/O belongs here, and so does the shell that watches and writes for it.
"""
