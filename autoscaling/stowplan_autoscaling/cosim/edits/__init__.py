"""Edits of users' objects: how they are made, tried in a run, written as patches, and undone."""
