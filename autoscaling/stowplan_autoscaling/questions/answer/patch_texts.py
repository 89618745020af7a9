"""Read the patches of an answer for its report. Like all results, they hold only values that a snapshot keeps."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from stowplan_autoscaling.base.text.blocks import PatchTexts
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from .verdict import is_open

MOST_LINES: Final = 2000
"""A report has at most so many lines of one folder."""

_NO_PATCHES: Final = ("kustomization.yaml", "README.md")


def read_patches(results: Path, folder: str) -> PatchTexts:
    """Return the patches in a folder of the results. Raises OSError."""
    files = sorted(file for file in (results / folder).glob("*") if file.is_file())
    return read_texts(folder, files, lambda file: file.read_text(encoding="utf-8", errors="replace"))


def candidate_to_apply(report: ComparisonReport) -> str | None:
    """Return the only change or the best one, unless it does harm or is not evaluated.

    A report has only the patches of this one, so that nothing to apply stands under "do not apply it".
    """
    changes = [candidate.name for candidate in report.candidates if not candidate.is_baseline]
    name = changes[0] if len(changes) == 1 else report.verdict.recommended
    return name if name in changes and not is_open(report, name) else None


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
