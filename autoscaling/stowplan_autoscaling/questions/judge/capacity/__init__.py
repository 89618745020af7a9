"""How workloads are scaled, what bounds them, and what a change takes away of that."""
