"""Try the fixes that an answer offers, and store those that work."""
