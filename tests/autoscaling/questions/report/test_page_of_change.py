"""The page about a change in use: with the keyboard, on a phone, on paper, and after going back to it."""

import csv
import json
import re

import pytest

from stowplan_autoscaling.questions.plan.comparison import read_comparison
from support.commands import invoke

from .conftest import Written
from .opened_pages import NARROW, WIDE, eventually, opened
from .test_advice_table import write as write_advice

pytestmark = pytest.mark.slow

SIDES = {"current": "Without", "proposed": "With the change"}
WHY = """side => Object.fromEntries(Array.from(document.querySelectorAll(`[data-side="${side}"] .tile`), tile => {
  tile.click();
  return [tile.dataset.name, document.querySelector('.map-details').innerText];
}))"""


@pytest.fixture(scope="module")
def change(tmp_path_factory):
    folder = tmp_path_factory.mktemp("change")
    invoke("plan", "--example", "--set=hpa/storefront:target=70", "--seeds=1", "-j1", "--results", folder)
    return Written(read_comparison((folder / "comparison.json").read_bytes()), folder, folder / "report.html")


@pytest.fixture(scope="module")
def shared(browser, change):
    with opened(browser, change, unfold=False) as watched:
        yield watched.page


@pytest.fixture
def page(shared):
    yield shared
    shared.emulate_media(media="screen")
    shared.set_viewport_size({"width": WIDE, "height": 900})
    shared.locator(".map-search").fill("")
    shared.locator("[data-moment]").first.click()


def open_table(page):
    page.locator(".map-table").evaluate("fold => fold.open = true")
    page.locator(".map-rows button").last.wait_for()


def test_a_node_has_the_reason_of_the_moment_that_is_shown_and_its_side(page, change):
    checked = []
    for button in page.locator("[data-moment]").all():
        button.click()
        hours, minutes, seconds = map(int, re.search(r"T(..):(..):(..)Z", page.inner_text(".map-when")).groups())
        moment = 3600 * (hours - 16) + 60 * (minutes - 30) + seconds
        for candidate in change.comparison.candidates:
            with (change.folder / candidate.runs[0].folder / "series/node_checks.csv").open() as file:
                states = {row["node"]: row["state"] for row in csv.DictReader(file) if float(row["seconds"]) == moment}
            for name, text in page.evaluate(WHY, SIDES[candidate.name]).items():
                assert f"Node {name} {SIDES[candidate.name]}\n" in text
                assert ("is needed" in text) == (states.get(name) == "needed")
                assert ("could go" in text) == (states.get(name) == "spare")
                assert not ("is needed" in text and "pod slots: 0 of" in text)
        if states:
            checked.append(button.inner_text())
    assert {"Typical", "End"} <= set(checked)
    assert "Worst" not in checked


def test_a_finding_about_kept_nodes_goes_to_a_moment_that_has_them_all(page):
    findings = json.loads(page.text_content("#node-map-data"))["findings"]
    kept = [(number, finding) for number, finding in enumerate(findings) if finding["cause"]]
    assert {side for _, finding in kept for side in finding["sides"]} == set(SIDES.values())
    for number, finding in kept:
        page.get_by_role("button", name="Worst").click()
        page.select_option(".map-finding", str(number))
        count = int(page.inner_text(f".map-finding [value='{number}']").split()[0])
        assert page.locator(f"[data-side='{finding['sides'][0]}'] .tile.lit").count() == count
        assert " on 0 nodes" not in page.inner_text(".map-status")


@pytest.mark.parametrize("width", [WIDE, NARROW])
@pytest.mark.parametrize("opener", ["[data-side='With the change'] .tile", ".map-rows button", ".waiting"])
def test_the_details_open_in_view_and_the_focus_returns(page, opener, width):
    page.set_viewport_size({"width": width, "height": 900})
    page.get_by_role("button", name="Worst").click()
    open_table(page)
    button, details = page.locator(opener).last, page.locator(".map-details")
    button.focus()
    for _ in range(2):
        page.keyboard.press("Enter")
        assert "With the change" in details.locator("h3").inner_text()
        eventually(
            page,
            "document.querySelector('.map-details').getBoundingClientRect().toJSON()",
            lambda box: 0 <= box["top"] < box["bottom"] <= 900,
        )
        page.keyboard.press("Escape")
        assert details.is_hidden()
        assert button.evaluate("button => button === document.activeElement")


def test_the_paper_has_the_filter_the_selected_node_and_every_column(page):
    open_table(page)
    page.fill(".map-search", "storefront")
    page.locator(".tile.lit").first.click()
    on_screen = page.inner_text(".map-details").removeprefix("Close").split()
    page.set_viewport_size({"width": 700, "height": 900})
    page.emulate_media(media="print")
    assert 'names with "storefront"' in page.locator("#nodes").inner_text()
    assert page.locator(".map-details").is_visible()
    assert page.inner_text(".map-details").split() == on_screen
    parts = page.locator(".map-details, #nodes .scroll")
    assert set(parts.evaluate_all("all => all.map(part => part.scrollWidth - part.clientWidth)")) == {0}


@pytest.mark.parametrize("control", [".map-search", ".map-finding"])
def test_a_control_and_the_map_agree_after_going_back(browser, change, control):
    page = browser.new_page()
    page.goto(change.page.as_uri())
    if control == ".map-search":
        page.fill(control, "storefront")
    else:
        page.select_option(control, index=1)
    page.goto("about:blank")
    page.go_back()
    assert bool(page.input_value(control)) == bool(page.inner_text(".map-status"))
    page.close()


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
    for name, unit in (("storefront", "cores"), ("mailer.queue", "per second")):
        assert f'bookshop.{name}<span class="unit"> {unit}<' in page
    assert "cores or per second" not in page


def test_the_table_of_advice_names_its_hidden_rows_on_paper_and_agrees_with_its_filter(browser, tmp_path):
    page = browser.new_page()
    page.goto(write_advice(tmp_path).page.as_uri())
    page.emulate_media(media="print")
    assert "10 of 14 containers" in page.inner_text("#advice-table")
    page.emulate_media(media="screen")
    page.fill("#advice-table input", "job-1")
    page.emulate_media(media="print")
    assert '3 of 14 containers, filtered by "job-1"' in page.inner_text("#advice-table")
    page.goto("about:blank")
    page.go_back()
    rows = page.locator("#advice-table tbody tr:not([hidden])").count()
    assert rows == (3 if page.input_value("#advice-table input") else 10)
    page.close()
