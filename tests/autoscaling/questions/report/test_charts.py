"""All charts zoom and show their values in the same ways, and their axes cover and label what they show."""

import numpy as np
import pytest

from stowplan_autoscaling.questions.report.charts import Axis, Bar, Chart, Charts, Dot, Row, Series, clock
from stowplan_autoscaling.questions.report.markup import tag
from stowplan_autoscaling.questions.report.page import page
from stowplan_autoscaling.questions.report.sections import picker

from .conftest import HOSTILE, Written
from .opened_pages import NARROW, axis_of, opened

HOUR = clock("2026-12-01T23:30:00Z", 3600)
MATH = r"$$\alpha$$ <b>"


def curve(name, *values, style="line"):
    return Series(name=name, colour="#2f7fd6", values=values, style=style)


def row(label):
    return Row(label=label, colour="#2f7fd6", bars=[Bar(start=0, end=900, style="hatch")], details=[label])


CHARTS = {
    "stack": Chart(
        axis=HOUR, unit="pods", series=[curve("ready", 3, 5, style="pale"), curve("new", 1, 4, style="area")]
    ),
    "peak": Chart(
        axis=HOUR, scale="demand", times=[0, 600], series=[curve("offered", None, 10), curve("served", 2, 70)]
    ),
    "flat": Chart(axis=HOUR, scale="demand", series=[curve("offered", 1)]),
    "wait": Chart(axis=Axis(kind="wait", start=0.001, end=100), unit="share", series=[curve("done", 0.5)]),
    "drill": Chart(axis=Axis(kind="duration", start=-60, end=600), series=[curve("down", 0, 0)]),
    "rows": Chart(axis=HOUR, rows=[row(MATH), row(HOSTILE)]),
    "trials": Chart(
        axis=Axis(kind="share", start=0, end=0.1),
        dots=[Dot(x=x, y=1, colour="#2f7fd6", details=[name]) for name, x in (("safe", 0.01), ("risky", 0.09))],
    ),
}


@pytest.fixture(scope="module")
def samples(tmp_path_factory):
    charts = Charts()
    places = [tag("div", charts.panel(name, chart, "Words."), id=name) for name, chart in CHARTS.items()]
    options = {name: tag("div", charts.panel(name, CHARTS["flat"], "Words."), id=name) for name in ("first", "later")}
    content = tag("section", places, picker("one", "Choose", options), id="all")
    path = tmp_path_factory.mktemp("samples") / "report.html"
    path.write_text(page("Samples", "", [("all", "All", content)], charts))
    return Written(None, path.parent, path)


def chart(watched, name):
    watched.read()
    return watched.page.locator(f"#{name} .plot")


def point(place, share):
    """Return the position of a share of the horizontal axis."""
    place.scroll_into_view_if_needed()
    box = place.bounding_box()
    left, width = place.evaluate("place => ['left', 'width'].map(side => drawnCharts.get(place).view.frame.bbox[side])")
    return {"x": box["x"] + left + share * width, "y": box["y"] + 30}


def shown(place):
    return pytest.approx(axis_of(place, "x")[:2], abs=20)


def test_a_curve_keeps_five_digits_and_its_gaps():
    charts = Charts()
    values = np.array([1234.5678, np.nan, 0.26])
    charts.add(Chart(axis=HOUR, series=[Series(name="load", colour="red", values=values)]), "")
    assert '"values":[1234.6,null,0.3]' in charts.script()


def test_a_page_without_charts_embeds_no_library():
    assert "Bokeh" not in page("Title", "", [], Charts())


@pytest.mark.slow
def test_a_drag_zooms_all_charts_of_its_period_and_a_double_click_goes_back(browser, samples):
    with opened(browser, samples) as watched:
        mouse, stack = watched.page.mouse, chart(watched, "stack")
        mouse.move(**point(stack, 0.25))
        mouse.down()
        # A reader may hesitate before dragging.
        watched.page.wait_for_timeout(400)
        mouse.move(**point(stack, 0.5), steps=3)
        mouse.up()
        watched.page.get_by_label("Choose").select_option(label="later")
        for name in ("stack", "peak", "rows", "later"):
            assert shown(chart(watched, name)) == (900, 1800), name
        assert shown(chart(watched, "drill")) == (-60, 600)
        stack.dblclick()
        assert shown(chart(watched, "later")) == (0, 3600)


