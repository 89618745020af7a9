"""Price a change that is too small for the node count to show. docs/rules/monthly-cost.md states the rules."""
