"""Bill each pod for what it held of the node that it ran on. Nothing is simulated."""
