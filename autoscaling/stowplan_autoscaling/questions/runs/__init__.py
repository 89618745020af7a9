"""Make, measure and store runs."""
