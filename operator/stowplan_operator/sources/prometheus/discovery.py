"""This module finds Prometheus among a cluster's Services, and reaches it through the API server's proxy."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from contextlib import closing
from typing import Any, Final, cast

from requests import PreparedRequest
from urllib3 import HTTPHeaderDict

from stowplan_autoscaling.cosim.loading.schema.kinds import ObjectKind
from stowplan_operator.api.connection import Connection, ConnectionSettingsError
from stowplan_operator.sources.snapshot.listing import AbsentError, ForbiddenError, Lister, SnapshotError

from .client import Client
from .endpoint import Endpoint, PrometheusError, SettingsError, check_headers, secrets_of
from .reading import has_cluster_series

_NAME: Final = "app.kubernetes.io/name"
_COMPONENT: Final = "app.kubernetes.io/component"
_FLAVOURS: Final[tuple[tuple[Mapping[str, str], str], ...]] = (
    ({"app": "(.*-)?prometheus-server|.+-prometheus"}, ""),
    ({"app": "prometheus", "component": "server"}, ""),
    ({_NAME: "prometheus", _COMPONENT: "server|prometheus"}, ""),
    ({"operated-prometheus": "true"}, ""),
    ({_NAME: "thanos", _COMPONENT: "query"}, ""),
    ({_NAME: "thanos-query"}, ""),
    ({"app": "thanos-query|thanos-querier"}, ""),
    ({_NAME: "vmsingle|victoria-metrics-single"}, ""),
    ({_NAME: "vmselect"}, "/select/0/prometheus"),
    ({_COMPONENT: "vmselect"}, "/select/0/prometheus"),
    ({"app": "vmselect"}, "/select/0/prometheus"),
    ({_NAME: "mimir", _COMPONENT: "query-frontend"}, "/prometheus"),
)
"""Each entry has label patterns for a common chart's Service, and the path of its query API. The best come first."""

_SERVICE: Final = re.compile(r"([a-z0-9-]+)/((?:https:)?[a-z0-9-]+:[a-z0-9-]+)((?:/[\w-]+)*)/?")
_WEB_PORTS: Final = ("http-web", "web", "http", "http-metrics")
_MOST_TRIED: Final = 5
_OPENSHIFT: Final = ("openshift-monitoring/", "openshift-user-workload-monitoring/")
"""The query ports in these namespaces need TLS and a bearer token, which the API server's proxy does not pass on."""
_USE_THE_ROUTE: Final = (
    "OpenShift's Prometheus cannot be reached through the API server: pass the URL of the route thanos-querier in "
    "openshift-monitoring as --prometheus-url, and a token with the role cluster-monitoring-view (oc whoami -t) as "
    "STOWPLAN_PROMETHEUS_TOKEN"
)


def candidates_of(services: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return the Services that look like a query API, as NAMESPACE/NAME:PORT[/PATH], the most likely first."""
    found = []
    for service in services:
        meta, ports = service["metadata"], (service.get("spec") or {}).get("ports") or []
        labels = meta.get("labels") or {}
        for rank, (wanted, path) in enumerate(_FLAVOURS if ports else ()):
            if all(re.fullmatch(pattern, labels.get(name, "")) for name, pattern in wanted.items()):
                port = next((each for name in _WEB_PORTS for each in ports if each.get("name") == name), ports[0])
                found.append((rank, f"{meta['namespace']}/{meta['name']}:{port['port']}{path}"))
                break
    return [service for _, service in sorted(found)]


def proxy_endpoint(connection: Connection, service: str, headers: Mapping[str, str]) -> Endpoint:
    """Return the endpoint of NAMESPACE/NAME:PORT[/PATH], with the kubeconfig's credentials. Raises SettingsError."""
    parts = _SERVICE.fullmatch(service)
    if parts is None:
        raise SettingsError("the Prometheus Service must look like monitoring/prometheus:9090, with an optional /PATH")
    check_headers(headers)
    if any(name.lower() == "authorization" for name in headers):
        raise SettingsError("the API server's proxy does not pass on an Authorization header: use --prometheus-url")

    def authenticate(request: PreparedRequest) -> PreparedRequest:
        try:
            header = connection.renew(False).header
        except ConnectionSettingsError as error:
            raise SettingsError(str(error)) from None
        # Impersonate-Group may occur several times, which the header type of requests does not allow.
        request.headers = cast("Any", HTTPHeaderDict([*request.headers.items(), *connection.headers(header)]))
        return request

    def renew() -> bool:
        try:
            refused = connection.renew(False)
            return connection.renew(True).header != refused.header
        except ConnectionSettingsError as error:
            raise SettingsError(str(error)) from None

    credential = connection.credential
    return Endpoint(
        url=f"{connection.server}/api/v1/namespaces/{parts[1]}/services/{parts[2]}/proxy{parts[3]}",
        name=f"Prometheus at Service {service}",
        authenticate=authenticate,
        renew=renew,
        forbidden=f"you need the RBAC permission to get services/proxy in {parts[1]}; or use --prometheus-url",
        # The API server answers 403 for a missing permission, so a 401 is most likely the Service's own.
        unauthorized=(
            "if it is Mimir or Cortex, name the tenant with --prometheus-header 'X-Scope-OrgID: TENANT'. "
            "If it needs a token or a password, use --prometheus-url"
        ),
        headers=headers,
        secrets=secrets_of(headers),
        ca=connection.client_configuration.ssl_ca_cert,
        certificate=(credential.certificate, credential.key or credential.certificate)
        if credential.certificate
        else None,
        tls_server_name=connection.tls_server_name,
        proxy=connection.proxy or "",
    )


def find_prometheus(
    connection: Connection, time: int, *, labels: Mapping[str, str], headers: Mapping[str, str], timeout: float
) -> Endpoint | None:
    """Return the first Service that has this cluster's series at `time`, else the first that answers, else None.

    Raises PrometheusError if Services cannot be listed, or if there are some and none answers.
    """
    try:
        with closing(Lister(connection)) as lister:
            pages = lister.pages(ObjectKind("Service", "services"))
            services = candidates_of(each for _, page in pages for each in page.items or ())
    except (AbsentError, ForbiddenError):
        raise PrometheusError(
            "Prometheus cannot be found without the RBAC permission to list services: "
            "use --prometheus-service, --prometheus-url or --no-prometheus"
        ) from None
    except SnapshotError as error:
        raise PrometheusError(str(error)) from None
    answering, errors = [], []
    reachable = [each for each in services if not each.startswith(_OPENSHIFT)]
    for service in reachable[:_MOST_TRIED]:
        endpoint = proxy_endpoint(connection, service, headers)
        try:
            with Client(endpoint, timeout=timeout) as client:
                if has_cluster_series(client, time, labels):
                    return endpoint
            answering.append(endpoint)
        except PrometheusError as error:
            errors.append(error)
    if reachable != services:
        raise PrometheusError(_USE_THE_ROUTE)
    if errors and not answering:
        raise errors[0]
    return answering[0] if answering else None
