"""Price a change of workloads by its nodes or its requests. docs/rules/monthly-cost.md states the rules."""
