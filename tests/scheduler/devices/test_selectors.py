"""CEL selectors, good and bad. What the oracle can judge is in tests/conformance/gen_devices.py."""

import msgspec
import pytest

from stowplan_scheduler.devices import cel
from stowplan_scheduler.objects.devices import Device

DEVICE = msgspec.convert(
    {
        "attributes": {
            "model": {"string": "a100"},
            "other.io/rank": {"int": 3},
            "driver": {"version": "1.2.3-rc.2+b7"},
        },
        "capacity": {"memory": {"value": "40Gi"}},
    },
    Device,
)
DOUBLING = "".join(f"cel.bind(a{n + 1}, {'+'.join([f'a{n}'] * 40)}, " for n in range(8))


@pytest.mark.parametrize(
    "expression",
    [
        'device.attributes["d"].model == "a100" && device.attributes["other.io"].rank == 3',
        'device.capacity["d"].memory == quantity("40960Mi")',
        'device.capacity["d"].memory.sub(quantity("1Gi")).add(1).isLessThan(quantity("40Gi"))',
        'sign(quantity("-1m")) == -1 && !quantity("1m").isInteger() && !isQuantity("much")',
        'device.attributes["d"].driver.isGreaterThan(semver("1.2.3-rc.1"))',
        'device.attributes["d"].driver.minor() == 2',
        'semver("1.2.3-rc.10").isLessThan(semver("1.2.3")) && isSemver("v01", true) && !isSemver("v01")',
        'size(device.attributes["unknown.io"]) == 0 && !has(device.capacity["unknown.io"].memory)',
        '!("unknown.io" in device.attributes)',
        'sets.contains(["a100", "h100"], [device.attributes["d"].model]) && [1, 2].max() == 2',
    ],
)
def test_what_is_true_of_a_device(expression):
    assert cel.matches(expression, "d", DEVICE) is True


@pytest.mark.parametrize(
    ("expression", "error", "text"),
    [
        ("1 +", cel.CompileError, "Syntax error"),
        ("", cel.CompileError, "compilation failed"),
        ("1 + 1", cel.CompileError, "must evaluate to bool"),
        ("true || " * 2000 + "true", cel.CompileError, "longer than 10240 bytes"),
        (f'cel.bind(a0, "x", {DOUBLING} a8 == ""{")" * 9}', cel.CompileError, "exceeds cost limit"),
        ("lists.range(999).all(a, lists.range(999).all(b, true))", cel.EvaluationError, "cost limit exceeded"),
        ('device.attributes["d"].colour == "red"', cel.EvaluationError, "no such key: colour"),
        ('device.attributes["d"].model', cel.EvaluationError, "could not be converted to bool"),
        ('device.attributes["d"].driver.isLessThan(quantity("1"))', cel.EvaluationError, "no such overload"),
        ('sign(quantity("much")) == 0', cel.EvaluationError, "quantities must match"),
    ],
    ids=lambda value: value[:30] if isinstance(value, str) else "",
)
def test_what_is_wrong_with_a_selector(expression, error, text):
    with pytest.raises(error, match=text):
        cel.matches(expression, "d", DEVICE)
