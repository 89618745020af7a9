"""Merge advice into the files of a repository, and prove the result by rendering it."""
