"""This module makes paged list requests through the `kubernetes` package. It uses no method but GET."""

from __future__ import annotations

import importlib
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import urlencode

import msgspec
import urllib3
from tenacity import RetryCallState, Retrying, retry_if_exception_type, retry_if_result, wait_exponential

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.cosim.loading.schema.kinds import ObjectKind
from stowplan_autoscaling.cosim.results.message_phrases import without_urls
from stowplan_operator.api.call import Reply, reply_of
from stowplan_operator.api.connection import Connection, ConnectionSettingsError

PAGE_SIZE: Final = 500
"""One request lists this many objects, as with kubectl's --chunk-size."""

_ATTEMPTS: Final = 4
_THROTTLED_ATTEMPTS: Final = 11
"""Like client-go, repeat a request ten times if its answers have a Retry-After."""
_LONGEST_WAIT: Final = 300
"""The pauses between the attempts of one request take at most this many seconds."""
_BACKOFF: Final = wait_exponential(multiplier=0.25)
_LONGEST_QUOTE: Final = 400
_TIMEOUT: Final = urllib3.Timeout(connect=10, read=120)
_TRANSIENT: Final = frozenset({429, 500, 502, 503, 504})


class SnapshotError(Exception):
    """The cluster cannot be read. The message says why and holds no credential."""


class ForbiddenError(Exception):
    """RBAC does not allow listing this kind."""


class AbsentError(Exception):
    """The API server does not serve this kind."""


class UnlistedError(SnapshotError):
    """The API server answers with an error for this kind. `answer` quotes it."""

    def __init__(self, kind: ObjectKind, status: int, message: str) -> None:
        self.answer = f"HTTP {status}: {one_line(without_urls(message)[:_LONGEST_QUOTE])}"
        super().__init__(f"listing {kind.resource}: {self.answer}")


class OutOfTimeError(SnapshotError):
    """The deadline of a listing has passed."""


class _TransientError(SnapshotError):
    """This error is worth a retry."""


class _ListMeta(msgspec.Struct, rename={"token": "continue", "remaining": "remainingItemCount"}):
    token: str = ""
    remaining: int = 0


class Page(msgspec.Struct):
    """A Page is one answer: a page of a list, or a Status with a message."""

    kind: str
    metadata: _ListMeta = msgspec.field(default_factory=_ListMeta)
    items: list[dict[str, Any]] | None = None
    message: str = ""