@pytest.mark.slow
def test_keys_and_buttons_zoom_alike(browser, samples):
    with opened(browser, samples) as watched:
        stack = chart(watched, "stack")
        steps = [("+", "Zoom in", (900, 2700)), ("ArrowRight", "Move right", (1800, 3600))]
        steps += [("ArrowRight", "Move right", (1800, 3600)), ("+", "Zoom in", (2250, 3150))]
        steps += [("ArrowLeft", "Move left", (1800, 2700)), ("-", "Zoom out", (1350, 3150))]
        steps += [("Escape", "Show all", (0, 3600))]
        for key, _, expected in steps:
            stack.press(key)
            assert shown(stack) == expected, key
        for _, title, expected in steps:
            stack.get_by_title(title).click()
            assert shown(stack) == expected, title


@pytest.mark.slow
def test_a_tap_shows_the_values_and_a_swipe_zooms(browser, samples):
    with opened(browser, samples, width=NARROW, has_touch=True, is_mobile=True) as watched:
        stack = chart(watched, "stack")
        watched.page.touchscreen.tap(**point(stack, 0.75))
        assert stack.locator(".tip").inner_text().splitlines()[1:] == ["ready: 5 pods", "new: 4 pods"]
        assert stack.locator(".tip").is_visible()
        assert stack.get_by_title("Show all").is_visible()
        assert "pan-y" in stack.locator(".surface").evaluate("surface => getComputedStyle(surface).touchAction")
        session = watched.page.context.new_cdp_session(watched.page)
        for kind, shares in (("touchStart", [0.25]), ("touchMove", [0.4]), ("touchMove", [0.5]), ("touchEnd", [])):
            session.send("Input.dispatchTouchEvent", {"type": kind, "touchPoints": [point(stack, at) for at in shares]})
        assert shown(stack) == (900, 1800)


@pytest.mark.slow
def test_an_axis_covers_its_curves_and_keeps_labels_at_every_zoom(browser, samples):
    with opened(browser, samples) as watched:
        tops = {name: axis_of(chart(watched, name), "y").end for name in ("stack", "peak", "flat")}
        assert tops == pytest.approx({"stack": 1.06 * 9, "peak": 1.06 * 70, "flat": 1.06 * 70})
        assert axis_of(chart(watched, "stack"), "x").labels[2:5] == ["23:50", "2 Dec", "00:10"]
        for name in ("stack", "wait", "drill", "trials"):
            place = chart(watched, name)
            for key in ("+", "+", "+", "ArrowRight") * 3:
                place.press(key)
                labels = axis_of(place, "x").labels
                assert len(set(labels)) == len(labels) >= 2, (name, labels)


@pytest.mark.slow
def test_a_tooltip_has_what_is_under_the_pointer_as_text(browser, samples):
    with opened(browser, samples) as watched:

        def tip(name, share):
            place = chart(watched, name)
            watched.page.mouse.move(**point(place, share))
            return place.locator(".tip").inner_text().splitlines()

        assert tip("peak", 0.1)[1:] == ["served: 2"]
        assert tip("peak", 0.2)[1:] == ["offered: 10", "served: 70"]
        assert tip("wait", 0.5)[1:] == ["done: 50%"]
        assert (tip("trials", 0.3), tip("trials", 0.7)) == (["safe"], ["risky"])
        assert tip("rows", 0.1) == [MATH]
        assert watched.page.evaluate("window.hit") is None


@pytest.mark.slow
def test_a_picker_agrees_with_its_chart_when_the_reader_comes_back(browser, samples):
    with opened(browser, samples) as watched:
        control = watched.page.get_by_label("Choose")
        control.select_option(label="later")
        watched.page.goto("about:blank")
        watched.page.go_back()
        watched.read()
        chosen = control.locator("option:checked").inner_text()
        assert watched.page.locator(".option:visible h3").inner_text().strip() == chosen
        del watched.requests[1:]


@pytest.mark.slow
def test_a_choice_holds_for_all_candidates_and_its_caption_names_it(browser, shop):
    with opened(browser, shop) as watched:
        page = watched.page
        page.locator("#packing [role=tab]").nth(2).click()
        page.locator("#packing select:visible").select_option(label="general")
        for number in (2, 0):
            page.locator("#packing [role=tab]").nth(number).click()
            captions = page.locator("#packing figcaption:visible").all_inner_texts()
            assert [caption.partition(":")[0] for caption in captions] == ["general", "general"]
        page.locator("#supply [role=tab]").nth(2).click()
        pages = page.locator("#supply select:visible")
        label = next(text for text in pages.locator("option").all_inner_texts() if "expired: 41 to " in text)
        pages.select_option(label=label)
        assert label in page.locator("#supply .panel:visible h3").inner_text()
        watched.read()
        names = page.locator("#supply .plot:visible").evaluate("place => drawnCharts.get(place).plot.y_range.factors")
        assert {name.partition("-")[0] for name in names} == {"short"}
