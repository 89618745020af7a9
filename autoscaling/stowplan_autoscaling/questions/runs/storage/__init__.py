"""The stored records of a comparison, and how they are written."""
