"""Simulate a cluster and its autoscalers in virtual time, and turn the runs into verdicts, advice and reports.

The simulated scheduler is ``stowplan_scheduler`` itself. The package reads inputs, writes results and patches, and
starts processes for its runs, but contacts neither a Kubernetes API server nor Prometheus.
"""
