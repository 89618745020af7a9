"""Rehearses faults on a Simulation: writes a candidate for each drill, has the engine run it, and judges the result."""
