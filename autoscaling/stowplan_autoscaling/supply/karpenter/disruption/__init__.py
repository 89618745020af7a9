"""Which nodes Karpenter takes away, and what it puts in their place."""
