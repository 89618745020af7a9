"""Fit message queues and their workers."""
