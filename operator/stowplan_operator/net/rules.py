"""What is allowed in a URL of a custom resource, and the error that says why one is not asked.

An address is checked three times: as text (`urls.check_url`), as what its name resolves to (`resolving`), and when a
socket is made for it (`fetch.GuardedClient`). The operator checks the extenders of every profile in this way, and
workers and simulations check them again when they call one. docs/security.md says what is refused.
"""

from __future__ import annotations

from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network
from typing import Final

Network = IPv4Network | IPv6Network

PORTS: Final = frozenset({443, 8443, 8888, 9090})
"""https twice, the port that upstream's examples give an extender, and Prometheus's."""

URL_REFUSED: Final = "UrlRefused"
ADDRESS_REFUSED: Final = "AddressRefused"
NAME_UNKNOWN: Final = "NameUnknown"
UNREACHABLE: Final = "Unreachable"
TOO_SLOW: Final = "TooSlow"
REDIRECTED: Final = "Redirected"
TOO_LARGE: Final = "TooLarge"
ENCODED: Final = "Encoded"

REASONS: Final[dict[str, str]] = {
    URL_REFUSED: "the URL is not allowed",
    ADDRESS_REFUSED: "the host name resolves to an address that is not allowed",
    NAME_UNKNOWN: "the host name cannot be resolved",
    UNREACHABLE: "the connection or its TLS verification failed",
    TOO_SLOW: "the request timed out",
    REDIRECTED: "the response is a redirect, which is not followed",
    TOO_LARGE: "the response exceeds the size limit",
    ENCODED: "the response is compressed, which was not requested",
}
"""Why no answer was had: a reason for a condition, and its text. Neither quotes an address or an answer."""


@dataclass(frozen=True, slots=True)
class UrlRules:
    """By default: services of the cluster, by https, on the usual ports, wherever that is no special address.

    `hosts`: further host names, in lower case. `allowed`: networks that are asked although their kind is refused, such
    as 127.0.0.0/8 for a test; a URL may then have an address of theirs instead of a name. `refused`: further networks
    that are not asked, such as those of nodes and of the API server; they win over `allowed`.
    """

    http: bool = False
    hosts: frozenset[str] = frozenset()
    ports: frozenset[int] = PORTS
    cluster_domain: str = "cluster.local"
    allowed: tuple[Network, ...] = ()
    refused: tuple[Network, ...] = ()

    def as_arguments(self) -> tuple[str, ...]:
        """The command-line options that give these rules; none for the default ones."""
        return (
            *(["--allow-url-http"] if self.http else []),
            *(f"--allow-url-host={host}" for host in sorted(self.hosts)),
            *(f"--allow-url-port={port}" for port in sorted(self.ports - PORTS)),
            *(f"--allow-url-network={network}" for network in self.allowed),
            *(f"--deny-url-network={network}" for network in self.refused),
        )


DEFAULT_RULES: Final = UrlRules()


class UrlRefusedError(Exception):
    """No answer was had. `reason` is a key of REASONS; the text adds what may be shown to whoever wrote the URL."""

    def __init__(self, reason: str, detail: str = "") -> None:
        super().__init__(f"{REASONS[reason]}: {detail}" if detail else REASONS[reason])
        self.reason = reason
