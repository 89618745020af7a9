"""Fit Jobs and the other pods that run once."""
