"""The findings about a real cluster as it is today.

A detector reads the dump (`detectors.py` lists those), the survey of its nodes, or the history. `findings.py` puts
their findings together with those of runs, which only add causes.
"""
