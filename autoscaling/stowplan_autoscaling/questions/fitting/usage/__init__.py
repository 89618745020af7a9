"""Fit the CPU and memory that long-running workloads use."""
