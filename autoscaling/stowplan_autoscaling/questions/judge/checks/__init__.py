"""The rules of harm that need no replay: for the objects of a change, its next rollout and the rebuilt cluster."""
