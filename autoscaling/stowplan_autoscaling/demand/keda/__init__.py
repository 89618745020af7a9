"""KEDA: activation and cool-down on top of an HPA, and external metrics for it.

`poll` decides without doing anything; `Keda` runs it in virtual time. docs/contributing/architecture/demand.md shows
where the values come from.
"""
