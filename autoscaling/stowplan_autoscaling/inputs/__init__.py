"""This package reads and checks users' files, and turns any fault in them into an InputError of one line.

Readers of manifests, dumps and tables belong here, with the models of a Simulation, prices, and what is known of each
cloud and workload kind.
"""

from __future__ import annotations

from .errors import InputError

__all__ = ["InputError"]
