"""Two weeks of each workload's load, from which the usual peak is found."""
