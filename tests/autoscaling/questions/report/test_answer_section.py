"""A long table does not push the rest of an answer out of reach."""

import pytest

from stowplan_autoscaling.base.text.blocks import Answer, Cell, Column, Listing, Table
from stowplan_autoscaling.questions.report.answer import answer_section


@pytest.mark.parametrize(("rows", "visible"), [(25, 25), (3000, 25)])
def test_the_rest_of_a_long_table_opens_on_a_click(rows, visible):
    table = Table("Requests", [Column("workload")], [[Cell(f"web-{number}")] for number in range(rows)], most=10)
    shown, _, folded = str(answer_section("advice", Answer("advice", [table]))).partition("<details")
    assert (shown.count("web-"), folded.count("web-")) == (visible, rows - visible)


def test_many_folded_blocks_share_one_fold_and_keep_their_titles():
    blocks = [Listing(title, ["item"], is_folded=True) for title in "ABCDE"]
    page = str(answer_section("verdict", Answer("plan", blocks)))
    assert page.count("<details") == 1
    assert all(f"<h3>{title}</h3>" in page for title in "ABCDE")
