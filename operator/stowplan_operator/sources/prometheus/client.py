"""This module wraps prometheus-api-client, and adds retries, limits, split ranges, warnings and plain errors."""

from __future__ import annotations

import math
import re
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from datetime import UTC, datetime
from functools import partial
from http import HTTPStatus
from io import BytesIO
from types import TracebackType
from typing import Any, Final, Self

import msgspec
import numpy as np
import requests
from prometheus_api_client import PrometheusConnect
from requests.adapters import HTTPAdapter
from tenacity import RetryCallState, Retrying, retry_if_exception_type, retry_if_not_exception_type
from urllib3 import Retry
from urllib3.exceptions import HTTPError, InvalidHeader, ReadTimeoutError

from stowplan_autoscaling.base.text.one_line import one_line
from stowplan_autoscaling.questions.fitting.history import Floats, Series

from .endpoint import Endpoint, PrometheusError, QueryError, secrets_of
from .request_lines import Session, fits

TIMEOUT: Final = 60.0
POINTS_PER_QUERY: Final = 480
"""This is far below Prometheus' 11,000, as an answer has this many points per workload and is parsed in memory."""
MOST_BYTES: Final = 128 << 20
"""This limits the decompressed size of one answer. A range with a larger answer is split."""

_WHERE_TO_SET: Final = "in the Secret that the chart's simulations.live.prometheusSecret names"
_ATTEMPTS: Final = 3
_PATIENCE: Final = 60.0
"""A query is not tried again once it has waited this many seconds in all."""
_LONGEST_WAIT: Final = 120.0
"""The last Retry-After may extend the wait to this many seconds."""
_THROTTLED_BACKOFFS: Final = (1, 2, 4, 8, 15, 30, 30, 30)
"""These multiples of the default backoff add up to _PATIENCE. Azure Monitor throttles in windows of 30 seconds."""
_MOST_SPLITS: Final = 4
"""A query that times out is halved at most this often, since each attempt takes the whole timeout."""
_SHORTEST_SPAN: Final = 600
_TRANSIENT: Final = frozenset({408, 429, 500, 502, 503, 504})
_SLOW_REFUSAL: Final = 0.25
"""A refusal that takes this share of the timeout counts as a timeout."""
_LONGEST_QUOTE: Final = 300
_QUOTED_START: Final = 80
_DECIMALS: Final = 7
_ROUNDED_BELOW: Final = 1e6

Answer = list[dict[str, Any]]


class _TransientError(PrometheusError):
    """This error is worth a retry. `wait` is the seconds that Retry-After asks for, or 0."""

    def __init__(self, message: str, wait: float = 0.0, *, advice: str = "", chart_advice: str = "") -> None:
        super().__init__(message, advice=advice, chart_advice=chart_advice)
        self.wait = wait


class _SlowError(_TransientError):
    """The client, a proxy or the server gave up on a query. A shorter range may succeed."""

    fault = "slow"


class _MalformedError(QueryError):
    """The server refused a query as a bad request."""

    fault = "malformed"


class _ThrottledError(_TransientError):
    """The server limits the rate of queries, so only waiting helps."""


class _DownError(_TransientError):
    """The server cannot be reached, or says that it is not ready, as during a restart."""


class _SlowOrDownError(_SlowError, _DownError):
    """The server is restarting, or fails on a large query. The range is split first, and then it is waited for."""


class _Patience:
    """The retry policy of one query. Throttling is waited out, and other failures count as attempts.

    A server that is down is waited for too if it `was_up`, since its address is then known to be right.
    """

    def __init__(self, backoff: float, throttled_backoffs: Iterable[int], *, was_up: bool) -> None:
        self._waited_out = (_ThrottledError, _DownError) if was_up else (_ThrottledError,)
        self._backoff, self._failures = backoff, 0
        self._throttled_backoffs = list(throttled_backoffs)
        self.waited = 0.0

    def wait(self, state: RetryCallState) -> float:
        """Return the seconds before the next attempt, or infinity if there is to be none."""
        error = state.outcome.exception() if state.outcome else None
        if isinstance(error, self._waited_out):
            if error.wait:
                return error.wait
            return self._backoff * self._throttled_backoffs.pop(0) if self._throttled_backoffs else math.inf
        self._failures += 1
        return self._backoff * 2.0 ** (self._failures - 1) if self._failures < _ATTEMPTS else math.inf

    def is_over(self, state: RetryCallState) -> bool:
        self.waited = state.idle_for
        return self.waited >= _PATIENCE or self.waited + state.upcoming_sleep > _LONGEST_WAIT


