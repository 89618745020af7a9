"""The report of a comparison: one HTML file to show to others."""

from __future__ import annotations

from .write import write_report

__all__ = ["write_report"]
