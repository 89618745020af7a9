"""Questions that later layers ask of a loaded Simulation."""
