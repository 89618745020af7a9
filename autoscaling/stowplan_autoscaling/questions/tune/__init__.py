"""This package searches the requests, HPA settings and cluster settings of a Simulation."""
