"""Scaling tests against a real cluster: steps of load, and PromQL expectations with deadlines. See docs/check.md."""
