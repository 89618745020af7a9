"""Write an edit of a node group as the commands of its provider."""
