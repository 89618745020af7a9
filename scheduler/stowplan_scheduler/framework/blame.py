"""Find the third-party plugin that an exception came from."""

from __future__ import annotations

from traceback import walk_tb
from typing import Final

from .interface import Plugin

_OWN_PACKAGES: Final = ("stowplan_scheduler.", "stowplan_autoscaling.")


class PluginError(Exception):
    """What a third-party plugin raised. Unlike a traceback, it can be sent to another process."""

    def __init__(self, plugin: str, cause: str, place: str) -> None:
        """`cause` is the exception as one text, and `place` the file and line that it came from."""
        super().__init__(plugin, cause, place)
        self.plugin, self.cause, self.place = plugin, cause, place

    def __str__(self) -> str:
        """Return the message for the plugin's author."""
        return f'plugin "{self.plugin}" failed with {self.cause} ({self.place})'


def plugin_error(failure: BaseException) -> PluginError | None:
    """Return the exception as an error of the innermost third-party plugin that was running, if one was."""
    if isinstance(failure, PluginError):
        return failure
    for depth, (frame, line) in enumerate(reversed(list(walk_tb(failure.__traceback__)))):
        suspects = [frame.f_locals.get("self")]
        if depth == 0:
            # A method that returns the wrong type, such as None, fails in the loop that has just called it.
            suspects.append(frame.f_locals.get("plugin"))
        for suspect in suspects:
            if isinstance(suspect, Plugin) and not type(suspect).__module__.startswith(_OWN_PACKAGES):
                cause = f"{type(failure).__name__}: {failure}"
                return PluginError(suspect.name, cause, f"{frame.f_code.co_filename}:{line}")
    return None
