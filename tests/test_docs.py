"""The manual agrees with the code."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

DOCS = Path(__file__).parents[1] / "docs"


def test_the_generated_pages_are_current(tmp_path):
    """In a new process: click keeps the help option of a command's first use, which other tests may have changed."""
    (tmp_path / "reference").mkdir()
    subprocess.run([sys.executable, DOCS / "generate.py", tmp_path / "reference"], check=True)
    fresh, stored = ({page.name: page.read_bytes() for page in each.glob("reference/*")} for each in (tmp_path, DOCS))
    assert fresh == stored, "run `make reference`"


def test_no_help_text_names_a_file_that_only_a_clone_has():
    _, texts = (DOCS / "reference/cli.md").read_text().split("Usage: ", 1)
    assert re.findall(r"\b(?:docs|examples|tests)/\S+", texts) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "fault"),
    [
        ("[a](page.md#two)", None),
        ("[a](page.md) [b](gone.md)", "gone.md"),
        ("[a](page.md#three)", "#three"),
        ("no link", "no link leads here"),
    ],
)
def test_the_site_is_refused_for_a_broken_link_or_a_lost_page(tmp_path, text, fault):
    (tmp_path / "docs").mkdir()
    script = shutil.copy(DOCS / "build_site.py", tmp_path / "docs")
    (tmp_path / "README.md").write_text("# Home\n\n## Documentation\n\n| Start | [first](docs/first.md) |\n")
    (tmp_path / "docs/first.md").write_text(f"# First\n\n{text}\n")
    (tmp_path / "docs/page.md").write_text("# Page\n\n## Two\n")
    done = subprocess.run([sys.executable, script, tmp_path / "site"], capture_output=True, text=True, check=False)
    assert (done.returncode, (fault or "") in done.stderr) == (int(fault is not None), True), done.stderr
