"""Read the patches of an answer for its report. Like all results, they hold only values that a snapshot keeps."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from stowplan_autoscaling.text.blocks import Answer, FindingList, Paragraph, PatchTexts

MOST_LINES: Final = 2000
"""A report has at most so many lines of one folder."""

_NO_PATCHES: Final = ("kustomization.yaml", "README.md")


def read_patches(results: Path, folder: str) -> PatchTexts:
    """Return the patches in a folder of the results. Raises OSError."""
    files = sorted(file for file in (results / folder).glob("*") if file.is_file())
    return read_texts(folder, files, lambda file: file.read_text(encoding="utf-8", errors="replace"))


def with_patches(answer: Answer, patches: Iterable[PatchTexts]) -> Answer:
    """Return an answer with the patches whose path its next step or a finding's command names.

    So nothing to apply stands under "do not apply it", and of several alternatives only the chosen one is shown.
    """
    steps = []
    for block in answer.blocks:
        if isinstance(block, Paragraph) and block.text.startswith("Next:"):
            steps += [block.text, block.command]
        elif isinstance(block, FindingList):
            steps += [card.command for card in block.findings]
    return replace(answer, patches=[each for each in patches if any(each.path in step for step in steps)])


def read_texts(path: str, files: Sequence[Path], read: Callable[[Path], str]) -> PatchTexts:
    """Return as many whole files as fit into `MOST_LINES`. `read` returns "" for a file that must not be shown."""
    files = [file for file in files if file.name not in _NO_PATCHES]
    texts = {}
    lines = 0
    for file in files:
        text = read(file)
        lines += text.count("\n")
        if lines > MOST_LINES:
            break
        if text:
            texts[file.name if file.name not in texts else str(file)] = text
    return PatchTexts(path, texts, len(files) - len(texts))