class Lister:
    """A Lister lists the objects of one cluster."""

    def __init__(self, connection: Connection) -> None:
        rest: Any = importlib.import_module("kubernetes.client.rest")
        self._connection = connection
        # The typed API would build a model object for every field, which takes many times as long as the request.
        self._pool = rest.RESTClientObject(connection.client_configuration).pool_manager
        self._pool.connection_pool_kw["ssl_context"] = connection.ssl_context
        self._deadline: float | None = None

    def close(self) -> None:
        """Close the connections."""
        self._pool.clear()

    @contextmanager
    def until(self, deadline: float) -> Iterator[None]:
        """Within the block, requests end with OutOfTimeError at this time of the monotonic clock."""
        self._deadline = deadline
        try:
            yield
        finally:
            self._deadline = None

    def pages(self, kind: ObjectKind, field_selector: str = "") -> Iterator[tuple[str, Page]]:
        """Yield each page with the apiVersion of its items. Raises AbsentError, ForbiddenError, SnapshotError."""
        query = {"limit": str(PAGE_SIZE)}
        if selector := f"metadata.name={kind.name}" if kind.name else field_selector:
            query["fieldSelector"] = selector
        version, path, status, page = self._first(kind, query)
        while True:
            # The answer to an expired token has a new token, which continues the list at the newest state.
            if status != HTTPStatus.OK and not (status == HTTPStatus.GONE and page.metadata.token):
                raise UnlistedError(kind, status, page.message)
            yield kind.api_version(version), page
            if not page.metadata.token:
                return
            if status == HTTPStatus.GONE and page.metadata.token == query.get("continue"):
                raise UnlistedError(kind, status, page.message)
            query["continue"] = page.metadata.token
            status, page = self._get(path, query)

    def _first(self, kind: ObjectKind, query: dict[str, str]) -> tuple[str, str, int, Page]:
        failure = None
        for version in kind.versions:
            status, page = self._get(path := kind.path(version), query)
            if status == HTTPStatus.FORBIDDEN and kind.name:
                # A Role in the usual namespace is enough for the Cluster Autoscaler's ConfigMaps.
                status, page = self._get(path := kind.path(version, "kube-system"), query)
            if status == HTTPStatus.FORBIDDEN:
                # Authorization comes before routing: only discovery tells whether the kind exists.
                if not kind.group or self._serves(kind, version):
                    raise ForbiddenError
            elif status == HTTPStatus.OK:
                return version, path, status, page
            elif status != HTTPStatus.NOT_FOUND:
                # The version in which the objects are stored needs no conversion webhook.
                failure = failure or UnlistedError(kind, status, page.message)
        raise failure or AbsentError

    def _serves(self, kind: ObjectKind, version: str) -> bool:
        reply = self._retried(f"/apis/{kind.api_version(version)}")
        if reply.status == HTTPStatus.OK:
            return f'"{kind.plural}"'.encode() in reply.body
        return reply.status != HTTPStatus.NOT_FOUND

    def _get(self, path: str, query: dict[str, str]) -> tuple[int, Page]:
        reply = self._retried(f"{path}?{urlencode(query)}")
        status = reply.status
        try:
            return status, msgspec.json.decode(reply.body, type=Page)
        except msgspec.DecodeError:
            if status == HTTPStatus.OK:
                raise SnapshotError(f"{self._connection.server}: the answer to {path} is no Kubernetes list") from None
            return status, Page(kind="Status", message="the answer is no Kubernetes Status")

    def _retried(self, target: str) -> Reply:
        retrying = Retrying(
            retry=retry_if_exception_type(_TransientError) | retry_if_result(lambda reply: reply.status in _TRANSIENT),
            stop=self._gives_up,
            wait=lambda state: _retry_after(state) or _BACKOFF(state),
            retry_error_callback=lambda state: state.outcome and state.outcome.result(),
        )
        return retrying(self._request, target)

    def _gives_up(self, state: RetryCallState) -> bool:
        """Return whether a request has had its attempts, or the next one would come too late."""
        pause = _retry_after(state)
        if self._deadline is not None and time.monotonic() + pause > self._deadline:
            raise OutOfTimeError
        attempts = _THROTTLED_ATTEMPTS if pause else _ATTEMPTS
        return state.attempt_number >= attempts or state.idle_for + pause > _LONGEST_WAIT

    def _timeout(self) -> urllib3.Timeout:
        if self._deadline is None:
            return _TIMEOUT
        seconds_left = self._deadline - time.monotonic()
        if seconds_left <= 0:
            raise OutOfTimeError
        return urllib3.Timeout(total=seconds_left)

    def _request(self, target: str, *, was_refused: bool = False) -> Reply:
        server, timeout = self._connection.server, self._timeout()
        try:
            header = self._connection.renew(was_refused).header
            headers = urllib3.HTTPHeaderDict(self._connection.headers(header))
            headers.update({"Accept": "application/json", "Accept-Encoding": "gzip"})
            answer = self._pool.request("GET", server + target, headers=headers, timeout=timeout, retries=False)
        except ConnectionSettingsError as error:
            raise SnapshotError(str(error)) from None
        except urllib3.exceptions.SSLError as error:
            raise SnapshotError(f"{server}: TLS failed: {error}") from None
        except urllib3.exceptions.HTTPError as error:
            cause = getattr(error.__cause__, "strerror", None) or type(error).__name__
            raise _TransientError(f"{server}: cannot be reached: {cause}") from None
        if answer.status == HTTPStatus.UNAUTHORIZED:
            if not was_refused:
                return self._request(target, was_refused=True)
            raise SnapshotError(f"{server}: the kubeconfig's credentials were refused (HTTP 401); log in again")
        return reply_of(answer.status, answer.data, answer.headers.get("Retry-After"))


def _retry_after(state: RetryCallState) -> float:
    """Return the seconds that the last answer asks to wait, or 0."""
    if state.outcome is None or state.outcome.failed:
        return 0.0
    reply: Reply = state.outcome.result()
    return reply.retry_after or 0.0
