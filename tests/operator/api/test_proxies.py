"""The choice of proxy. Cases follow the rules of golang.org/x/net/http/httpproxy, which kubectl uses."""

from __future__ import annotations

import aiohttp
import pytest
from yarl import URL

from stowplan_operator.api.client import no_answer
from stowplan_operator.api.proxies import proxy_for

PROXY = "http://proxy.example:3128"


@pytest.mark.parametrize(
    ("host", "no_proxy", "is_direct"),
    [
        ("10.96.0.1", "", False),
        ("10.96.0.1", "*", True),
        ("10.96.0.1", "example.com, 10.96.0.0/12 ,", True),
        ("10.96.0.1", "10.96.5.5/16", True),
        ("10.96.0.1", "10.0.0.0/16,fd00::/8,not/a/cidr", False),
        ("10.96.0.1", "10.96.0.1:443", True),
        ("10.96.0.1:6443", "10.96.0.1:443", False),
        ("10.96.0.1", ".0.1", False),
        ("[fd00::1]", "fd00::/8", True),
        ("[fd00::1]", "fd00:0::1", True),
        ("[fd00::1]:6443", "[fd00::1]:6443", True),
        ("api.example.com", "Example.COM", True),
        ("example.com", "example.com", True),
        ("example.com", ".example.com", False),
        ("api.example.com", "*.example.com", True),
        ("badexample.com", "example.com", False),
        ("api.example.com", "10.0.0.0/8,:443", False),
        ("localhost:6443", "", True),
        ("127.0.0.1:6443", "", True),
        ("[::1]:6443", "", True),
    ],
)
@pytest.mark.parametrize("case", [str.upper, str.lower])
def test_no_proxy(host, no_proxy, is_direct, case):
    environment = {case("https_proxy"): PROXY, case("no_proxy"): no_proxy}
    assert proxy_for(f"https://{host}", None, environment) == (None if is_direct else PROXY)


def test_the_kubeconfigs_proxy_always_applies_and_other_variables_never_do():
    assert proxy_for("https://127.0.0.1", PROXY, {"NO_PROXY": "*", "HTTPS_PROXY": "http://other"}) == PROXY
    assert proxy_for("https://a.example", None, {"HTTP_PROXY": PROXY, "ALL_PROXY": PROXY}) is None
    assert proxy_for("https://a.example", None, {"HTTPS_PROXY": "proxy.example:3128"}) == PROXY
    assert proxy_for("https://a.example", None, {"HTTPS_PROXY": "socks5://p", "NO_PROXY": "example"}) is None


@pytest.mark.parametrize(
    ("proxy", "message"),
    [
        ("socks5://me:s3cret@p:1080", "SOCKS proxies are not"),
        ("ftp://p", "must be a URL"),
        ("http://me:s3cret", "must"),
    ],
)
def test_a_proxy_that_cannot_be_used_is_refused_without_its_password(proxy, message):
    with pytest.raises(ValueError, match=f"^HTTPS_PROXY: {message}") as raised:
        proxy_for("https://a.example", None, {"HTTPS_PROXY": proxy})
    assert "s3cret" not in str(raised.value)


def test_a_proxys_refusal_does_not_show_its_password():
    url = URL("http://me:s3cret@proxy.example")
    error = aiohttp.ClientHttpProxyError(aiohttp.RequestInfo(url, "CONNECT", {}, url), (), status=407, message="Who?")
    assert no_answer(error).message == "the proxy refused the connection: 407 Who?"
