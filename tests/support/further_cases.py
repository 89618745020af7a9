"""The split of the slow tests between `make test-slow` and `make test-slow-rest`."""

from collections import Counter

_STRIDE = 3
_ALWAYS_WHOLE = ("rig", "oracle", "smoke", "every_case")


def further_cases(items):
    """Return the cases of each parametrized slow test other than its first, fourth, seventh and so on.

    Every test function keeps a case. Those with a marker of `_ALWAYS_WHOLE` keep all of theirs.
    """
    seen = Counter()
    further = []
    for item in items:
        if not item.get_closest_marker("slow") or any(item.get_closest_marker(name) for name in _ALWAYS_WHOLE):
            continue
        function = item.nodeid.partition("[")[0]
        if seen[function] % _STRIDE:
            further.append(item)
        seen[function] += 1
    return further
