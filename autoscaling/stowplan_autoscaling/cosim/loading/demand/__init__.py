"""Read the load, the timeline and the recording that a Simulation names."""
