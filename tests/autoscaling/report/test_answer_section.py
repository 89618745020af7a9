"""A long table does not push the rest of an answer out of reach."""

import pytest

from stowplan_autoscaling.answers.blocks import Answer, Cell, Column, Table
from stowplan_autoscaling.report.answer import answer_section


@pytest.mark.parametrize(("rows", "visible"), [(25, 25), (3000, 25)])
def test_the_rest_of_a_long_table_opens_on_a_click(rows, visible):
    table = Table("Requests", [Column("workload")], [[Cell(f"web-{number}")] for number in range(rows)], most=10)
    shown, _, folded = str(answer_section("advice", Answer("advice", [table]))).partition("<details")
    assert (shown.count("web-"), folded.count("web-")) == (visible, rows - visible)
