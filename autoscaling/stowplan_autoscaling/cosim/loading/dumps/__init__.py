"""Make the objects of a real cluster fit to resume in a run."""
