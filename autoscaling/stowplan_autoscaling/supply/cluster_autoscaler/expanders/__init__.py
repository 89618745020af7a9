"""Expanders choose one of several ways to scale up."""

from .base import Option, PodPrices
from .chain import ExpanderChain, ExpanderContext

__all__ = ["ExpanderChain", "ExpanderContext", "Option", "PodPrices"]
