"""The rows of the advice have shares that add up to its saving, and each table has its heading."""

import re

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.base.text.blocks import Answer, Cell, Column, Listing, Table
from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.questions.report.advice_table import advice_section
from stowplan_autoscaling.questions.report.answer import answer_section
from stowplan_autoscaling.questions.report.charts import Charts
from stowplan_autoscaling.questions.report.page import page
from stowplan_autoscaling.questions.tune.answer import answer_of
from stowplan_autoscaling.questions.tune.result import SCHEMA, ChangeReport, Edit, Point, TuningReport

from .conftest import Written
from .opened_pages import opened
from .test_advice_table import container

TARGET = (Edit(field="target", before="50%", after="65%"),)


def advice(saving):
    """Return a repair, and three changes with equal shares. One has two containers, and one has none."""

    def change(subject, share, **more):
        return ChangeReport(subject=subject, edits=TARGET, reason="It is idle.", share=share, **more)

    changes = (
        change("Deployment shop/db", 0.0, is_repair=True),
        change("Deployment shop/web", 0.3333),
        change("Deployment shop/api", 0.3333),
        change("NodePool default", 0.3333, is_cluster_setting=True),
    )
    rows = (
        replace(container("db", -100), share=0.0),
        replace(container("web", 100), share=0.1667),
        replace(container("web", 100), container="proxy", share=0.1667),
        replace(container("api", 0, TARGET), share=0.0),
    )
    points = tuple(Point(name=name, cost=1, replica_hours=1, cpu=1, memory=1, risk=0) for name in ("current", "tuned"))
    return TuningReport(
        schema=SCHEMA, name="shop", status="tuned", summary="Frees room.", currency="USD", searched=1, held_out=1,
        seeds=1, screened=0, trials=0, changes=changes, containers=rows, totals=points, validation=points,
        saving=saving,
    )  # fmt: skip


@pytest.mark.slow
def test_the_shares_add_up_to_the_saving_and_each_table_follows_its_own_heading(browser, tmp_path):
    charts = Charts()
    section = advice_section(advice(100.4), tmp_path, charts)
    (tmp_path / "report.html").write_text(page("shop", "", [("advice", "Advice", section)], charts))
    with opened(browser, Written(None, tmp_path, tmp_path / "report.html")) as watched:
        shown = watched.page
        shares = shown.locator("#advice-table tbody td:last-child").all_inner_texts()
        assert shares == ["0 USD", "17 USD", "17 USD", "33 USD"]
        assert "That saves 33 USD a month." in shown.locator("#advice").inner_text()
        headings = [
            table.locator("xpath=preceding::h3[1]").inner_text() for table in shown.locator("table:visible").all()
        ]
        assert headings == ["Requests", "Autoscalers"]


@pytest.mark.parametrize(("saving", "shares"), [(100.4, ["34", "33", "33"]), (5, ["1.67", "1.67", "1.66"]), (None, [])])
def test_the_reasons_have_amounts_only_if_there_is_a_saving(saving, shares):
    reasons = markdown(answer_of(advice(saving))).partition("Reasons for the savings")[2]
    assert re.findall(r"([\d.]+) USD \|", reasons) == shares


def test_a_table_without_a_title_does_not_stand_under_that_of_a_list():
    blocks = [Listing("Smaller findings", ["item"]), Table("", [Column("Pool")], [[Cell("default")]])]
    assert re.findall("<h3>(.*?)</h3>", answer_section("verdict", Answer("plan", blocks))) == [
        "Smaller findings",
        "Pool",
    ]
