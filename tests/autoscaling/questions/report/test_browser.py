"""The page in a browser: it draws, follows, zooms and fits, and it asks nobody for anything."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.report import write_report
from support.comparisons import BACKTEST, write_comparison
from support.run_folders import Plan

from .conftest import HOSTILE, Written
from .opened_pages import NARROW, WIDE, eventually, opened

if TYPE_CHECKING:
    from playwright.sync_api import Browser


PRINTED = """() => { dispatchEvent(new Event('beforeprint'));
  const found = Array.from(document.querySelectorAll('.plot')).filter(place => place.offsetWidth).map(place => {
    const copy = place.querySelector('.printed');
    const pixels = copy?.getContext('2d').getImageData(0, 0, copy.width, copy.height).data;
    return place.offsetWidth <= 700 && Math.abs(copy?.width - place.offsetWidth) < 2 && pixels.some(Boolean); });
  dispatchEvent(new Event('afterprint')); return found; }"""
CLIPPED_ON_PAPER = """() => { document.querySelectorAll('details').forEach(one => { one.open = true; });
  dispatchEvent(new Event('beforeprint'));
  const clipped = Array.from(document.querySelectorAll('.scroll')).filter(one => one.scrollWidth > one.clientWidth);
  dispatchEvent(new Event('afterprint')); return clipped.map(one => one.ariaLabel); }"""
INK = """() => { const [{plot}] = drawnCharts.values();
  return ['', plot.left[0].major_label_text_color, getComputedStyle(document.body).backgroundColor]; }"""


@pytest.mark.slow
@pytest.mark.parametrize(("width", "scheme"), [(WIDE, "dark"), (NARROW, "light")])
def test_everything_is_drawn_and_fits(browser: Browser, shop: Written, width: int, scheme: str) -> None:
    """Nothing is wider than the page, in either scheme; figures are neither empty nor clipped."""
    with opened(browser, shop, width=width, scheme=scheme) as watched:
        watched.read()
        page = watched.page
        assert page.evaluate("document.documentElement.scrollWidth") == width
        places = [place for place in page.query_selector_all(".plot") if place.is_visible()]
        assert len(places) > 10
        for place in places:
            box = place.bounding_box()
            assert box is not None
            assert box["height"] >= 100
            assert box["x"] >= 0
            assert box["x"] + box["width"] <= width
        assert page.evaluate("window.hit") is None


@pytest.mark.slow
def test_no_name_of_others_is_run(browser: Browser, shop: Written) -> None:
    """Not in tabs, tables, labels of figures, or what the pointer shows."""
    with opened(browser, shop) as watched:
        page = watched.page
        page.locator("#time [role=tab]").nth(3).click()
        watched.read()
        for name in ("#time", "#packing", "#supply"):
            for index in range(3):
                place = page.locator(f"{name} .plot:visible").nth(index)
                if not place.count():
                    continue
                place.hover(position={"x": 300, "y": 60})
        assert page.evaluate("window.hit") is None
        assert page.locator("img").count() == 0


@pytest.mark.slow
def test_the_pointer_shows_the_moment_in_words(browser: Browser, shop: Written) -> None:
    """Time, and each candidate with its name."""
    with opened(browser, shop) as watched:
        page = watched.page
        watched.read()
        place = page.locator("#time .plot:visible").nth(2)
        place.hover(position={"x": 600, "y": 60})
        time, *values = place.locator(".tip").inner_text().splitlines()
        assert time.endswith(" UTC")
        assert {value.rpartition(": ")[0] for value in values} == {"default", "packed", HOSTILE}


@pytest.mark.slow
def test_tabs_follow_each_other_by_mouse_and_by_keyboard(browser: Browser, shop: Written) -> None:
    """A candidate that is opened in one section is opened in all."""

    def chosen(section: str) -> str:
        return watched.page.locator(f"#{section} [role=tab][aria-selected=true]").inner_text()

    with opened(browser, shop) as watched:
        page = watched.page
        assert chosen("time") == "All candidates"
        assert chosen("supply") == "default"
        page.locator("#time [role=tab]", has_text="packed").click()
        assert [chosen(name) for name in ("time", "packing", "supply", "loops")] == ["packed"] * 4
        assert page.locator("#time [role=tabpanel]:visible").count() == 1
        page.keyboard.press("ArrowLeft")
        assert chosen("time") == chosen("supply") == "default"
        page.keyboard.press("End")
        assert chosen("time").startswith("</script>")
        page.keyboard.press("Home")
        assert chosen("time") == "All candidates"
        assert page.evaluate("document.activeElement.getAttribute('aria-controls')") == "time-0"
        watched.read()


@pytest.mark.slow
def test_colours_follow_the_system_and_the_reader(browser: Browser, shop: Written) -> None:
    """Text of figures as well as of the page; printing is light."""
    with opened(browser, shop, scheme="dark") as watched:
        page = watched.page
        watched.read()
        dark = page.evaluate(INK)
        page.emulate_media(color_scheme="light")
        eventually(page, INK, lambda ink: ink[1] == "#566070")
        light = page.evaluate(INK)
        assert dark[1:] == ["#a0aab8", "rgb(14, 17, 22)"]
        assert light[1:] == ["#566070", "rgb(244, 246, 248)"]
        page.get_by_role("button", name="Dark").click()
        assert page.evaluate(INK) == dark
        page.evaluate("window.dispatchEvent(new Event('beforeprint'))")
        assert page.evaluate(INK)[1] == "#566070"
        page.evaluate("window.dispatchEvent(new Event('afterprint'))")
        assert page.evaluate(INK) == dark
        page.get_by_role("button", name="Auto").click()
        assert page.evaluate(INK) == light


@pytest.mark.slow
def test_the_page_prints(browser: Browser, shop: Written) -> None:
    """To a PDF with its figures in it, without what only a screen needs."""
    with opened(browser, shop) as watched:
        # The reader has not scrolled to them.
        eventually(watched.page, PRINTED, lambda figures: len(figures) > 10 and all(figures))
        assert watched.page.locator(".printed").count() == 0
        watched.page.emulate_media(media="print")
        assert not watched.page.locator("nav").is_visible()
        assert not watched.page.locator("#time [role=tablist]").is_visible()
        assert watched.page.locator("#time .tab-title:visible").inner_text() == "All candidates"
        assert watched.page.evaluate(CLIPPED_ON_PAPER) == []
        assert watched.page.pdf().startswith(b"%PDF")


CLIPPED = """() => { document.querySelectorAll('details').forEach(one => { one.open = true; });
  return Array.from(document.querySelectorAll('html, nav, .scroll'))
    .filter(one => one.scrollWidth > one.clientWidth).map(one => one.ariaLabel || one.tagName); }"""


def with_backtest(folder, candidates):
    """Write a report of so many candidates with long names, and a backtest."""
    plans = {f"most-allocated-with-spot-{number}": Plan(duration=1800.0, step=120.0) for number in range(candidates)}
    comparison = replace(write_comparison(folder, plans, seeds=(1,)), backtest=BACKTEST)
    write_report(comparison, str(folder), str(folder / "report.html"))
    return Written(comparison, folder, folder / "report.html")


@pytest.fixture(scope="module")
def crowd(tmp_path_factory):
    return with_backtest(tmp_path_factory.mktemp("crowd"), 20)


@pytest.mark.slow
@pytest.mark.parametrize("width", [WIDE, NARROW])
@pytest.mark.parametrize("which", ["shop", "crowd"])
@pytest.mark.further_case
def test_no_table_is_clipped(browser, request, which, width):
    written = request.getfixturevalue(which)
    with opened(browser, written, width=width) as watched:
        assert watched.page.locator("#verdict .ranking tbody tr").count() == len(written.comparison.candidates)
        assert watched.page.evaluate(CLIPPED) == []


@pytest.mark.slow
def test_the_backtest_comes_first_and_its_curves_are_overlaid(browser, tmp_path):
    with opened(browser, with_backtest(tmp_path, 3)) as watched:
        page = watched.page
        assert "The replay matches the recording" in page.locator("#verdict").inner_text()
        assert page.locator("#verdict .ranking tbody tr").count() == 3
        watched.read()
        place = page.locator("#backtest .plot").first
        place.hover()
        assert re.search(r"predicted: \d.*\nrecorded: \d", place.locator(".tip").inner_text())


@pytest.mark.slow
def test_what_follows_the_costs_is_folded_until_a_link_opens_it(browser: Browser, shop: Written) -> None:
    with opened(browser, shop, unfold=False) as watched:
        page = watched.page
        assert page.locator("#costs .lead").is_visible()
        assert not page.locator("#time .plot").first.is_visible()
        page.locator('nav a[href="#time"]').click()
        eventually(page, "document.querySelectorAll('#time .drawn').length", bool)
        assert page.locator("#time .plot").first.is_visible()
