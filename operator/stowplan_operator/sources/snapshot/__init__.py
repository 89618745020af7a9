"""This package reads everything that a simulation needs from a cluster, without writing to it."""
