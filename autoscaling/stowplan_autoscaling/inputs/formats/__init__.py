"""Open files, and read or write YAML, JSON and CSV."""
