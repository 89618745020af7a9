"""Turn the objects as they were read into those that a run begins with."""
