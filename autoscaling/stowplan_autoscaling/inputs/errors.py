"""Errors about input: one line that names the file, the object, the field and what is allowed."""

from __future__ import annotations

import re
from collections.abc import Mapping

from stowplan_autoscaling.base.text.one_line import one_line


class FieldError(ValueError):
    """A field of an object that is being read is wrong. Whoever knows file and object makes an InputError of it."""

    def __init__(self, field: str, message: str) -> None:
        super().__init__(f"{field}: {message}" if field else message)
        self.field = field
        self.message = message


class AbsentError(FieldError):
    """An object lacks the container, metric or field that an edit is for. An edit of many objects skips it."""


class InputError(ValueError):
    """Input that cannot be used.

    `source` is the file and the place in it ("web.yaml: document 3"), `object` the kind and name ("Pod default/web"),
    `field` the path of the field ("spec.containers[0].image"). Each may be empty. `str()` is always a single line.
    """

    def __init__(self, source: str, object: str, field: str, message: str) -> None:
        self.source = one_line(source)
        self.object = one_line(object)
        self.field = one_line(field)
        self.message = one_line(message)
        super().__init__(": ".join(part for part in (self.source, self.object, self.field, self.message) if part))

    @classmethod
    def of(cls, source: str, object: str, error: FieldError) -> InputError:
        """The error about a field, now with its file and object."""
        return cls(source, object, error.field, error.message)

    def naming(self, originals: Mapping[str, str]) -> InputError:
        """Return the error with the names that the user knows in place of the paths of generated copies.

        The message is covered too, since an error in an included file is the message of the field that includes it.
        """
        source, message = self.source, self.message
        for copy, original in originals.items():
            # The items of a copy are not numbered as those of its original.
            place = re.compile(re.escape(copy) + r"(?:[:,] item \d+)?")
            source, message = original.join(place.split(source)), original.join(place.split(message))
        return InputError(source, self.object, self.field, message)


class ShortHistoryError(InputError):
    """The history has `found` of the `needed` seconds, as it has for a while after Prometheus was installed."""

    def __init__(self, problem: str, needed: int, advice: str = "", *, found: int = 0) -> None:
        super().__init__("history", "", "", f"{problem}: {advice}" if advice else problem)
        self.problem = problem
        self.needed = needed
        self.found = found

    def naming(self, originals: Mapping[str, str]) -> InputError:
        """Return this error, which names no file."""
        return self


def shown(value: object, limit: int = 60) -> str:
    """A value of a document as the reader wrote it, cut to `limit` characters."""
    match value:
        case None:
            return "null"
        case bool():
            return "true" if value else "false"
        case str():
            text = f'"{value}"'
        case dict():
            return "a mapping"
        case list() | tuple():
            return "a list"
        case _:
            text = str(value)
    return text if len(text) <= limit else text[: limit - 4] + '..."'[: 4 if isinstance(value, str) else 3]
