"""This package finds the causes behind the results of a run. It only observes, and never changes a decision."""
