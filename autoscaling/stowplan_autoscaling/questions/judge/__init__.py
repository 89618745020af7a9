"""Turn runs into a verdict and a cost."""
