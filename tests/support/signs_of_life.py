"""A plugin that says what pytest is doing whenever it has printed nothing for a while."""

import threading
import time

_SILENCE = 12.0


class SignsOfLife:
    """With parallel processes, pytest prints nothing while they collect the tests, or all run a long one."""

    def __init__(self, config):
        self._config = config
        self._doing = "collecting the tests"
        self._started = self._printed = time.monotonic()
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)

    def pytest_sessionstart(self):
        self._thread.start()

    def pytest_runtest_logstart(self, location):
        self._doing = f"running {location[0]}"

    def pytest_runtest_logfinish(self):
        self._printed = time.monotonic()

    def pytest_sessionfinish(self):
        self._ended.set()
        self._thread.join()

    def _watch(self):
        terminal = self._config.get_terminal_writer()
        while not self._ended.wait(1):
            now = time.monotonic()
            if now - self._printed >= _SILENCE:
                self._printed = now
                line_break = "\n" if terminal.width_of_current_line else ""
                terminal.line(f"{line_break}{self._doing}, {now - self._started:.0f} s so far")
                terminal.flush()
