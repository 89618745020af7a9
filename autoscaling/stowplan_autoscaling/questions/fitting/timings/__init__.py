"""Measure how long the real nodes took to come and to go, from what pods saw.

A measured time replaces a default of the simulator, and never a setting that the cluster or the user states.
"""
