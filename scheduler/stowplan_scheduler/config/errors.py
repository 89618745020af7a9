"""The one exception of the configuration package.

Upstream reports a bad configuration at three moments, and the moment decides the shape of the text: decoding stops with
one error, validation lists all of them, building a profile stops with the first.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from .field_error import aggregate_text

Stage = Literal["decode", "validate", "build"]


class ConfigurationError(ValueError):
    """A configuration that kube-scheduler v1.37.2 would refuse.

    `errors` holds upstream's texts, one per finding; `stage` says who found them; `source` names the file, if there is
    one. `str()` is one line, fit for a log or a terminal. `configuration_error_text` gives upstream's own text, line
    breaks included. `advice` is ours: what to do about a plugin that is not installed.
    """

    def __init__(self, errors: Sequence[str], stage: Stage, source: str = "", advice: str = "") -> None:
        self.errors: tuple[str, ...] = tuple(errors)
        self.stage: Stage = stage
        self.source = source
        self.advice = advice
        super().__init__(self.errors, stage, source)

    @property
    def messages(self) -> tuple[str, ...]:
        """`errors` as users are shown them: with the advice."""
        return tuple(f"{text}; {self.advice}" for text in self.errors) if self.advice else self.errors

    def __str__(self) -> str:
        text = aggregate_text(self.messages).replace("\r", "\\r").replace("\n", "\\n")
        return f"{self.source}: {text}" if self.source else text


def configuration_error_text(error: ConfigurationError) -> str:
    """What the real scheduler prints for this error: the text of Go's error value, aggregates in brackets."""
    return aggregate_text(error.errors)
