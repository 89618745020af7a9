"""The user of `plan` gave options, so no message may point to a field of the Simulation."""

import pytest

from stowplan_autoscaling.spec.option_terms import in_option_terms


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        ("spec.prices.file: unused columns: a", "--prices: unused columns: a"),
        ("give spot prices in spec.prices.file, or set spec.provider.spot.discount", "give spot prices with --prices"),
        ("An assumed rate; set spec.provider.spot.interruptionsPerHour.", "An assumed rate."),
        ("no NodePool: add the NodePools, or set spec.supply.none", "no NodePool: add the NodePools"),
        ("it is unknown: add it to spec.demand; b is frozen", "it is unknown; b is frozen"),
        ("a is frozen (it is unknown: add it to spec.demand)", "a is frozen (it is unknown)"),
        ("it is unknown: set spec.provider.boot (a duration)", "it is unknown"),
        ("give its run time in spec.workloads.tasks", ""),
        ("raise the target; otherwise set usage.memoryPerCore", "raise the target"),
    ],
)
def test_a_field_becomes_its_option_or_its_advice_is_left_out(message, expected):
    assert in_option_terms(message) == expected


@pytest.mark.parametrize(
    "message",
    [
        "not read: set spec.kubelet.maxPods too",
        "Node a: set spec.providerID",
        "a: spec.provider is not used",
        "Pooler db: spec.cluster: is not simulated",
        "Shop a: spec.prices.fileName is not simulated",
        "cannot read my-spec.prices.file",
        '"spec.prices.file": is no label',
        '"todo: set spec.provider": is no duration',
    ],
)
def test_fields_of_the_user_s_own_objects_stay(message):
    assert in_option_terms(message) == message
