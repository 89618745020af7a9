"""Dynamic resource allocation without the scheduling framework: which devices exist, which are taken, which fit."""
