"""Reduce weeks of usage to the figures that `stowplan tune` sizes containers from."""
