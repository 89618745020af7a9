"""Print an answer in the terminal, on one screen if its lists can be shortened that far."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from textwrap import wrap
from typing import IO, TYPE_CHECKING, Final, TypeGuard

from rich.text import Text

from stowplan_autoscaling.base.text.blocks import (
    AS_BLOCKS,
    Answer,
    Block,
    Cell,
    Column,
    FindingCard,
    FindingList,
    Listing,
    Paragraph,
    Table,
    size_of,
)
from stowplan_autoscaling.base.text.kubectl import UNKNOWN_CONTEXT, with_context
from stowplan_autoscaling.base.text.one_line import one_line, shortened, shortened_apart

from .console import console_of

if TYPE_CHECKING:
    from stowplan_operator.cli.printed_commands import PrintedCommands

WIDTH: Final = 80

_UNCUT_LINES: Final = 8
"""A list that is never cut takes at most this many lines away from the others. Beyond that, the answer grows."""
_SHORTEST_NAME: Final = 16
_SHORTEST_REMARK: Final = 28
_SUBTITLE: Final = 14
_GAP: Final = "  "
_PLAIN_GAP: Final = "   "
_LABEL: Final = 9
"""The columns of a finding's label and the space after it."""
_BEFORE_UNIT: Final = re.compile(r"(?<=\d) (?=(?:ms|s|min|h|[A-Z]{3})\b)")
_GLUE: Final = "\N{NO-BREAK SPACE}"
_TONES: Final = {"": "", "good": "green", "doubtful": "yellow", "bad": "red"}
_WRITTEN: Final = {
    "results": "The results are in {}.",
    "report": "The report is in {}.",
    "map": "The node map is in {}.",
    "patches": "The patches are in {}, and their undo is beside them.",
}
_ROLES: Final = {"headline": "bold", "plain": "", "note": "dim"}


def print_answer(
    answer: Answer,
    file: IO[str],
    paths: Mapping[str, str],
    *,
    details: bool = False,
    commands: PrintedCommands | None = None,
) -> None:
    """Print the answer, and then the `paths` that were written, by kind. With `details`, nothing is left out."""
    console = console_of(file)
    has_blocks = console.is_terminal and not console.options.ascii_only
    kubectl_options = commands.kubectl_options() if commands else UNKNOWN_CONTEXT
    layout = _Layout(console.width, kubectl_options, details=details, has_blocks=has_blocks)
    # Paths are not wrapped, so that they can be copied.
    written = [Text(one_line(_WRITTEN[name].format(path)), "dim") for name, path in paths.items() if path]
    if commands and commands.context:
        written.insert(0, Text(one_line(f"This answer is about the context {commands.context}.")))
    if details:
        lines = [line for block in answer.filled for line in layout.lines(block, None)]
    else:
        lines = layout.fitted(answer.filled, answer.lines - len(written) - 1)
    if lines and not lines[0]:
        del lines[0]
    for line in (*lines, Text(), *written) if written else lines:
        line.rstrip()
        console.print(line, soft_wrap=True)


