"""Fit the nodes of the window: their number, prices, zones, boot times and losses."""
