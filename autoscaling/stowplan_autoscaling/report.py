"""This function writes the report of a comparison, which is one HTML file to show to others."""

from stowplan_autoscaling.questions.report.write import write_report

__all__ = ["write_report"]
