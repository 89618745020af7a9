"""This module describes where Prometheus is and how requests to it are authenticated."""

from __future__ import annotations

import importlib
import re
import ssl
from base64 import b64encode
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, ClassVar, Final, Literal
from urllib.parse import unquote, urlsplit

from requests import PreparedRequest

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.encoding import read_credential

Authenticate = Callable[[PreparedRequest], PreparedRequest]

_HEADER_NAME: Final = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+")
_HEADER_VALUE: Final = re.compile(r"[ -~]*")


QueryFault = Literal["malformed", "large", "slow"] | None


class PrometheusError(Exception):
    """History cannot be read. The message names the cause and what to do, and holds no credential.

    `advice` is the part that may name flags of the command line, and `problem` is the rest. The operator shows
    `chart_advice` in its place. `fault` says what is wrong with the query, if the error is about that.
    """

    fault: ClassVar[QueryFault] = None

    def __init__(self, problem: str = "", *, advice: str = "", chart_advice: str = "") -> None:
        super().__init__(f"{problem}: {advice}" if advice else problem)
        self.problem = problem
        self.advice = advice
        self.chart_advice = chart_advice


class QueryError(PrometheusError):
    """The server refused a query: it cannot be parsed or evaluated."""

    fault: ClassVar[QueryFault] = "large"


class SettingsError(PrometheusError):
    """The URL, a credential or a certificate cannot be used."""


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class Credentials:
    """Set at most one of `token`, `user` and `sigv4_region`. `ca`, `certificate` and `key` are paths of PEM files."""

    token: str = ""
    user: str = ""
    password: str = ""
    sigv4_region: str = ""
    headers: Mapping[str, str] = field(default_factory=dict)
    ca: str = ""
    certificate: str = ""
    key: str = ""
    token_file: str = ""
    """The file that `token` came from. Each request reads it again."""


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class Endpoint:
    """An Endpoint locates a server. Messages call it `name`, and `secrets` are removed from its replies.

    `forbidden` is the advice for HTTP 403, and for 401 unless `unauthorized` is set.
    """

    url: str
    name: str
    authenticate: Authenticate
    forbidden: str
    headers: Mapping[str, str] = field(default_factory=dict)
    secrets: tuple[str, ...] = ()
    ca: str | None = None
    certificate: tuple[str, str] | None = None
    tls_server_name: str | None = None
    proxy: str | None = None
    """None takes the proxy from the environment, and "" means a direct connection."""
    unauthorized: str = ""
    renew: Callable[[], bool] = lambda: False
    """Reload the credential after HTTP 401, and return whether it has changed."""


def direct_endpoint(url: str, credentials: Credentials) -> Endpoint:
    """Return the endpoint for a URL. A user and password in the URL are used for basic auth. Raises SettingsError."""
    try:
        parts = urlsplit(url.strip())
        is_usable = parts.scheme in {"http", "https"} and bool(parts.hostname) and parts.port != 0
    except ValueError:
        parts, is_usable = urlsplit(""), False
    if not is_usable:
        # The URL is not shown, because it may hold a password.
        raise SettingsError("the Prometheus URL must look like http://HOST:9090 or https://HOST/PATH")
    if parts.query or parts.fragment or "@" in parts.path:
        raise SettingsError("the Prometheus URL must have no ? or #, and a password in it must be percent-encoded")
    user = credentials.user or unquote(parts.username or "")
    password = credentials.password or unquote(parts.password or "")
    if sum(map(bool, (credentials.token, user, credentials.sigv4_region))) > 1:
        raise SettingsError("use only one of a bearer token, basic auth and SigV4 for Prometheus")
    basic = b64encode(f"{user}:{password}".encode()).decode() if user else ""
    headers = dict(credentials.headers)
    if credentials.token or basic:
        headers["Authorization"] = f"Basic {basic}" if basic else f"Bearer {credentials.token}"
    check_headers(headers)
    path = re.sub(r"(/api/v1(/query(_range)?)?|/graph)?/*$", "", parts.path, count=1)
    plain = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{path}"
    return Endpoint(
        url=plain,
        name=f"Prometheus at {plain}",
        authenticate=_authenticator(credentials),
        forbidden="check the token, user or headers (stowplan plan --help)",
        headers=headers,
        secrets=(password, *secrets_of(headers)),
        ca=credentials.ca or None,
        certificate=_certificate(credentials),
    )


