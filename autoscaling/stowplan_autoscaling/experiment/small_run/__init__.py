"""Answer a small change by running only the workloads that it can reach. docs/rules/small-run.md states the rules."""
