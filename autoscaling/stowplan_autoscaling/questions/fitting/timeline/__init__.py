"""Rewind the snapshot to the start of the window, and find what changed during it."""
