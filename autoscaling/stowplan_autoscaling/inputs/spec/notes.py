"""Define the record of a warning, an assumption or a caveat: something that a result rests on."""

from __future__ import annotations

from msgspec import Struct

from stowplan_autoscaling.base.text.clauses import sentence

from .errors import some_of


class Note(Struct, frozen=True, kw_only=True, rename="camel"):
    """A warning, an assumption or a caveat. Each clause states one fact, and `remedy` says how to remove the doubt.

    Code tells notes apart by `code`, never by their words.
    """

    code: str
    clauses: tuple[str, ...]
    remedy: str = ""
    is_decisive: bool = False
    """Whether it could change the reader's decision. An answer shows the others only with --details."""
    candidates: tuple[str, ...] = ()
    """The candidates that it is about, if there are several."""
    workloads: tuple[str, ...] = ()
    """The workloads whose harm its remedy would mend, or that it would route to a profile."""

    @property
    def sentences(self) -> str:
        """Return the note as an answer shows it."""
        return self._of_candidates(sentence(*self.clauses, self.remedy))

    @property
    def text(self) -> str:
        """Return the note as one sentence, for the lists of strings in a stored result."""
        return self._of_candidates(sentence(self.warning))

    @property
    def warning(self) -> str:
        """Return the note as standard error and the lists of `warnings` have it."""
        return "; ".join(filter(None, (*self.clauses, self.remedy)))

    def _of_candidates(self, text: str) -> str:
        return f"{some_of(self.candidates)}: {text}" if self.candidates else text
