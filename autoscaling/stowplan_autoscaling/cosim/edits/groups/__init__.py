"""Check the edits of node groups and of the Cluster Autoscaler, and give them to a run."""
