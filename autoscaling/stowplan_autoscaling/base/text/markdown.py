"""Print an answer as a pull-request comment, in GitHub-flavoured Markdown."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from .blocks import (
    AS_BLOCKS,
    Answer,
    Block,
    Cell,
    Column,
    FindingList,
    LabelledLine,
    Listing,
    Paragraph,
    Section,
    Table,
    size_of,
)
from .kubectl import with_context
from .one_line import one_line

_LONGEST: Final = 1000
"""The characters of one text."""
_LARGEST: Final = 60_000
"""The bytes of the comment. GitHub refuses more than 65,536 characters, and the Action adds a few lines."""

_MARKUP: Final = re.compile(r"[\\`*_\[\]|~$!#]|^[-+](?!\d)")
_NUMBERED: Final = re.compile(r"^(\d+)(?=[.)](?: |$))")
_ENTITIES: Final = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;"})
_LINKED: Final = re.compile(
    r"(?<=[@#!])(?=\w)|(?<=:)(?=//|[\w+\\-]+:)(?!\d\d:)|(?<=www)(?=\.)|(?<=GH)(?=-\d)", re.IGNORECASE
)
"""Within mentions, issue numbers, addresses and emoji names. Hosts find them in the rendered text, so no backslash
stops that; a zero-width space does."""


def markdown(answer: Answer) -> str:
    """Return the comment. If GitHub would refuse its size, the longest lists and tables lose their ends."""
    most = max(map(size_of, answer.blocks), default=1)
    while True:
        parts = [f"### Stowplan: {escaped(answer.title)}", *(_unfolded(each, most) for each in answer.unfolded)]
        parts += [_folded(each, most) for each in answer.folded]
        if _size(parts) <= _LARGEST or most == 1:
            break
        most = max(most * 3 // 4, 1)
    while _size(parts) > _LARGEST:
        parts[-2:] = ["The rest is too long for a comment."]
    return "\n\n".join(parts) + "\n"


def _size(parts: Sequence[str]) -> int:
    return sum(len(part.encode()) for part in parts)


def escaped(text: str) -> str:
    """Anybody's text as text: no markup, HTML, link, mention or control character comes of it."""
    text = one_line(text).strip()
    text = text if len(text) <= _LONGEST else f"{text[:_LONGEST]}..."
    text = _NUMBERED.sub(r"\1\\", _MARKUP.sub(r"\\\g<0>", text.translate(_ENTITIES)))
    return _LINKED.sub("&#8203;", text)


def _unfolded(block: Block, most: int) -> str:
    if isinstance(block, Paragraph):
        text = f"**{escaped(block.text)}**" if block.role == "headline" else escaped(block.text)
        return f"{text}\n\n    {one_line(with_context(block.command))}" if block.command else text
    body = _body(block, most if isinstance(block, Table) else min(most, block.most or most))
    return f"**{escaped(block.title)}**\n\n{body}" if block.title else body


def _folded(block: Section, most: int) -> str:
    body = _body(block, most)
    # The summary is HTML, in which a backslash escapes nothing.
    title = _LINKED.sub("&#8203;", one_line(block.title).translate(_ENTITIES))
    return f"<details><summary>{title}</summary>\n\n{body}\n\n</details>"


def _body(block: Section, most: int) -> str:
    if isinstance(block, FindingList):
        return _findings(block, most)
    return _table(block, most) if isinstance(block, Table) else _list(block, most)


def _item(line: LabelledLine) -> str:
    if not line.label:
        return f"- {escaped(line.text)}"
    return f"- **{escaped(line.label)}:** {escaped(line.text)}"


def _findings(block: FindingList, most: int) -> str:
    parts = []
    for number, card in enumerate(block.findings[:most], block.first_number):
        amount = f" ({escaped(card.amount)})" if card.amount else ""
        parts.append(f"**{number}\\. {escaped(card.title)}**{amount}")
        lines = [_item(line) for line in card.public_lines]
        if card.command:
            # Nothing within a line can end an indented code block.
            lines.append(f"\n      {one_line(with_context(card.command))}")
        if lines:
            parts.append("\n".join(lines))
    if len(block.findings) > most:
        parts.append(f"and {len(block.findings) - most:,} more")
    return "\n\n".join(parts)


def _list(listing: Listing, most: int) -> str:
    lines = []
    for item, command in listing.first(most):
        lines.append(f"- {escaped(item)}")
        if command:
            # Nothing within a line can end an indented code block.
            lines.append(f"\n      {one_line(with_context(command))}\n")
    if len(listing.items) > most:
        lines.append(f"- and {len(listing.items) - most:,} more")
    return "\n".join(lines)


def _table(table: Table, most: int) -> str:
    if not any(column.heading for column in table.columns):
        # A Markdown table cannot do without headings.
        items = [": ".join(cell.text for cell in row if cell.text) for row in table.rows]
        return _list(Listing("", items), most if table.is_folded else min(most, table.most or most))
    rows = [
        [escaped(column.heading) for column in table.columns],
        ["--:" if column.kind == "figure" else ":--" for column in table.columns],
    ]
    for row in table.first(most):
        rows.append([_cell(column, cell) for column, cell in zip(table.columns, row, strict=True)])
    if len(table.rows) > most:
        rows.append([f"and {len(table.rows) - most:,} more"])
    legend = ["", table.bar_legend.translate(AS_BLOCKS)] if table.bar_parts else []
    return "\n".join([*map(_row, rows), *legend])


def _cell(column: Column, cell: Cell) -> str:
    if column.kind == "bar":
        return escaped(cell.text.translate(AS_BLOCKS))
    if column.kind != "figure":
        return escaped(cell.text)
    remarks = [cell.change] if cell.change else []
    if cell.tone == "bad":
        remarks.append("worse")
    text = escaped(f"{cell.text} ({', '.join(remarks)})" if remarks else cell.text)
    return f"**{text}**" if cell.tone else text


def _row(cells: Sequence[str]) -> str:
    return f"| {' | '.join(cells)} |"
