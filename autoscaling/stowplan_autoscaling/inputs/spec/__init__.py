"""This package has the pydantic models of the kinds Simulation and NodePool.

A field that users write belongs here, while the checks that need other files are in `cosim.loading`.
"""
