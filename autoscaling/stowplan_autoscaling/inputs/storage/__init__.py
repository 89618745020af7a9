"""Volumes, claims and CSI drivers of an input."""
