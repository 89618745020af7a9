"""This package turns objects and runs into a verdict and a cost.

A new harm belongs in `checks`, or in `verdicts` if only a run shows it, and a fault of the real cluster in `today`.
"""
