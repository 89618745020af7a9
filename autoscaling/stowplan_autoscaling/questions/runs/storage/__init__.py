"""The stored records of a comparison, and the results directory that they are written to."""
