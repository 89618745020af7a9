"""This package turns objects and runs into a verdict and a cost.

Each check for harm belongs here, and so do the detectors of what is wrong today.
"""
