"""This package reads a cluster's history from Prometheus, or from a store with its query API.

with Client(direct_endpoint("http://prometheus:9090", Credentials())) as client:    # raises PrometheusError
    history = read_history(client, start, end)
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
