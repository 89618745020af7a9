"""This package has the pydantic models of a Simulation's spec, its node pools included.

A field that a run reads belongs here, while the checks that need other files are in `cosim.loading`.
"""
