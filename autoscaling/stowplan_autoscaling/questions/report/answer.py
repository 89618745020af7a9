"""Print an answer as HTML."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import takewhile
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.blocks import (
    BAR_SIGNS,
    Answer,
    Block,
    Cell,
    Column,
    FindingCard,
    FindingList,
    Listing,
    Paragraph,
    PatchTexts,
    Section,
    Table,
    size_of,
)
from stowplan_autoscaling.base.text.kubectl import with_context
from stowplan_autoscaling.questions.answer.patch_texts import MOST_LINES

from .markup import Child, Markup, chip, key, legend, table, tag, text

_ROWS: Final = 25
_MOST_FOLDS: Final = 3
_CHIPS: Final = {"": "", "good": "good", "doubtful": "bad", "bad": "bad"}
_OUTCOMES: Final = {"good": "better", "bad": "worse"}
_CODE: Final = re.compile(r"`([^`]+)`")
_PLACEHOLDERS: Final = {
    "CONTEXT": "Replace CONTEXT with this cluster's context in your kubeconfig.",
    "...": "Replace each ... with your own value. This page names no server, and holds no credential.",
}
_OPEN_LINES: Final = 40
"""Patches are folded if together they have more lines."""
_BAR_COLOURS: Final = ("var(--link)", "var(--soft)", "var(--line)")
_BAR_UNIT: Final = 0.5
"""The width in em of one character of a bar."""


class Picture(NamedTuple):
    """What stands under a headline, and the texts of the findings that it can highlight, by their numbers."""

    content: Child = None
    findings: Sequence[str] = ()


_NO_PICTURE: Final = Picture()


def answer_section(
    identity: str,
    answer: Answer,
    *more: Child,
    chart: Child = None,
    colours: Mapping[str, str] | None = None,
    picture: Picture = _NO_PICTURE,
    is_picture_last: bool = False,
) -> Markup:
    """Return an answer as a section, followed by `more`.

    The `picture` follows the untitled blocks, or with `is_picture_last` all that are not folded. The `chart` follows
    that, beside any lists. A name in a table gets a dot if it is in `colours`.
    """
    blocks, dots = answer.unfolded, colours or {}
    top = list(takewhile(lambda each: isinstance(each, Paragraph) or not each.title, blocks))
    if is_picture_last:
        top = blocks
    lists = list(takewhile(lambda each: isinstance(each, Listing), blocks[len(top) :]))
    left = tag("div", [_unfolded(each, dots, picture.findings) for each in lists]) if lists else None
    return tag(
        "section",
        tag("h2", identity.capitalize(), id=f"{identity}-title", class_="unseen"),
        [_unfolded(each, dots, picture.findings) for each in top],
        # The patches follow the next step, which is the last block.
        _patches(answer.patches) if is_picture_last else None,
        picture.content,
        tag("div", left, chart, class_="beside"),
        [_unfolded(_with_title(each), dots, picture.findings) for each in blocks[len(top) + len(lists) :]],
        None if is_picture_last else _patches(answer.patches),
        _details(answer.folded, dots, picture.findings),
        more,
        id=identity,
        class_="answer",
        aria_labelledby=f"{identity}-title",
    )


def _with_title(block: Block) -> Block:
    """Give a table a title if it lacks one, or it would seem to belong to the heading above it."""
    return replace(block, title=block.columns[0].title) if isinstance(block, Table) and not block.title else block


def html_of(blocks: Sequence[Block]) -> Child:
    """Return the blocks that have content, for a section that is no answer. Their tables are whole."""
    whole = (block for block in blocks if size_of(block))
    return [
        [tag("h3", block.title) if block.title else None, _content(block, {})]
        if isinstance(block, Table)
        else _unfolded(block, {})
        for block in whole
    ]


def _details(blocks: Sequence[Section], colours: Mapping[str, str], findings: Sequence[str]) -> Child:
    """Return a fold for each block, or one fold for all of them if they are many."""
    if len(blocks) <= _MOST_FOLDS:
        return [folded(block.title, size_of(block), _content(block, colours, findings)) for block in blocks]
    parts = [[tag("h3", block.title), _content(block, colours, findings)] for block in blocks]
    return tag(
        "details", tag("summary", f"Details: {'; '.join(dict.fromkeys(block.title for block in blocks))}"), parts
    )


def folded(title: str, count: int, content: Child) -> Child:
    """Return content that opens on a click, or nothing if it has no entries."""
    return tag("details", tag("summary", f"{title} ({count:,})"), content) if count else None


def bullets(items: Sequence[Child]) -> Markup:
    """Return a list."""
    return tag("ul", [tag("li", item) for item in items])


def badge(status: Cell) -> Markup:
    """Return a status in the colour of its tone."""
    return chip(status.text, _CHIPS[status.tone])


def _unfolded(block: Block, colours: Mapping[str, str], findings: Sequence[str] = ()) -> Child:
    if isinstance(block, Paragraph):
        before: Child = None
        style = f"{block.role} apart" if block.is_apart else block.role
        if block.badge and block.role == "headline":
            # A headline states the outcome itself, so it takes only the colour of the badge.
            style = f"headline {block.badge.tone}".rstrip()
        elif block.badge:
            before = [badge(block.badge), " "]
        after = [" ", tag("a", block.link[0], href=f"#{block.link[1]}")] if block.link else None
        return [tag("p", before, with_code(block.text), after, class_=style), _command(block.command)]
    if isinstance(block, Table):
        return [tag("h3", block.title) if block.title else None, _first_rows(block, colours)]
    if isinstance(block, FindingList):
        return [tag("h3", block.title) if block.title else None, _cards(block, block.most, findings)]
    items = _items(block, block.most)
    count = tag("span", f" {len(items)} of {len(block.items):,}", class_="unit")
    return [tag("h3", block.title, count if len(items) < len(block.items) else None), bullets(items)]


def _first_rows(block: Table, colours: Mapping[str, str]) -> Child:
    """Return a table, with the rest of a long one folded."""
    count = max(_ROWS, block.pinned + 1)
    first, rest = replace(block, rows=block.rows[:count]), replace(block, rows=block.rows[count:])
    return [_content(first, colours), folded("More rows", len(rest.rows), _content(rest, colours))]


def _items(listing: Listing, most: int | None) -> list[Child]:
    return [[with_code(item), _command(command)] for item, command in listing.first(most)]


def _cards(block: FindingList, most: int | None, findings: Sequence[str] = ()) -> Markup:
    cards = [_card(card, findings) for card in block.findings[:most]]
    return tag("ol", cards, class_="findings", start=str(block.first_number))


def _card(card: FindingCard, findings: Sequence[str]) -> Markup:
    amount = tag("span", card.amount, class_="amount") if card.amount else None
    lines = [[tag("dt", line.label), tag("dd", with_code(line.text))] for line in card.lines]
    return tag(
        "li",
        tag("p", tag("span", tag("b", with_code(card.title)), _to_map(card.map_key, findings)), amount),
        tag("dl", lines) if lines else None,
        _command(card.command),
    )


def _command(command: str) -> Child:
    """Return a command to copy, and what to put in for its placeholders."""
    if not command:
        return None
    command = with_context(command)
    notes = [tag("p", note, class_="note") for word, note in _PLACEHOLDERS.items() if word in command.split()]
    return [_to_copy(tag("code", command, class_="command")), notes]


def _to_copy(content: Markup) -> Markup:
    return tag("div", content, tag("button", "Copy", type="button"), class_="copy")


def _patches(folders: Sequence[PatchTexts]) -> Child:
    """Return a fold for each folder, with the text of its files."""
    is_open = sum(patch.count("\n") for folder in folders for patch in folder.texts.values()) <= _OPEN_LINES
    folds = []
    for path, texts, left_out in folders:
        files = [[tag("p", tag("code", name)), _to_copy(tag("pre", patch))] for name, patch in texts.items()]
        limit = (
            f"This page leaves out {counted(left_out, 'file')}. It shows at most {MOST_LINES:,} lines of a folder, "
            "and no manifest with a value that may be secret."
        )
        note = tag("p", limit, class_="note") if left_out else None
        if texts or left_out:
            summary = tag("summary", "The text of ", tag("code", path), f" ({counted(len(texts) + left_out, 'file')})")
            folds.append(tag("details", summary, note, files, class_="patches", open=is_open))
    return folds


def with_code(sentence: str) -> Child:
    """Return a text in which whatever stands between backticks is code."""
    return [tag("code", part) if place % 2 else part for place, part in enumerate(_CODE.split(sentence))]


def _to_map(map_key: str, findings: Sequence[str]) -> Child:
    """Return a link that highlights the objects of a finding, if the map has them."""
    if map_key not in findings:
        return None
    return [" ", tag("a", "Show on the map", href="#nodes", data_finding=str(findings.index(map_key)))]


def _content(block: Section, colours: Mapping[str, str], findings: Sequence[str] = ()) -> Markup:
    if isinstance(block, Listing):
        return bullets(_items(block, None))
    if isinstance(block, FindingList):
        return _cards(block, None, findings)
    head, label = [column.heading for column in block.columns], block.title or "Results"
    rows = [
        [_cell(column, cell, colours) for column, cell in zip(block.columns, row, strict=True)] for row in block.rows
    ]
    kinds = [column.kind for column in block.columns]
    if block.is_plain:
        words = kinds.index("figure") if "figure" in kinds else len(kinds)
        return tag("div", table(head, rows, label=label, words=words), class_="plain" if any(head) else "plain bare")
    if "text" in kinds or "remark" in kinds:
        keys = [key(colour, meaning) for colour, meaning in zip(_BAR_COLOURS, block.bar_parts, strict=False)]
        return text([table(head, rows, label=label, numbers=False), legend(keys) if keys else None])
    return tag("div", table(head, rows, label=label, words=len(kinds) - kinds.count("figure")), class_="ranking")


def _cell(column: Column, cell: Cell, colours: Mapping[str, str]) -> Child:
    if column.kind == "name" and cell.text in colours:
        return [tag("i", class_="dot", style=f"--c:{colours[cell.text]}", aria_hidden="true"), cell.text]
    if column.kind == "status" and cell.text:
        return badge(cell)
    if column.kind == "bar":
        parts = [
            tag("i", style=f"--c:{colour};width:{cell.text.count(sign) * _BAR_UNIT}em")
            for sign, colour in zip(BAR_SIGNS, _BAR_COLOURS, strict=True)
        ]
        return tag("span", parts, class_="parts", aria_hidden="true")
    if column.kind != "figure":
        return with_code(cell.text)
    value = tag("span", cell.text, class_="whole")
    if not cell.change:
        return value
    outcome = _OUTCOMES.get(cell.tone, "inconclusive")
    return [tag("span", tag("b", cell.change), class_=f"delta {cell.tone or 'same'}", title=outcome), " ", value]
