"""Find the reasons to distrust a snapshot or its history."""
