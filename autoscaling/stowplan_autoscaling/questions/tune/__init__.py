"""This package searches the requests, HPA settings and cluster settings of a Simulation, for `stowplan tune`.

The rules of sizing, the search and the confirmation of its advice belong here.
"""
