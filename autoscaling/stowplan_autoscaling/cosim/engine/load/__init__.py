"""This package computes what pods use, and what their nodes and limits let them have."""