class _Discarded(threading.local):
    count = 0


class _CutOffError(Exception):
    """An answer ended before it was complete."""


class _OversizeError(Exception):
    """An answer has more than MOST_BYTES."""


class _TooLargeError(PrometheusError):
    """The answer was too large, and a shorter range may succeed."""

    fault = "large"


class _Envelope(msgspec.Struct):
    """An envelope is an answer without data. `message` is the API server's, and `isPartial` VictoriaMetrics'."""

    status: str = ""
    error: str = ""
    error_type: str = msgspec.field(default="", name="errorType")
    message: str = ""
    warnings: list[str] | None = None
    is_partial: bool = msgspec.field(default=False, name="isPartial")


class _Adapter(HTTPAdapter):
    """This adapter limits a request's total time and size, never retries, and uses the kubeconfig's tls-server-name."""

    def __init__(self, server_name: str | None, timeout: float) -> None:
        self._timeout = timeout
        self._names: dict[str, Any] = {"server_hostname": server_name} if server_name else {}
        super().__init__(max_retries=0)

    def init_poolmanager(self, *args: Any, **kwargs: Any) -> None:
        super().init_poolmanager(*args, **(kwargs | self._names))

    def send(self, *args: Any, **kwargs: Any) -> requests.Response:
        # A socket's timeout bounds only the pause between two bytes, so another thread does the waiting.
        deadline, send = time.monotonic() + self._timeout, super().send
        answer: Future[requests.Response] = Future()

        def fetch() -> None:
            try:
                answer.set_result(_buffered(send(*args, **kwargs), deadline))
            except Exception as error:  # noqa: BLE001 - the caller's thread raises it
                answer.set_exception(error)

        threading.Thread(target=fetch, daemon=True).start()
        try:
            return answer.result(self._timeout)
        except (TimeoutError, ReadTimeoutError):
            raise requests.ReadTimeout from None
        except HTTPError:
            raise _CutOffError from None


def _buffered(response: requests.Response, deadline: float) -> requests.Response:
    """Read the body into memory, and give up at the deadline or the size limit."""
    body = BytesIO()
    with response:
        while data := response.raw.read1(1 << 20, decode_content=True):
            body.write(data)
            if body.tell() > MOST_BYTES:
                raise _OversizeError
            if time.monotonic() > deadline:
                raise TimeoutError
    body.seek(0)
    response.raw = body
    return response


def _retry_after(response: requests.Response) -> float:
    """Return the seconds that Retry-After asks for (at least 1), or 0 if it is absent or malformed."""
    try:
        return max(Retry(0).parse_retry_after(response.headers.get("Retry-After", "")), 1.0)
    except (InvalidHeader, ValueError, OverflowError):
        return 0.0