def check_headers(headers: Mapping[str, str]) -> None:
    """Raise SettingsError for a header that HTTP cannot carry. The libraries' own errors would quote the value."""
    for name, value in headers.items():
        if not _HEADER_NAME.fullmatch(name):
            raise SettingsError("a header for Prometheus must look like 'X-Scope-OrgID: tenant'")
        if not _HEADER_VALUE.fullmatch(value) or value != value.strip():
            raise SettingsError(f"the value of the header {name} must be one line of ASCII")


def secrets_of(headers: Mapping[str, str]) -> tuple[str, ...]:
    """Return the values of the headers, without a scheme such as Bearer."""
    return tuple(value.rpartition(" ")[2] for value in headers.values())


def _certificate(credentials: Credentials) -> tuple[str, str] | None:
    """Check the CA, certificate and key files, and return the client certificate and its key."""
    if credentials.key and not credentials.certificate:
        raise SettingsError("a client key for Prometheus needs its certificate")
    pair = (credentials.certificate, credentials.key or credentials.certificate) if credentials.certificate else None
    context, path = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), credentials.ca
    try:
        if credentials.ca:
            context.load_verify_locations(credentials.ca)
        if pair is not None:
            path = " and ".join(dict.fromkeys(pair))
            context.load_cert_chain(*pair, password="")
    except OSError as error:
        cause = (
            "not PEM, encrypted, or a key of another certificate" if isinstance(error, ssl.SSLError) else error.strerror
        )
        raise SettingsError(f"{path}: cannot be used for TLS: {cause}") from None
    return pair


def _authenticator(credentials: Credentials) -> Authenticate:
    if credentials.sigv4_region:
        return _sigv4(credentials.sigv4_region)
    # A pipe can be read only once.
    if credentials.token_file and Path(credentials.token_file).is_file():
        return _rotating_token(Path(credentials.token_file), credentials.token)
    # Without a function of ours, requests would take credentials from ~/.netrc.
    return lambda request: request


def _rotating_token(file: Path, token: str) -> Authenticate:
    """Return a function that sends the file's token, or the last one while the file is being rewritten."""

    def authenticate(request: PreparedRequest) -> PreparedRequest:
        nonlocal token
        with suppress(InputError, OSError):
            latest = read_credential(file, "the token file")
            if latest and _HEADER_VALUE.fullmatch(latest):
                token = latest
        request.headers["Authorization"] = f"Bearer {token}"
        return request

    return authenticate


def _sigv4(region: str) -> Authenticate:
    """Return a signer for Amazon Managed Service for Prometheus, with the credentials that the AWS CLI would use."""
    try:
        auth, awsrequest, exceptions, session = (
            importlib.import_module(f"botocore.{name}") for name in ("auth", "awsrequest", "exceptions", "session")
        )
    except ImportError:
        raise SettingsError("SigV4 needs botocore: install Stowplan with its extra `aws`") from None
    aws = session.get_session()

    def sign(request: PreparedRequest) -> PreparedRequest:
        try:
            found: Any = aws.get_credentials()
            frozen = None if found is None else found.get_frozen_credentials()
        except (exceptions.BotoCoreError, exceptions.ClientError) as error:
            raise SettingsError(f"the AWS credentials cannot be used ({type(error).__name__}): log in again") from None
        if frozen is None:
            raise SettingsError("SigV4 found no AWS credentials: set AWS_PROFILE, or log in as for the AWS CLI")
        # The canonical request has %20 for a space; requests writes +.
        request.url = (request.url or "").replace("+", "%20")
        signed = awsrequest.AWSRequest(method=request.method, url=request.url, data=request.body)
        auth.SigV4Auth(frozen, "aps", region).add_auth(signed)
        request.headers.update(signed.headers.items())
        return request

    return sign
