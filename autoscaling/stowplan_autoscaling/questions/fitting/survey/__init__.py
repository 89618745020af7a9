"""Add to the survey of a snapshot what its history shows, and the other schedulers that its pods name."""
