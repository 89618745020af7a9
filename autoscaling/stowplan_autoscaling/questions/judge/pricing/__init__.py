"""Price a change of workloads by its nodes or its requests. docs/reference/rules/monthly-cost.md states the rules."""
