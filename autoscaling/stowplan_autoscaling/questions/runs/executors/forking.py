"""Decide whether a worker can be a fork of this process, which has done the imports already."""

from __future__ import annotations

import sys
import threading
from typing import Final

CAN_FORK: Final = sys.platform == "linux"
"""Windows has no fork, and the system libraries of macOS may crash in a forked process."""


class HarmlessThread(threading.Thread):
    """A thread that takes no lock which a run needs. It may print, since a fork opens its own streams."""


def is_safe_to_fork() -> bool:
    """Return whether a fork can run now. It would wait for ever for a lock that another thread holds at this moment."""
    others = (thread for thread in threading.enumerate() if thread is not threading.current_thread())
    return CAN_FORK and all(isinstance(thread, HarmlessThread) for thread in others)
