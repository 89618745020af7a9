"""Give a YAML file a new value, and keep its comments and the layout of all that stays the same."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from difflib import SequenceMatcher
from textwrap import indent
from typing import Any, NamedTuple

import yaml

from stowplan_autoscaling.inputs.errors import InputError

from .encoding import text_of
from .yaml_reader import read_yaml
from .yaml_scalars import inline, root_of
from .yaml_writer import dumped


class NotEditableError(InputError):
    """A file is valid YAML, but an edit of its text would change more than was asked."""


class _Splice(NamedTuple):
    start: int
    end: int
    text: str


class YamlText:
    """A file with one YAML document. `text` has Unix line ends, and `value` is None if there is no document."""

    def __init__(self, data: bytes, source: str, *, is_lenient: bool = False) -> None:
        """Read the contents of a file. With `is_lenient`, keys may repeat or be numbers. Raises InputError."""
        self.source, self._is_lenient = source, is_lenient
        plain = text_of(data, source)
        values = [document.value for document in read_yaml(plain.encode(), source, is_lenient=is_lenient)]
        if len(values) > 1:
            raise NotEditableError(source, "", "", "must hold one YAML document")
        self.value: Any = values[0] if values else None
        self.text = plain.replace("\r\n", "\n")
        self._line_ends: list[str] = re.findall(r"\r?\n", plain)
        self._encoding = json.detect_encoding(data)

    @property
    def comments(self) -> str:
        """Return the lines of comment that the file begins with."""
        end = 0
        for line in self.text.splitlines(keepends=True):
            if not line.startswith("#"):
                break
            end += len(line)
        return self.text[:end]

    def encoded(self, text: str) -> bytes:
        """Return a text with the line ends and the byte order mark of this file."""
        *lines, rest = text.split("\n")
        ends = [max(("\n", "\r\n"), key=self._line_ends.count)] * len(lines)
        if len(set(self._line_ends)) > 1:
            matcher = SequenceMatcher(None, self.text.split("\n")[:-1], lines)
            for old, new, count in matcher.get_matching_blocks():
                ends[new : new + count] = self._line_ends[old : old + count]
        ended = "".join(line + end for line, end in zip(lines, ends, strict=True))
        return (ended + rest).encode(self._encoding)

    def with_value(self, value: Any, comments: str | None = None) -> bytes:
        """Return the file with another value, and with other `comments` at its top. Raises NotEditableError."""
        text = self.text if self.text.endswith("\n") else f"{self.text}\n"
        root = root_of(text)
        if root is None:
            raise NotEditableError(self.source, "", "", "cannot be edited: write it as plain YAML, without tabs")
        splices = list(_Editor(text).splices(root, self.value, value, root))
        for start, end, new in reversed(splices):
            text = text[:start] + new + text[end:]
        if comments is not None:
            text = comments + text.removeprefix(self.comments)
        data = self.encoded(text)
        try:
            is_right = YamlText(data, self.source, is_lenient=self._is_lenient).value == value
        except InputError:
            is_right = False
        if not is_right:
            message = "cannot be edited without changing other values: write out its anchors and aliases"
            raise NotEditableError(self.source, "", "", message)
        return data


class _Editor:
    """Finds the parts of a text to replace, in their order."""

    def __init__(self, text: str) -> None:
        self._text = text

    def splices(self, node: yaml.Node, old: Any, new: Any, key: yaml.Node) -> Iterator[_Splice]:
        """Edit a node. `key` is its key in a mapping, or else the node itself."""
        if old == new:
            return
        is_block = isinstance(node, yaml.CollectionNode) and not node.flow_style
        if is_block and isinstance(old, dict) and isinstance(new, dict) and old.keys() <= new.keys():
            yield from self._mapping(node, old, new)
        elif is_block and isinstance(old, list) and isinstance(new, list) and len(old) <= len(new):
            yield from self._sequence(node, old, new)
        elif not is_block and isinstance(old, dict | list) and old and type(new) is type(old):
            yield from self._flow(node, old, new, "")
        else:
            replacement = new if key is node else {key.value: new}
            yield _Splice(key.start_mark.index, self._end(node), _block(replacement, key.start_mark.column).strip())

    def _flow(self, node: yaml.Node, old: Any, new: Any, quote: str) -> Iterator[_Splice]:
        """Edit a node in flow style, as JSON has it. `quote` is that of its key."""
        if old == new:
            return
        added: Any
        if isinstance(old, dict) and isinstance(new, dict) and old and old.keys() <= new.keys():
            quote = '"' if node.value[0][0].style == '"' else ""
            for key, value in node.value:
                yield from self._flow(value, old.get(key.value), new.get(key.value), quote)
            added, last = {name: value for name, value in new.items() if name not in old}, node.value[-1][1]
        elif isinstance(old, list) and isinstance(new, list) and 0 < len(old) <= len(new):
            for item, before, after in zip(node.value, old, new, strict=False):
                yield from self._flow(item, before, after, quote)
            added, last = new[len(old) :], node.value[-1]
        else:
            yield _Splice(node.start_mark.index, node.end_mark.index, inline(new, quote))
            return
        if added:
            yield _Splice(last.end_mark.index, last.end_mark.index, f", {inline(added, quote)[1:-1]}")

    def _mapping(self, node: yaml.Node, old: dict[str, Any], new: dict[str, Any]) -> Iterator[_Splice]:
        for key, value in node.value:
            yield from self.splices(value, old.get(key.value), new.get(key.value), key)
        added = {name: value for name, value in new.items() if name not in old}
        if added:
            first_key = node.value[0][0]
            yield self._after(node, _block(added, first_key.start_mark.column))

    def _sequence(self, node: yaml.Node, old: list[Any], new: list[Any]) -> Iterator[_Splice]:
        # Items are paired by position, unless the list has grown. Then those that stay the same anchor the rest.
        blocks = [(0, len(old), 0, len(new))]
        if len(old) < len(new):
            matcher = SequenceMatcher(None, list(map(repr, old)), list(map(repr, new)), autojunk=False)
            matched = [(start, end, new_start, new_end) for _, start, end, new_start, new_end in matcher.get_opcodes()]
            if all(end > 0 and end - start <= new_end - new_start for start, end, new_start, new_end in matched):
                blocks = matched
        for start, end, new_start, new_end in blocks:
            for index in range(start, end):
                item = node.value[index]
                yield from self.splices(item, old[index], new[new_start + index - start], item)
            added = new[new_start + end - start : new_end]
            if added:
                yield self._after(node.value[end - 1], _block(added, node.start_mark.column))

    def _after(self, node: yaml.Node, lines: str) -> _Splice:
        position = self._text.index("\n", self._end(node)) + 1
        return _Splice(position, position, lines)

    def _end(self, node: yaml.Node) -> int:
        """Return the end of a node's last value. Its own mark lies behind the comments and empty lines that follow."""
        while isinstance(node, yaml.CollectionNode) and not node.flow_style:
            node = node.value[-1][1] if isinstance(node, yaml.MappingNode) else node.value[-1]
        end: int = node.end_mark.index
        while self._text[end - 1].isspace():
            end -= 1
        return end


def _block(value: Any, column: int) -> str:
    return indent(dumped(value, allow_unicode=True).decode().removesuffix("...\n"), " " * column)
