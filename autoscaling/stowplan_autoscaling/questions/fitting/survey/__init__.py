"""Add to the survey of a snapshot: its symptoms, its last usage and its other schedulers."""
