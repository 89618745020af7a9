"""Which slow tests wait for the step test-slow-rest."""

from types import SimpleNamespace

from support.further_cases import further_cases


def cases(function, count, *markers):
    return [
        SimpleNamespace(nodeid=f"{function}[{number}]", get_closest_marker=markers.__contains__)
        for number in range(count)
    ]


def test_each_slow_test_keeps_its_first_case_and_every_third():
    items = cases("a", 5, "slow") + cases("b", 1, "slow") + cases("c", 2, "slow")
    assert [item.nodeid for item in further_cases(items)] == ["a[1]", "a[2]", "a[4]", "c[1]"]


def test_quick_tests_and_those_against_real_programs_stay_whole():
    items = cases("a", 3) + cases("b", 3, "slow", "rig") + cases("c", 3, "slow", "oracle")
    assert further_cases(items + cases("d", 3, "slow", "smoke")) == []
