"""Reads a cluster's history from Prometheus, or from a store with its query API."""