class Client:
    """A Client queries one server. Every method raises PrometheusError."""

    def __init__(
        self, endpoint: Endpoint, *, timeout: float = TIMEOUT, backoff: float = 0.5, is_required: bool = False
    ) -> None:
        """`timeout` is the seconds that one query may take, and `backoff` the seconds before the first retry.

        `is_required` means that the command has no --no-prometheus and no --history, so errors do not advise them.
        """
        self._otherwise = "" if is_required else ", or use --no-prometheus"
        self._less = "narrow the query" if is_required else "shorten --history"
        self.name = endpoint.name
        self.warnings: dict[str, None] = {}
        """This holds the server's warnings, each once and in order."""
        self._discarded = _Discarded()
        self.queries = 0
        self._was_up = False
        self._endpoint, self._timeout, self._backoff = endpoint, timeout, backoff
        session = self._session = Session(endpoint.url)
        session.verify, session.cert, session.auth = endpoint.ca or True, endpoint.certificate, endpoint.authenticate
        session.hooks["response"].append(self._check)
        session.trust_env = endpoint.proxy is None
        proxies = {"https": endpoint.proxy} if endpoint.proxy else {}
        self._api = PrometheusConnect(endpoint.url, headers=dict(endpoint.headers), session=session, proxy=proxies)
        session.mount(endpoint.url, _Adapter(endpoint.tls_server_name, timeout))

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._session.close()

    @property
    def discarded(self) -> int:
        """Return how many values were NaN, infinite or negative in the answers to the calling thread."""
        return self._discarded.count

    @property
    def partial(self) -> list[str]:
        """Return the warnings that may mean missing data. Prometheus prefixes its remarks on a query with "PromQL"."""
        return sorted(each for each in self.warnings if not each.startswith("PromQL "))

    def is_short(self, query: str) -> bool:
        """Return whether a query fits a request line."""
        return fits(self._endpoint.url, query)

    def at(self, query: str, times: Iterable[int]) -> list[Series]:
        """Run an instant query at each of these times."""
        parts = _Parts()
        for each in times:
            self._add(parts, partial(self._api.custom_query, query, {"time": each}, self._seconds))
        return parts.series()

    def spanning(self, query_of: Callable[[int, int], str], ends: Iterable[int], span: int) -> list[Series]:
        """Run an instant query about the `span` seconds before each end. `query_of` gets an end and a span.

        If the server refuses a span or takes too long, that span and the later ones are asked in halves.
        """
        parts, longest, splits = _Parts(), span, _MOST_SPLITS
        for end in ends:
            begin = end - span
            while begin < end:
                until = min(begin + longest, end)
                ask = partial(self._api.custom_query, query_of(until, until - begin), {"time": until}, self._seconds)
                if self._add(parts, ask, can_split=splits > 0 and longest >= 2 * _SHORTEST_SPAN) is None:
                    begin = until
                else:
                    longest, splits = -(-longest // 2), splits - 1
        return parts.series()

    def now(self, query: str) -> list[tuple[dict[str, str], float]]:
        """Return the labels and value of each series at the server's time, including negative values and NaN."""
        return [(labels, points[0][1]) for labels, points in self.points(query, allows_range=False)]

    def points(
        self, query: str, *, allows_range: bool = True
    ) -> list[tuple[dict[str, str], list[tuple[float, float]]]]:
        """Return the labels of each series of an instant query, with its pairs of the server's time and a value."""
        # The caller polls, so a long wait would hide what happens meanwhile.
        answer: Any = self._retried(lambda: self._api.custom_query(query, None, self._seconds), backoffs=(1, 2))
        try:
            if answer and not isinstance(answer[0], dict):
                answer = [{"metric": {}, "value": answer}]
            found = []
            for series in answer:
                pairs = series["values"] if allows_range and "values" in series else [series["value"]]
                found.append((dict(series["metric"]), [(float(moment), float(value)) for moment, value in pairs]))
        except (KeyError, IndexError, TypeError, ValueError):
            raise QueryError("must return a scalar or an instant vector of numbers") from None
        return found

    def over(self, query: str, times: Floats, step: int, points: int = POINTS_PER_QUERY) -> list[Series]:
        """Run a range query at times that are `step` apart, with at most `points` of them in one request.

        A range that the server refuses, in whatever words, is halved until it fits or has a single point.
        """
        parts, splits = _Parts(), _MOST_SPLITS
        while len(asked := times[:points]):
            start, end = (datetime.fromtimestamp(float(each), UTC) for each in (asked[0], asked[-1]))
            ask = partial(self._api.custom_query_range, query, start, end, str(step), None, self._seconds)
            refusal = self._add(parts, ask, can_split=len(asked) > 1, can_wait=splits > 0)
            if refusal is None:
                times = times[points:]
                continue
            points = -(-len(asked) // 2)
            if isinstance(refusal, _SlowError):
                splits -= 1
        return parts.series()

    @property
    def _seconds(self) -> Any:
        """Return the timeout untyped: the library's annotation says int, but requests takes any number."""
        return self._timeout

    def _add(
        self, parts: _Parts, ask: Callable[[], Answer], *, can_split: bool = False, can_wait: bool = True
    ) -> PrometheusError | None:
        """Add the answer to a query. Return the error instead if it asked too much, and the caller can ask for less.

        Without `can_wait`, a timeout is no reason to ask for less.
        """
        too_much: tuple[type[PrometheusError], ...] = ()
        if can_split:
            too_much = (_TooLargeError, QueryError, _SlowError) if can_wait else (_TooLargeError, QueryError)
        try:
            answer = self._retried(ask, unless=too_much)
        except too_much as refusal:
            return refusal
        try:
            self._discarded.count += parts.add(answer)
        except (KeyError, TypeError, ValueError, AttributeError):
            raise self._no_api() from None
        return None

    def _retried(
        self,
        ask: Callable[[], Answer],
        unless: tuple[type[Exception], ...] = (),
        backoffs: Iterable[int] = _THROTTLED_BACKOFFS,
    ) -> Answer:
        patience = _Patience(self._backoff, backoffs, was_up=self._was_up)
        retry = retry_if_exception_type(_TransientError) & retry_if_not_exception_type(unless)
        try:
            return Retrying(retry=retry, wait=patience.wait, stop=patience.is_over, reraise=True)(self._asked, ask)
        except _DownError:
            # Further queries do not wait for it again.
            if patience.waited:
                self._was_up = False
            raise
        except _ThrottledError as error:
            message = f"still throttled after {patience.waited:.0f} s"
            if patience.waited + error.wait > _LONGEST_WAIT:
                message = f"its Retry-After asks for {error.wait:.0f} s, which is too long to wait"
            raise PrometheusError(f"{error.problem}: {message}", advice=error.advice) from None

    def _asked(self, ask: Callable[[], Answer]) -> Answer:
        self.queries += 1
        try:
            return ask()
        except _OversizeError:
            raise _TooLargeError(
                f"{self.name}: an answer is larger than {MOST_BYTES >> 20}Mi", advice=self._less
            ) from None
        except _CutOffError:
            advice = "check the server's memory, and the size and time limits of proxies before it"
            raise _TransientError(f"{self.name}: the answer was truncated: {advice}") from None
        except requests.exceptions.SSLError as error:
            reason = re.search(r"certificate verify failed: [^(]*|\[SSL: (?!CERT)\w+\]", str(error))
            cause = reason[0].strip() if reason else "handshake"
            raise PrometheusError(
                f"{self.name}: TLS failed ({cause})",
                advice="check --prometheus-ca, --prometheus-cert and the URL's scheme",
                chart_advice=f"check the URL's scheme, and set ca.crt, tls.crt and tls.key {_WHERE_TO_SET}",
            ) from None
        except requests.RequestException as error:
            if isinstance(error, requests.ReadTimeout):
                raise _SlowError(
                    f"{self.name}: no answer within {self._timeout:g} s",
                    advice="raise --prometheus-timeout",
                    chart_advice=f"set a longer timeout {_WHERE_TO_SET}",
                ) from None
            reason = re.search(r"\[Errno -?\d+\] ([\w ]+)", str(error))
            cause = reason[1] if reason else type(error).__name__
            raise _DownError(
                f"{self.name}: cannot be reached ({cause})",
                advice=f"check that it is up{self._otherwise}",
                chart_advice="check the chart's simulations.live.prometheusURLs and networkPolicy.extraEgress",
            ) from None
        except (KeyError, TypeError):
            raise self._no_api() from None

    def _no_api(self) -> PrometheusError:
        return PrometheusError(
            f"{self.name}: the answer is not from a Prometheus query API (a login page?): "
            "check the URL's path, and pass a token instead of a browser login"
        )

    def _check(self, response: requests.Response, **_: Any) -> None:
        """Check every answer before the library sees it, and before a redirect could carry our headers elsewhere."""
        status = response.status_code
        try:
            body = msgspec.json.decode(response.content, type=_Envelope)
        except (msgspec.DecodeError, RecursionError) as error:
            if status == HTTPStatus.OK and response.content.lstrip().startswith(b"{") and "truncated" in str(error):
                raise _CutOffError from None
            body = _Envelope()
        if status == HTTPStatus.OK and body.status == "success":
            self._was_up = True
            for warning in body.warnings or ():
                self.warnings[self._quoted(warning, response)] = None
            if body.is_partial:
                self.warnings["some storage nodes did not answer"] = None
            return
        is_text = response.headers.get("Content-Type", "").startswith("text/plain")
        said = self._quoted(body.error or body.message or (response.text if is_text else ""), response)
        problem = f"{self.name}: HTTP {status}" + f" ({said})" * bool(said)
        if status in {HTTPStatus.FORBIDDEN, HTTPStatus.METHOD_NOT_ALLOWED} and response.request.method == "POST":
            raise PrometheusError(
                f"{problem}: a query is too long for GET, and POST is refused: allow POST, which through the API "
                "server takes the RBAC permission to create services/proxy"
            )
        if status in {HTTPStatus.REQUEST_URI_TOO_LONG, HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE}:
            raise PrometheusError(
                f"{problem}: a proxy refused a URL of {len(response.request.path_url):,} bytes: let it accept request "
                "lines of 8 KiB (in nginx, with large_client_header_buffers)"
            )
        if status == HTTPStatus.UNAUTHORIZED and self._endpoint.unauthorized:
            if self._endpoint.renew():
                raise _TransientError(problem, advice=self._endpoint.unauthorized)
            raise PrometheusError(problem, advice=self._endpoint.unauthorized)
        if status in {HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN}:
            chart_advice = f"set a token, a username and password, or headers such as X-Scope-OrgID {_WHERE_TO_SET}"
            raise PrometheusError(problem, advice=self._endpoint.forbidden, chart_advice=chart_advice)
        if status == HTTPStatus.BAD_REQUEST and b"SSL certificate" in response.content:
            # nginx completes the handshake without a valid client certificate, and refuses each request.
            raise PrometheusError(
                f"{problem}: it needs a client certificate that it trusts",
                advice="check --prometheus-cert and --prometheus-key",
                chart_advice=f"set tls.crt and tls.key {_WHERE_TO_SET}",
            )
        if status == HTTPStatus.NOT_FOUND:
            raise PrometheusError(f"{problem}: check the path; Mimir needs /prometheus, vmselect /select/0/prometheus")
        if status < HTTPStatus.BAD_REQUEST and not body.error:
            raise self._no_api()
        is_about_query = bool(body.error) and body.error_type != "unavailable"
        raise self._refusal(response, problem, has_reason=bool(said), is_about_query=is_about_query)

    def _refusal(
        self, response: requests.Response, problem: str, *, has_reason: bool, is_about_query: bool
    ) -> PrometheusError:
        """Return the error whose type says whether to wait or to ask for less. The server's words do not count."""
        status, wait = response.status_code, _retry_after(response)
        if_large = f"if it is too large, {self._less}, or raise the server's query limits"
        if_down = f"it is down or overloaded; try again{self._otherwise}"
        is_slow = response.elapsed.total_seconds() > _SLOW_REFUSAL * self._timeout
        if status not in _TRANSIENT:
            refusal = _MalformedError if status == HTTPStatus.BAD_REQUEST else QueryError
            return (_SlowError if is_slow else refusal)(f"{problem}: the server refused a query", advice=if_large)
        if wait or status == HTTPStatus.TOO_MANY_REQUESTS:
            return _ThrottledError(problem, wait, advice=if_down)
        is_unavailable = status in {HTTPStatus.BAD_GATEWAY, HTTPStatus.SERVICE_UNAVAILABLE}
        may_restart = is_unavailable and not is_slow and not is_about_query
        if has_reason:
            advice = f"{if_down}. If a query is too large, {self._less}"
            return (_SlowOrDownError if may_restart else _SlowError)(problem, advice=advice)
        if may_restart:
            return _DownError(problem, advice=if_down)
        return (_SlowError if status == HTTPStatus.GATEWAY_TIMEOUT else _TransientError)(problem, advice=if_down)

    def _quoted(self, text: str, response: requests.Response) -> str:
        """Return a server's message on one line, with credentials masked, because some servers echo them."""
        sent = {
            name: str(value)
            for name, value in response.request.headers.items()
            if re.search("auth|token", name, re.IGNORECASE)
        }
        for secret in sorted({*self._endpoint.secrets, *secrets_of(sent)}, key=len, reverse=True):
            text = text.replace(secret, "***") if len(secret) > 3 else text
        text = text.strip()
        if len(text) > _LONGEST_QUOTE:
            # VictoriaMetrics puts the whole query before the cause.
            text = f"{text[:_QUOTED_START]} ... {text[_QUOTED_START - _LONGEST_QUOTE :]}"
        return one_line(text)


class _Parts:
    """This class joins the answers of several requests, series by series."""

    def __init__(self) -> None:
        self._found: dict[tuple[tuple[str, str], ...], list[Floats]] = {}

    def add(self, answer: Answer) -> int:
        """Add an answer, and return how many of its values were discarded."""
        discarded = 0
        for each in answer:
            pairs = np.array(each["values"] if "values" in each else [each["value"]], dtype=np.float64).reshape(-1, 2)
            usable = pairs[np.isfinite(pairs[:, 1]) & (pairs[:, 1] >= 0)]
            discarded += len(pairs) - len(usable)
            # Further digits are the noise of a sum in no fixed order, and would double the size of a recording.
            small = usable[:, 1] < _ROUNDED_BELOW
            usable[small, 1] = usable[small, 1].round(_DECIMALS + 2).round(_DECIMALS)
            if len(usable):
                self._found.setdefault(tuple(sorted(each["metric"].items())), []).append(usable)
        return discarded

    def series(self) -> list[Series]:
        """Return the joined series, sorted by their labels."""
        joined = ((labels, np.concatenate(self._found.pop(labels))) for labels in sorted(self._found))
        return [Series(dict(labels), pairs[:, 0], pairs[:, 1]) for labels, pairs in joined]
