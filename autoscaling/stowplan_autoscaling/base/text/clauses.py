"""Make sentences from clauses. Nothing here splits a text, so a clause states one fact."""

from __future__ import annotations

import re
from typing import Final

_PLAIN_WORD: Final = re.compile(r"[a-z]+('s|,|:)?( |$)")


def capitalized(clause: str) -> str:
    """Return a clause with a capital, unless it begins with a name such as maxReplicas, shop/web or kube-proxy."""
    return clause[0].upper() + clause[1:] if _PLAIN_WORD.match(clause) else clause


def sentence(*clauses: str) -> str:
    """Return each clause as a sentence, with a space between them. Empty clauses are left out."""
    return " ".join(f"{capitalized(clause).removesuffix('.')}." for clause in clauses if clause)


def continued(first: str, *clauses: str) -> str:
    """Return clauses as one text that a template can embed: it lacks the first capital and the last full stop."""
    return ". ".join([first, *map(capitalized, clauses)])
