"""The manual agrees with the code."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

DOCS = Path(__file__).parents[1] / "docs"


def test_the_generated_pages_are_current(tmp_path):
    """In a new process: click keeps the help option of a command's first use, which other tests may have changed."""
    (tmp_path / "reference").mkdir()
    subprocess.run([sys.executable, DOCS / "generate.py", tmp_path / "reference"], check=True)
    fresh = {page.name: page.read_bytes() for page in (tmp_path / "reference").iterdir()}
    stored = {name: (DOCS / "reference" / name).read_bytes() for name in fresh}
    assert "cli.md" in fresh
    assert fresh == stored, "run `make reference`"


def test_no_help_text_names_a_file_that_only_a_clone_has():
    _, texts = (DOCS / "reference/cli.md").read_text().split("Usage: ", 1)
    assert re.findall(r"\b(?:docs|examples|tests)/\S+", texts) == []


def test_the_navigation_has_every_page_and_no_other():
    _, navigation = (DOCS.parent / "mkdocs.yml").read_text().split("\nnav:")
    listed = set(re.findall(r" (docs/\S+\.md)$", navigation, re.MULTILINE))
    assert listed == {page.relative_to(DOCS.parent).as_posix() for page in DOCS.rglob("*.md")}


def test_pages_that_alerts_charts_and_messages_name_exist():
    for folder in ("deploy", "crds", "operator", "autoscaling", "scheduler"):
        for path in (DOCS.parent / folder).rglob("*"):
            if path.suffix in {".py", ".yaml", ".json", ".sh", ".txt", ".md"}:
                for page in re.findall(r"(?<![\w-]/)(?<!-)docs/([\w/-]+\.md)", path.read_text(encoding="utf-8")):
                    assert (DOCS / page).is_file(), f"{path} names {page}"


@pytest.mark.parametrize("name", ["README.md", "tests/README.md"])
def test_links_to_code_lead_to_files(name):
    """The site's build checks only the links to pages."""
    page = DOCS.parent / name
    targets = re.findall(r"\]\(([\w./-]+)[#)]", page.read_text(encoding="utf-8"))
    assert any(target.endswith(".py") for target in targets)
    assert [target for target in targets if not (page.parent / target).exists()] == []


def test_each_folder_of_tests_has_a_line_in_their_readme():
    tests = DOCS.parent / "tests"
    listed = re.findall(r"^\| \[?`(\w+)`", (tests / "README.md").read_text(encoding="utf-8"), re.MULTILINE)
    assert set(listed) == {path.relative_to(tests).parts[0] for path in tests.glob("[a-z]*/*.py")}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "fault"),
    [
        ("[a](page.md#two)", None),
        ("[a](page.md) [b](gone.md)", "page does not exist"),
        ("[a](page.md#three)", "anchor does not exist"),
    ],
)
def test_the_site_is_refused_for_a_broken_link(tmp_path, text, fault):
    pages = tmp_path / "build/manual"
    pages.mkdir(parents=True)
    (tmp_path / "mkdocs.yml").write_text((DOCS.parent / "mkdocs.yml").read_text().partition("# The addresses")[0])
    (pages / "first.md").write_text(f"# First\n\n{text}\n")
    (pages / "page.md").write_text("# Page\n\n## Two\n")
    build = [sys.executable, "-m", "zensical", "build", "--strict"]
    done = subprocess.run(build, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == int(fault is not None), done.stderr
    assert (fault or "") in done.stderr, done.stderr
