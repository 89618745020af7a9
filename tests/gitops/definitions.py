"""CRDs and their objects, by kubectl."""

import time


def resources(kubectl):
    """All of Stowplan's. Kinds are named, since kubectl takes a category from a cache that may be stale."""
    return kubectl.get("schedulerprofiles,nodepools.stowplan.io,simulations")["items"]


def wait_established(kubectl):
    """Until all are. `kubectl wait` fails on a CRD that has no conditions yet, so this asks again."""
    deadline = time.monotonic() + 90
    while (done := kubectl.run("wait", "--for=condition=Established", "crd", "--all", "--timeout=50s")).returncode:
        assert time.monotonic() < deadline, done.stderr
        time.sleep(0.2)
