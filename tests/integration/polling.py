"""The pause between two looks at a real control plane."""

import time

_SHORTEST = 0.05
_LONGEST = 0.3


def pause(started: float) -> None:
    """Sleep for a tenth of the time since `started`, a reading of `time.monotonic`.

    A short wait ends promptly, and a long one does not keep the API server and etcd busy with twenty requests a second.
    """
    waited = time.monotonic() - started
    time.sleep(min(max(waited / 10, _SHORTEST), _LONGEST))
