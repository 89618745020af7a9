"""Edits of node groups and of the Cluster Autoscaler: how a run takes them, and how a user makes them."""
