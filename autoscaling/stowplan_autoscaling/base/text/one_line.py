"""Texts of others in messages of our own: a message stays on its line, and a terminal does what it did before.

In a module of its own, which imports nothing, since a command line that only prints an error must be quick.
"""

from __future__ import annotations


def one_line(text: str) -> str:
    """The text with line breaks and control characters made visible."""
    if text.isprintable():
        return text
    return "".join(char if char.isprintable() else repr(char)[1:-1] for char in text)


def shortened(name: str, most: int) -> str:
    """Return a name on one line of at most `most` characters. It loses its middle, as names differ at either end."""
    name = one_line(name)
    half = (most - 2) // 2
    return name if len(name) <= most else f"{name[: most - 2 - half]}..{name[-half:]}"


def shortened_apart(names: list[str], most: int) -> list[str]:
    """Return the names shortened so that those that differ still do. One stays whole if no cut can show that."""
    alike: dict[str, set[str]] = {}
    for name in names:
        alike.setdefault(shortened(name, most), set()).add(name)
    labels: dict[str, str] = {}
    for label, group in alike.items():
        if len(group) == 1:
            labels |= dict.fromkeys(group, label)
            continue
        # Keep the start, and the word in which they first differ.
        first, last = min(group), max(group)
        same = next((place for place, pair in enumerate(zip(first, last, strict=False)) if pair[0] != pair[1]), 0)
        word = max(first.rfind(mark, 0, same) for mark in "-./") + 1
        head = min(word, most // 3)
        cuts = {name: one_line(f"{name[:head]}..{name[word:]}" if word > head + 2 else name) for name in group}
        labels |= {name: cut if len(cut) <= most else f"{cut[: most - 2]}.." for name, cut in cuts.items()}
    taken = list(labels.values())
    return [labels[name] if taken.count(labels[name]) == 1 else one_line(name) for name in names]
