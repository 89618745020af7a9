"""Live node pools: the simulation's Cluster Autoscaler engine, run against a real cluster.

`controller` is the entry point. It has no clock of its own and talks to the API server through one `Caller`, so the
fault simulation runs the same code as the operator. See docs/contributing/architecture/operator.md.
"""
