"""Keep each request line within the 8 KiB that nginx and Apache accept by default.

A long query is asked in parts, with GET. POST is the last resort, because the API server's proxy needs another RBAC
permission for it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Final
from urllib.parse import quote

import requests

from stowplan_autoscaling.questions.fitting.history import Series

_LONGEST: Final = 8000
"""The URL and the query may have this many bytes. The rest is for the method, the API's path, times and protocol."""


def fits(url: str, query: str) -> bool:
    """Return whether a query to the server at `url` can be sent with GET."""
    return len(url) + len(quote(query, safe="")) <= _LONGEST


class Session(requests.Session):
    """A session with the server at `url` that moves a query into the body if it does not fit the request line."""

    def __init__(self, url: str) -> None:
        super().__init__()
        self._url = url

    def prepare_request(self, request: requests.Request) -> requests.PreparedRequest:
        """Choose the method, before the request is signed."""
        if not fits(self._url, request.params["query"]):
            request.method, request.data, request.params = "POST", request.params, {}
        return super().prepare_request(request)


def in_parts(
    facts: Iterable[str], is_short: Callable[[Sequence[str]], bool], ask: Callable[[Sequence[str]], list[Series]]
) -> list[Series]:
    """Ask for as many facts at a time as a short query holds. Return the series in the order of a single answer."""
    parts: list[list[str]] = []
    for fact in facts:
        if parts and is_short([*parts[-1], fact]):
            parts[-1].append(fact)
        else:
            parts.append([fact])
    found = [series for part in parts for series in ask(part)]
    return sorted(found, key=lambda series: sorted(series.labels.items()))
