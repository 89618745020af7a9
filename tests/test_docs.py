"""The manual agrees with the code."""

import runpy
from pathlib import Path

import pytest

DOCS = Path(__file__).parents[1] / "docs"
GENERATOR = runpy.run_path(str(DOCS / "generate.py"))


@pytest.mark.parametrize("name", GENERATOR["PAGES"])
def test_a_generated_page_is_current(name):
    assert (DOCS / "reference" / name).read_text(encoding="utf-8") == GENERATOR["page"](name), "run `make reference`"
