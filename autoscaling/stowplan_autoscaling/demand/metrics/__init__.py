"""This package models the path from what pods use to what an autoscaler sees.

The kubelet's housekeeping, metrics-server, and a simulated Prometheus with its adapter belong here, each with its
delay.
"""
