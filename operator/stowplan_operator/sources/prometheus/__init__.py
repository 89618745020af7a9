"""This package reads a cluster's history from Prometheus, or from a store with its query API.

Its discovery, the client and the PromQL queries of a history belong here.
"""

from __future__ import annotations

from .client import Client
from .discovery import find_prometheus, proxy_endpoint
from .endpoint import Credentials, Endpoint, PrometheusError, QueryError, SettingsError, direct_endpoint
from .reading import latest_end, read_history

__all__ = [
    "Client",
    "Credentials",
    "Endpoint",
    "PrometheusError",
    "QueryError",
    "SettingsError",
    "direct_endpoint",
    "find_prometheus",
    "latest_end",
    "proxy_endpoint",
    "read_history",
]
