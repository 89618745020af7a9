"""--set and --patch: changes that are given as edits of the objects that a cluster already has."""
