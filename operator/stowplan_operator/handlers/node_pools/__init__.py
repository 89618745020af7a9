"""Run the NodePools, and report their status and metrics."""
