"""The report of a comparison: one HTML file to show to others."""
