"""Reads a Simulation and the files that it names. The entry point is `load.load_simulation`."""
