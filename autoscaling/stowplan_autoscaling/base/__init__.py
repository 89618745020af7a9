"""This package has the tools that every layer uses, and simulates no part of Kubernetes.

The virtual clock, the named random streams and the parts of all printed text belong here.
"""
