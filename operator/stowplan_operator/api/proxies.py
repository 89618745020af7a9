"""Which proxy leads to the API server, by kubectl's rules.

The kubeconfig's proxy-url always applies. Otherwise HTTPS_PROXY does, unless the server is on loopback or NO_PROXY
covers it. The matching follows golang.org/x/net/http/httpproxy; Python's own knows no CIDRs.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from urllib.parse import urlsplit


def proxy_for(server: str, proxy_url: object, environment: Mapping[str, str]) -> str | None:
    """The URL of the proxy for an https:// server; None for a direct connection.

    Raises ValueError, whose text never has the proxy's URL: that may hold a password.
    """
    if proxy_url:
        return _checked(str(proxy_url), "proxy-url")
    name = "HTTPS_PROXY" if environment.get("HTTPS_PROXY") else "https_proxy"
    proxy = environment.get(name, "").strip()
    if not proxy or _is_exempt(server, environment.get("NO_PROXY") or environment.get("no_proxy", "")):
        return None
    return _checked(proxy if "://" in proxy else f"http://{proxy}", name)


def _checked(proxy: str, source: str) -> str:
    if proxy.lower().startswith("socks"):
        raise ValueError(
            f"{source}: SOCKS proxies are not supported; use an http:// or https:// proxy, "
            "or forward a local port to the API server and set tls-server-name"
        )
    with suppress(ValueError):
        parts = urlsplit(proxy)
        if parts.scheme in {"http", "https"} and parts.hostname and parts.port != 0:
            return proxy
    raise ValueError(f"{source}: must be a URL such as http://proxy.example.com:3128")


def _is_exempt(server: str, no_proxy: str) -> bool:
    parts = urlsplit(server)
    host, port = parts.hostname or "", str(parts.port or 443)
    address = _address(host)
    if host == "localhost" or (address is not None and address.is_loopback):
        return True
    return any(_covers(entry.strip(), host, port) for entry in no_proxy.lower().split(","))


def _covers(entry: str, host: str, port: str) -> bool:
    """Whether one entry of NO_PROXY matches: *, a CIDR, or an address or domain with an optional port."""
    address = _address(host)
    if entry == "*":
        return True
    if "/" in entry:
        with suppress(ValueError):
            return address is not None and address in ip_network(entry, strict=False)
        return False
    name, colon, wanted = entry.rpartition(":")
    if not colon or _address(entry) is not None:
        name, wanted = entry, ""
    if not name or wanted not in {"", port}:
        return False
    if address is not None:
        return address == _address(name.strip("[]"))
    # example.com covers itself and its subdomains; .example.com and *.example.com only the subdomains.
    name = name[1:] if name.startswith("*.") else name
    return host.endswith(name) if name.startswith(".") else host == name or host.endswith(f".{name}")


def _address(text: str) -> IPv4Address | IPv6Address | None:
    try:
        address = ip_address(text)
    except ValueError:
        return None
    return (address.ipv4_mapped or address) if isinstance(address, IPv6Address) else address
