"""This package turns what happens in a run into its results."""
