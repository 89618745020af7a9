"""The blocks that an answer is made of. All text is plain and may be a user's, so each printer escapes it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from itertools import zip_longest
from typing import Final, Literal, NamedTuple

Tone = Literal["", "good", "doubtful", "bad"]

BAR_SIGNS: Final = "#+."
AS_BLOCKS: Final = str.maketrans(BAR_SIGNS, "█▒░")
"""This turns a bar into block characters, for where those can be shown."""


class Cell(NamedTuple):
    """A Cell of a table. In a column of figures, `change` is the difference from the baseline."""

    text: str
    tone: Tone = ""
    change: str = ""


class Column(NamedTuple):
    """A Column of a table. The terminal joins and wraps "text" columns, and shows a "detail" only with --details.

    A "value" is a short text that is never wrapped. A table of figures may end with a "remark", which is wrapped in
    its column. The cells of a "bar" come from `bar`.
    """

    title: str
    kind: Literal["name", "status", "value", "figure", "text", "detail", "bar", "remark"] = "text"
    subtitle: str = ""
    longest: int = 24
    """The terminal shortens a name to this many characters."""

    @property
    def heading(self) -> str:
        """Return the title with the subtitle in brackets."""
        return f"{self.title} ({self.subtitle})" if self.subtitle else self.title


@dataclass(frozen=True, slots=True)
class Paragraph:
    """A Paragraph is never cut. Only the report shows `badge` and `link`, which is a text and a section's id."""

    text: str
    role: Literal["headline", "plain", "note"] = "plain"
    _: KW_ONLY
    badge: Cell | None = None
    link: tuple[str, str] | None = None
    is_apart: bool = False
    """The terminal puts an empty line before it."""
    command: str = ""
    """A shell command that follows the text. It is printed so that it can be copied."""


@dataclass(frozen=True, slots=True)
class Listing:
    """A Listing is a titled list, the most important item first.

    Items beyond `most` are folded, and the terminal goes down to `least` to fit a screen. Without `most`, all items are
    shown. The terminal shows whatever is folded only with --details.
    """

    title: str
    items: Sequence[str]
    _: KW_ONLY
    most: int | None = None
    least: int = 1
    commands: Sequence[str] = ()
    """A shell command, or "", for each item. It is printed so that it can be copied."""
    is_folded: bool = False
    is_optional: bool = False
    """If the terminal has room for none of the items, it leaves out the title too."""

    def first(self, count: int | None) -> list[tuple[str, str]]:
        """Return the first items, each with its command."""
        return list(zip_longest(self.items[:count], self.commands[:count], fillvalue=""))


@dataclass(frozen=True, slots=True)
class Table:
    """A Table, of which the terminal shows `most` rows. The row with the index `pinned` is never left out.

    If the table is folded and there is room, the terminal prints the one line `digest` instead.
    """

    title: str
    columns: Sequence[Column]
    rows: Sequence[Sequence[Cell]]
    _: KW_ONLY
    most: int | None = None
    pinned: int = 0
    is_folded: bool = False
    digest: str = ""
    keeps_columns: bool = False
    """To fit the terminal, names are shortened further, and no column of figures is left out."""
    width: int = 0
    """The terminal columns that a table of figures may take, if it needs more than prose does.

    A plain table without a width may take the whole terminal.
    """
    bar_parts: Sequence[str] = ()
    """What the parts of its bars mean."""
    is_plain: bool = False
    """The terminal aligns all cells under one line of headings, wraps the last column, and leaves no column out."""
    is_indented: bool = False
    """The rows of a plain table are indented, as the parts of its title or first heading."""

    @property
    def bar_legend(self) -> str:
        """Return the line that explains its bars, or ""."""
        return "  ".join(f"{sign} {meaning}" for sign, meaning in zip(BAR_SIGNS, self.bar_parts, strict=False))

    def first(self, count: int | None) -> Sequence[Sequence[Cell]]:
        """Return the first rows, with the pinned one among them."""
        if count is None or self.pinned < count:
            return self.rows[:count]
        return [*self.rows[: count - 1], self.rows[self.pinned]]


class LabelledLine(NamedTuple):
    """A line of a finding, such as "Why" or "Fix". A private line is printed only in the terminal and the report."""

    label: str
    text: str
    is_private: bool = False


@dataclass(frozen=True, slots=True)
class FindingCard:
    """A finding as it is shown: a title with an amount beside it, labelled lines, and a command to copy."""

    title: str
    amount: str = ""
    lines: Sequence[LabelledLine] = ()
    command: str = ""
    map_key: str = ""
    """The `text` of the finding, by which the report links it to the node map."""

    @property
    def public_lines(self) -> list[LabelledLine]:
        """Return the lines that may be shown to people who cannot read the cluster."""
        return [line for line in self.lines if not line.is_private]


@dataclass(frozen=True, slots=True)
class FindingList:
    """Numbered findings, the most important first. Those beyond `most` are folded."""

    findings: Sequence[FindingCard]
    _: KW_ONLY
    title: str = ""
    most: int | None = None
    least: int | None = None
    """If it is set, the terminal goes down to so many to fit a screen."""
    is_folded: bool = False
    first_number: int = 1


Section = Listing | Table | FindingList
"""A block that has a title, and can be folded."""
Block = Paragraph | Section


class PatchTexts(NamedTuple):
    """The texts of the files at `path` by name, and the number of its files that are left out."""

    path: str
    texts: Mapping[str, str]
    left_out: int


@dataclass(frozen=True, slots=True)
class Answer:
    """An Answer has its blocks in reading order; empty ones are not printed. The terminal aims at `lines` lines."""

    title: str
    blocks: Sequence[Block]
    lines: int = 30
    patches: Sequence[PatchTexts] = ()
    """The files that its steps name. Only the report shows them, since its reader may not have the files."""

    @property
    def filled(self) -> list[Block]:
        """Return the blocks that have content."""
        return [each for each in self.blocks if size_of(each)]

    @property
    def unfolded(self) -> list[Block]:
        """Return the blocks that a reader sees at once."""
        return [each for each in self.filled if isinstance(each, Paragraph) or not each.is_folded]

    @property
    def folded(self) -> list[Section]:
        """Return the folded blocks, and the ends of lists that are too long."""
        found: list[Section] = []
        for each in self.filled:
            if not isinstance(each, Paragraph) and each.is_folded:
                found.append(each)
            elif isinstance(each, Listing) and each.most is not None and each.items[each.most :]:
                items, commands = each.items[each.most :], each.commands[each.most :]
                found.append(replace(each, title=f"{each.title}, continued", items=items, commands=commands))
            elif isinstance(each, FindingList) and each.most is not None and each.findings[each.most :]:
                rest, number = each.findings[each.most :], each.first_number + each.most
                found.append(FindingList(rest, title="More findings", first_number=number))
        return found


def bar(amounts: Sequence[int], scale: float) -> str:
    """Return a bar of up to three parts, with `scale` characters for each unit. No part that has any is left out."""
    lengths = (max(round(amount * scale), 1) if amount else 0 for amount in amounts)
    return "".join(sign * length for sign, length in zip(BAR_SIGNS, lengths, strict=False))


def size_of(block: Block) -> int:
    """Return the number of items or rows. A paragraph with text counts as one."""
    if isinstance(block, Paragraph):
        return 1 if block.text else 0
    if isinstance(block, FindingList):
        return len(block.findings)
    return len(block.items if isinstance(block, Listing) else block.rows)
