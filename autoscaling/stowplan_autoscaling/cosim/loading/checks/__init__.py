"""Check that the parts of a Simulation fit together, such as a fault and the node pool that it names."""
