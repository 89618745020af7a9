"""Builds the manual as a site, and fails for a broken link or anchor. `make docs` runs it.

The pages link to each other as they do in the repository, so the site is the README and whatever can be reached from
it. Its navigation is the README's table of documentation.
"""

from __future__ import annotations

import logging
import re
import shutil
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from mkdocs.commands.build import build
from mkdocs.config import load_config
from mkdocs.exceptions import Abort

ROOT: Final = Path(__file__).resolve().parents[1]
README: Final = ROOT / "README.md"
_LINK: Final = re.compile(r"\[([^\]]*)\]\((?!\w+:)([^)#\s]+)[^)]*\)")
_CODE: Final = re.compile(r"^```.*?^```|`[^`\n]*`", re.MULTILINE | re.DOTALL)


def linked_files() -> set[Path]:
    """The README, and every file that links lead to from there."""
    found, todo = {README}, [README]
    while todo:
        page = todo.pop()
        for _, target in _LINK.findall(_CODE.sub("code", page.read_text(encoding="utf-8"))):
            path = (page.parent / target).resolve()
            if path.is_file() and path.is_relative_to(ROOT) and path not in found:
                found.add(path)
                todo += [path] * (path.suffix == ".md")
    return found


def navigation() -> list[object]:
    """A section for each row of the README's table."""
    rows = [
        line.split("|")[1:3]
        for line in README.read_text(encoding="utf-8").partition("## Documentation")[2].splitlines()
    ]
    sections = [(row[0].strip(), _LINK.findall(row[1])) for row in rows if row]
    return [{"Home": "README.md"}, *({topic: [path for _, path in links]} for topic, links in sections if links)]


def main(site: Path) -> int:
    """Returns the exit code."""
    files = linked_files()
    orphans = sorted(set((ROOT / "docs").rglob("*.md")) - files)
    for page in orphans:
        print(f"{page.relative_to(ROOT)}: no link leads here from README.md", file=sys.stderr)
    with TemporaryDirectory() as scratch:
        source = Path(scratch, "source")
        for path in files:
            copy = source / path.relative_to(ROOT)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(path, copy)
        settings = Path(scratch, "mkdocs.yml")
        settings.write_text("site_name: Stowplan\n", encoding="utf-8")
        config = load_config(
            str(settings),
            docs_dir=str(source),
            site_dir=str(site.resolve()),
            nav=navigation(),
            theme={"name": "mkdocs", "highlightjs": False},
            use_directory_urls=False,
            strict=True,
            validation={"absolute_links": "warn", "unrecognized_links": "warn", "anchors": "warn"},
        )
        try:
            build(config)
        except Abort as error:
            print(error.format_message(), file=sys.stderr)
            return 1
    print(site / "index.html")
    return int(bool(orphans))


if __name__ == "__main__":
    logging.basicConfig(format="%(message)s")
    sys.exit(main(Path(sys.argv[1])))
