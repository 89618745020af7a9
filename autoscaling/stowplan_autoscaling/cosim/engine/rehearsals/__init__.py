"""Show a cluster after its pods or nodes were replaced, without a replay of its load."""
