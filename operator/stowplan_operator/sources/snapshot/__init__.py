"""This package reads the objects that a simulation needs from a cluster, without writing to it.

The list of kinds, the redaction of secrets and the anonymizer belong here.
"""
