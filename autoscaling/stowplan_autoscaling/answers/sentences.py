"""Turn the clauses of warnings, gaps and stored results into the whole sentences that an answer shows."""

from __future__ import annotations

import re
from typing import Final

_HEADLINE: Final = 150
"""So many characters fit on two lines of a terminal, wherever they wrap."""
_PART: Final = re.compile(r"""(?:"[^"]*"|`[^`]*`|\([^()]*\)|[^;]|;(?! ))+""")
"""The text up to the next semicolon that is outside quotes and brackets."""
_FIRST_WORD: Final = re.compile(r"[a-z]+(-[a-z]+)?('s|,|:)? ")
_PROGRAMS: Final = ("kube-", "kubectl ", "stowplan ", "cluster-autoscaler ")
_BETWEEN_SENTENCES: Final = re.compile(r"(?<=[^\s.]\.) (?=[^a-z])")


def as_sentences(clauses: str) -> str:
    """Return each clause of a message as a sentence. A name such as maxReplicas or shop/web keeps its first letter."""
    sentences = []
    for part in filter(None, map(str.strip, _PART.findall(clauses))):
        is_word = _FIRST_WORD.match(part) and not part.startswith(_PROGRAMS)
        sentences.append(f"{part[0].upper() if is_word else part[0]}{part[1:].removesuffix('.')}.")
    return " ".join(sentences)


def first_and_rest(text: str) -> tuple[str, str]:
    """Return the first sentence of a text, and the others."""
    first, *others = _BETWEEN_SENTENCES.split(text)
    return first, " ".join(others)


def headline_and_rest(text: str) -> tuple[str, str]:
    """Return the first sentence, with the second if both fit a headline, and then the others."""
    first, rest = first_and_rest(text)
    second, others = first_and_rest(rest)
    return (f"{first} {second}".strip(), others) if fits_headline(first, second) else (first, rest)


def fits_headline(*sentences: str) -> bool:
    """Return whether sentences take at most two lines."""
    return len(" ".join(sentences)) <= _HEADLINE
