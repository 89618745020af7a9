"""Combine the runs of all candidates into one report."""
