"""Check a change without a replay: its objects, its next rollout and the rebuilt cluster."""
