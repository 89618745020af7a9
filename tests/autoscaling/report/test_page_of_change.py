"""The page that `plan` writes about a change of the example, used as a reader would."""

import re

import pytest

from stowplan_autoscaling.experiment.comparison import read_comparison
from support.commands import invoke

from .conftest import Written
from .opened_pages import NARROW, opened

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def change(tmp_path_factory):
    folder = tmp_path_factory.mktemp("change")
    invoke("plan", "--example", "--set=hpa/storefront:target=70", "--seeds=1", "-j1", "--results", folder)
    return Written(read_comparison((folder / "comparison.json").read_bytes()), folder, folder / "report.html")


def test_a_finding_highlights_the_nodes_that_it_counts_and_each_says_why_it_stays(browser, change):
    finding = next(found for found in change.comparison.candidates[0].findings if found.cause == "when-empty")
    with opened(browser, change, unfold=False) as watched:
        page, details = watched.page, watched.page.locator(".map-details")
        page.get_by_role("button", name="End", exact=True).click()
        page.locator(".map-finding").select_option(index=1)
        lit = page.locator("[data-side=Without] .tile.lit")
        assert lit.count() == page.locator(".tile.lit").count() == finding.evidence["nodes"]
        name = lit.first.get_attribute("data-name")
        page.get_by_role("combobox", name="Node", exact=True).select_option(name)
        assert re.search(rf"Node {name} could go, but stays because .*is WhenEmpty", details.inner_text())
        page.locator("[data-side=Without] .tile:not(.lit)").first.click()
        assert "is needed, because its pods fit on no other node" in details.inner_text()


def test_a_phone_shows_the_change_and_the_keyboard_copies_a_command(browser, change):
    with opened(browser, change, width=NARROW, unfold=False, permissions=["clipboard-read"]) as watched:
        page = watched.page
        assert page.locator("[aria-label=Change] td").first.bounding_box()["width"] > 300
        page.locator("#verdict details").evaluate_all("folds => folds.forEach(fold => fold.open = true)")
        page.get_by_role("button", name="Copy").first.press("Enter")
        assert page.evaluate("navigator.clipboard.readText()") == page.locator("code.command").first.inner_text()


def test_each_demand_has_one_unit(change):
    page = change.page.read_text()
    assert all(f">bookshop.{name}<" in page for name in ("storefront (cores)", "mailer.queue (per second)"))
    assert "cores or per second" not in page
