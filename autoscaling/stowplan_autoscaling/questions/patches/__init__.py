"""Write an edit as a patch and its undo, or merge it into a repository."""
