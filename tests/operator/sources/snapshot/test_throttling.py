"""An API server that asks a snapshot to wait."""

import json
import time
from types import SimpleNamespace

import pytest

from stowplan_autoscaling.cosim.loading.schema.kinds import EVENTS
from stowplan_operator.sources.snapshot.listing import Lister, OutOfTimeError, UnlistedError

LIST = SimpleNamespace(status=200, headers={}, data=b'{"kind":"List"}')


def refusal(status=429, header=None, **details):
    body = json.dumps({"kind": "Status", "message": "later", "details": details}).encode()
    return SimpleNamespace(status=status, headers={"Retry-After": header} if header else {}, data=body)


@pytest.fixture
def pauses(monkeypatch):
    slept = []
    monkeypatch.setattr("time.sleep", slept.append)
    return slept


@pytest.fixture
def lister(monkeypatch):
    """Return a function that makes a Lister whose server gives some answers, and then the list."""

    def make(*answers):
        left = iter(answers)
        pool = SimpleNamespace(request=lambda *_, **__: next(left, LIST), connection_pool_kw={})
        monkeypatch.setattr("kubernetes.client.rest.RESTClientObject", lambda _: SimpleNamespace(pool_manager=pool))
        credentials = {"headers": lambda _: {}, "renew": lambda _: SimpleNamespace(header="")}
        return Lister(SimpleNamespace(server="", client_configuration=None, ssl_context=None, **credentials))

    return make


@pytest.mark.parametrize(
    ("answers", "waited"),
    [
        ([refusal(header="4")] * 10, [4] * 10),
        ([refusal(503, "30"), refusal(retryAfterSeconds=2)], [30, 2]),
        ([refusal(header="soon"), refusal(500)], [0.25, 0.5]),
    ],
)
def test_it_waits_as_long_as_the_server_asks(lister, pauses, answers, waited):
    assert len(list(lister(*answers).pages(EVENTS))) == 1
    assert pauses == waited


@pytest.mark.parametrize(("header", "waited"), [("1", [1] * 10), ("120", [120] * 2), ("9" * 400, [])])
def test_it_gives_up_after_ten_retries_or_five_minutes(lister, pauses, header, waited):
    with pytest.raises(UnlistedError, match="HTTP 429: later"):
        list(lister(*[refusal(header=header)] * 20).pages(EVENTS))
    assert pauses == waited


def test_it_does_not_wait_past_a_deadline(lister, pauses):
    throttled = lister(refusal(header="200"))
    with throttled.until(time.monotonic() + 100), pytest.raises(OutOfTimeError):
        list(throttled.pages(EVENTS))
    assert pauses == []
