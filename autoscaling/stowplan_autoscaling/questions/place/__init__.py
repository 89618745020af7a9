"""Places the pods of a cluster with one scheduler configuration, to the end, and measures what came of it."""