class _Layout:
    """This class turns blocks into lines of a given width."""

    def __init__(self, width: int, kubectl_options: Sequence[str], *, details: bool, has_blocks: bool = False) -> None:
        self._kubectl_options = kubectl_options
        self._bar_signs = AS_BLOCKS if has_blocks else {}
        self._terminal_width = width
        self._width = min(width, WIDTH)
        self._details = details

    def fitted(self, blocks: Sequence[Block], height: int) -> list[Text]:
        """Return the unfolded lines. To save room, lists shrink to one item, then digests go, then lists go further."""
        parts = [self._unfolded(block) for block in blocks]
        lists = {place: each for place, each in enumerate(blocks) if _is_list(each)}
        counts = {place: min(each.most, size_of(each)) for place, each in lists.items() if each.most is not None}
        height += sum(max(len(parts[place]) - _UNCUT_LINES, 0) for place in lists if place not in counts)
        digests = [place for place, each in enumerate(blocks) if isinstance(each, Table) and each.is_folded]
        while sum(map(len, parts)) > height:
            shrinking = [place for place, count in counts.items() if count > (lists[place].least or 0)]
            several = [place for place in shrinking if counts[place] > 1]
            if digests and not several:
                parts[digests.pop()] = []
            elif shrinking:
                place = max(several, key=lambda place: (len(parts[place]), place)) if several else shrinking[-1]
                counts[place] -= 1
                parts[place] = self.lines(blocks[place], counts[place])
            else:
                break
        return [line for part in parts for line in part]

    def _unfolded(self, block: Block) -> list[Text]:
        if isinstance(block, Paragraph):
            return self.lines(block, None)
        if block.is_folded:
            return self._wrapped(block.digest) if isinstance(block, Table) else []
        return self.lines(block, block.most)

    def lines(self, block: Block, most: int | None) -> list[Text]:
        """Return the lines of a block, with at most this many of its items or rows."""
        if isinstance(block, Paragraph):
            colour = _TONES[block.badge.tone] if block.badge and block.role == "headline" else ""
            lines = self._wrapped(block.text, f"{_ROLES[block.role]} {colour}".strip())
            if block.command:
                lines.append(Text(self._command(block.command), "cyan"))
            return [Text(), *lines] if block.is_apart else lines
        if isinstance(block, FindingList):
            cards = enumerate(block.findings[:most], block.first_number)
            body = [line for number, card in cards for line in (Text(), *self._card(number, card))][1:]
        elif isinstance(block, Listing):
            if most == 0 and block.is_optional:
                return []
            body = []
            for item, command in block.first(most):
                body += self._wrapped(f"- {item}", indent=2)
                if command:
                    body.append(Text(f"    {self._command(command)}", "cyan"))
        elif block.is_plain:
            body = self._plain_table(block, block.first(most))
        elif any(column.kind == "text" for column in block.columns):
            body = self._prose_table(block.columns, block.first(most))
        elif block.columns[-1].kind == "remark":
            body = self._remarked_table(block, block.first(most))
        else:
            body = self._figure_table(block, block.first(most))
        if isinstance(block, Table) and block.bar_parts:
            body.append(Text(block.bar_legend.translate(self._bar_signs), "dim"))
        title, total = Text(one_line(block.title), "bold"), size_of(block)
        if most is not None and most < total:
            if block.title:
                title.append(f" ({most} of {total:,}, --details shows all)", "not bold dim")
            else:
                body.append(Text(f"and {total - most:,} more, which --details shows", "dim"))
        return [Text(), title, *body] if block.title else [Text(), *body]

    def _command(self, command: str) -> str:
        return one_line(with_context(command, self._kubectl_options))

    def _wrapped(self, text: str, style: str = "", indent: int = 0) -> list[Text]:
        glued = _BEFORE_UNIT.sub(_GLUE, _plain(text))
        lines = wrap(glued, self._width, subsequent_indent=" " * indent, break_on_hyphens=False)
        return [Text(line.replace(_GLUE, " "), style) for line in lines]

    def _hanging(self, start: Text, text: str, style: str = "") -> list[Text]:
        """Return `start`, and the text wrapped beside it. Only a title breaks a long word, which may be copied."""
        glued = _BEFORE_UNIT.sub(_GLUE, _plain(text))
        width = max(self._width - len(start), _SHORTEST_REMARK)
        parts = wrap(glued, width, break_on_hyphens=False, break_long_words=style == "bold") or [""]
        starts = [start, *(Text(" " * len(start)) for _ in parts[1:])]
        return [
            Text.assemble(left, (part.replace(_GLUE, " "), style)) for left, part in zip(starts, parts, strict=True)
        ]

    def _card(self, number: int, card: FindingCard) -> list[Text]:
        mark = f"{number}. "
        lines = self._hanging(Text(mark, "bold"), card.title, "bold")
        if amount := _plain(card.amount):
            if len(lines[-1]) + len(_GAP) + len(amount) > self._width:
                lines.append(Text())
            lines[-1].append(amount.rjust(self._width - len(lines[-1])))
        margin = " " * len(mark)
        for line in card.lines:
            lines += self._hanging(Text(margin + f"{line.label} ".ljust(_LABEL), "dim"), line.text)
        if card.command:
            lines.append(Text(margin + " " * _LABEL + self._command(card.command), "cyan"))
        return lines

    def _plain_table(self, table: Table, rows: Sequence[Sequence[Cell]]) -> list[Text]:
        """Align the cells under one line of headings. A last column of text is wrapped, or goes below its row."""
        margin = "  " if table.is_indented else ""
        places = [place for place, column in enumerate(table.columns) if self._details or column.kind != "detail"]
        wrapped = places.pop() if table.columns[places[-1]].kind in {"text", "remark", "detail"} else None
        texts = self._plain_texts(table, rows, places)
        heading, lines = Text(), [Text() for _ in rows]
        for place, (title, *own) in texts.items():
            if place == places[0]:
                own = [margin + text for text in own]
            align = str.rjust if table.columns[place].kind == "figure" else str.ljust
            width = max(map(len, [title, *own]))
            heading.append(align(title, width) + _PLAIN_GAP, "bold")
            for line, text, row in zip(lines, own, rows, strict=True):
                line.append(align(text, width), _TONES[row[place].tone]).append(_PLAIN_GAP)
        if wrapped is not None:
            starts, lines = lines, []
            longest = max(len(row[wrapped].text) for row in rows)
            is_beside = self._width - len(heading) >= min(longest, _SHORTEST_REMARK)
            if is_beside:
                heading.append(_plain(table.columns[wrapped].heading), "bold")
            for start, row in zip(starts, rows, strict=True):
                cell = row[wrapped]
                if is_beside or not cell.text:
                    lines += self._hanging(start, cell.text, _TONES[cell.tone])
                else:
                    lines += [start, *self._hanging(Text(margin + _GAP), cell.text, _TONES[cell.tone])]
        return [heading, *lines] if heading.plain.strip() else lines

    def _plain_texts(self, table: Table, rows: Sequence[Sequence[Cell]], places: Sequence[int]) -> dict[int, list[str]]:
        """Return the heading and the cells of these columns. Names are shortened only if the figures lack room."""
        texts = {}
        for place in places:
            column, cells = table.columns[place], [row[place] for row in rows]
            own = [_plain(f"{cell.text} ({cell.change})" if cell.change else cell.text) for cell in cells]
            texts[place] = [_plain(column.heading), *(self._labels(column, cells) if column.kind == "bar" else own)]
        excess = sum(max(map(len, own)) + len(_PLAIN_GAP) for own in texts.values()) - len(_PLAIN_GAP)
        excess -= min(table.width or self._terminal_width, self._terminal_width)
        first = texts[places[0]]
        if excess > 0 and table.columns[places[0]].kind == "name" and not self._details:
            first[1:] = shortened_apart(first[1:], max(max(map(len, first)) - excess, _SHORTEST_NAME))
        return texts

    def _labels(self, column: Column, cells: Sequence[Cell]) -> list[str]:
        if column.kind == "name" and not self._details:
            return shortened_apart([cell.text for cell in cells], min(column.longest, self._width // 3))
        if column.kind == "bar":
            return [cell.text.translate(self._bar_signs) for cell in cells]
        return [one_line(cell.text) for cell in cells]

    def _prose_table(self, columns: Sequence[Column], rows: Sequence[Sequence[Cell]]) -> list[Text]:
        """Align the short columns, and wrap the others beside them as "first: second. third"."""
        shown = {"text", "detail"} if self._details else {"text"}
        labels = {
            place: self._labels(column, [row[place] for row in rows])
            for place, column in enumerate(columns)
            if column.kind not in {"text", "detail"}
        }
        widths = {place: max(map(len, own)) for place, own in labels.items()}
        lines = []
        for number, row in enumerate(rows):
            start = "" if widths else "- "
            for place, width in widths.items():
                align = str.rjust if columns[place].kind == "figure" else str.ljust
                start += align(labels[place][number], width) + _GAP
            first, *rest = (cell.text for column, cell in zip(columns, row, strict=True) if column.kind in shown)
            text = f"{first}: {'. '.join(filter(None, rest))}" if any(rest) else first
            style = next((_TONES[cell.tone] for cell in row if cell.tone), "")
            lines += self._wrapped(start + text, style, len(start) if len(start) <= self._width * 3 // 5 else 4)
        return lines

    def _column_texts(self, table: Table, rows: Sequence[Sequence[Cell]]) -> dict[int, list[str]]:
        """Return two lines of heading and the cells of each column that fits. Those that show a loss go last."""
        figures = [place for place, column in enumerate(table.columns) if column.kind == "figure"]
        texts = {}
        for place, column in enumerate(table.columns):
            cells = [row[place] for row in rows]
            if place in figures:
                texts[place] = [*_heading(column), *_figures(cells, with_change=place == figures[0])]
            else:
                texts[place] = ["", one_line(column.title), *self._labels(column, cells)]
        if self._details:
            return texts

        def excess() -> int:
            width = sum(max(map(len, own)) + len(_GAP) for own in texts.values()) - len(_GAP)
            return width - min(table.width or WIDTH, self._terminal_width)

        if table.keeps_columns:
            longest = max(max(map(len, texts[0])) - excess(), _SHORTEST_NAME)
            texts[0][2:] = shortened_apart([row[0].text for row in rows], longest)
            return texts
        harmless = {place for place in figures if all(row[place].tone != "bad" for row in rows)}
        uniform = {place for place in figures if len({row[place].text for row in rows}) == 1}
        spare = sorted(figures[1:], key=lambda place: (place in harmless, place in uniform))
        while spare and excess() > 0:
            del texts[spare.pop()]
        return texts

    def _remarked_table(self, table: Table, rows: Sequence[Sequence[Cell]]) -> list[Text]:
        """Align all columns but the last, and wrap that beside them. Where it has no room, it goes below its row."""
        *columns, remark = table.columns
        starts = [""] * (2 + len(rows))
        for place, texts in self._column_texts(replace(table, columns=columns), rows).items():
            align, width = str.rjust if columns[place].kind == "figure" else str.ljust, max(map(len, texts))
            starts = [start + align(text, width) + _GAP for start, text in zip(starts, texts, strict=True)]
        indent = len(starts[0])
        is_beside = self._width - indent >= _SHORTEST_REMARK
        lines = [Text(starts[0], "dim"), Text(starts[1] + remark.title if is_beside else starts[1], "dim")]
        for start, row in zip(starts[2:], rows, strict=True):
            if is_beside:
                first, *rest = wrap(_plain(row[-1].text), self._width - indent, break_on_hyphens=False) or [""]
                lines += [Text(start + first), *(Text(" " * indent + line) for line in rest)]
            else:
                lines += [Text(start), *self._wrapped(f"  {remark.title}: {row[-1].text}", indent=4)]
        return lines

    def _figure_table(self, table: Table, rows: Sequence[Sequence[Cell]]) -> list[Text]:
        """Align the columns. Only the first figure has room for its change."""
        lines = [Text() for _ in range(2 + len(rows))]
        finished: list[Text] = []
        names: list[Text] = []
        for place, texts in self._column_texts(table, rows).items():
            cells = [row[place] for row in rows]
            is_figure = table.columns[place].kind == "figure"
            width = max(map(len, texts))
            if (self._details or table.keeps_columns) and names and len(lines[0]) + width > self._terminal_width:
                # No column may be left out, so the table continues below.
                finished += lines
                lines = [line.copy() for line in names]
            styles = ["dim", "dim", *(_TONES[cell.tone] for cell in cells)]
            for line, text, style in zip(lines, texts, styles, strict=True):
                line.append(text.rjust(width) if is_figure else text.ljust(width), style).append(_GAP)
            names = names or [line.copy() for line in lines]
        return [line for line in (*finished, *lines) if line.plain.strip()]


def _is_list(block: Block) -> TypeGuard[Listing | FindingList]:
    """Return whether a block is a list on the screen that says how far it may shrink."""
    return isinstance(block, Listing | FindingList) and not block.is_folded and block.least is not None


def _plain(text: str) -> str:
    # Not every terminal or log can encode an arrow.
    return one_line(text).replace("→", "->")


def _heading(column: Column) -> tuple[str, str]:
    title = one_line(column.title)
    if column.subtitle:
        return title, shortened(column.subtitle, _SUBTITLE)
    first, _, last = title.replace("-h", "- h").rpartition(" ")
    return first.replace("- ", "-"), last


def _figures(cells: Sequence[Cell], *, with_change: bool) -> list[str]:
    tails = []
    for cell in cells:
        tail = f" {cell.change}" if with_change and cell.change else ""
        tails.append(" (worse)" if cell.tone == "bad" and not tail else tail)
    width = max(map(len, tails))
    return [_plain(cell.text + tail.rjust(width)) for cell, tail in zip(cells, tails, strict=True)]
