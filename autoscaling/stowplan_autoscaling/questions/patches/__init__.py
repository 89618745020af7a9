"""This package writes an edit as files that users apply.

Patches, their undo, a provider's commands and the merge into a repository belong here.
"""
