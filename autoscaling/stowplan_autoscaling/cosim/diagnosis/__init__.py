"""Finds the causes behind the results of a run. Everything here only watches: it never changes a decision."""
