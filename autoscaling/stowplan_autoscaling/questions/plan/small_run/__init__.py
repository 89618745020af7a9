"""Answer a small change by running only the workloads that it can reach.

docs/reference/rules/small-run.md states the rules.
"""
