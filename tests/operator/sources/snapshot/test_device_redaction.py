"""A snapshot holds no parameters of device drivers."""

import json

import pytest

from stowplan_operator.sources.snapshot.redaction import redact
from support import devices

CONFIG = [{"opaque": {"driver": devices.DRIVER, "parameters": {"token": "secret"}}}]


def configured():
    spec = devices.wanting()
    spec["devices"]["config"] = CONFIG
    return spec


STATUS = {"allocation": {"devices": {"config": CONFIG}}, "devices": [{"data": "secret", "networkData": "secret"}]}


@pytest.mark.parametrize(
    "made",
    [
        devices.device_class(config=CONFIG),
        devices.claim_template("t", configured()),
        devices.resource_claim("c", configured()) | {"status": STATUS},
    ],
    ids=lambda made: made["kind"],
)
def test_parameters_go_and_requests_stay(made):
    text = json.dumps(redact(made))
    assert "secret" not in text
    assert "gpu" in text
