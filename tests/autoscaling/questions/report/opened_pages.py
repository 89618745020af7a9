"""A report that is open in a browser, and what it requests and logs."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, NamedTuple

import pytest

from .conftest import Written

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Locator, Page

WIDE, NARROW = 1280, 390
# A busy machine is no failure.
PATIENCE_SECONDS = 120
UNDRAWN = """() => Array.from(document.querySelectorAll('.plot'))
  .filter(place => place.offsetParent !== null && !place.classList.contains('drawn')).length"""
AXIS = """(place, name) => { const {plot} = drawnCharts.get(place), {start, end} = plot[`${name}_range`];
  const [axis] = plot[`${name}axes`];
  return [start, end, (axis.ticker.ticks ?? []).map(tick => axis.major_label_overrides.get(tick))]; }"""


def eventually(page: Page, expression: str, holds: Callable[[Any], bool]) -> None:
    """Waits until it holds of what the page says. The page forbids what Playwright's own way of waiting needs."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < deadline:
        if holds(page.evaluate(expression)):
            return
        page.wait_for_timeout(50)
    pytest.fail(f"never held of {expression}: {page.evaluate(expression)}")


class ShownAxis(NamedTuple):
    """The part of a chart's axis that is shown, and the labels that the page has set on it."""

    start: float
    end: float
    labels: list[str]


def axis_of(place: Locator, name: str) -> ShownAxis:
    """Return the axis x or y of a chart that is drawn."""
    return ShownAxis(*place.evaluate(AXIS, name))


class Watched:
    """A page and what it complained about or asked for."""

    def __init__(self, page: Page) -> None:
        self.page = page
        self.complaints: list[str] = []
        self.requests: list[str] = []
        page.on("pageerror", lambda error: self.complaints.append(str(error)))
        page.on("console", lambda message: self._said(message.type, message.text))
        page.on("request", lambda request: self.requests.append(request.url))

    def _said(self, kind: str, text: str) -> None:
        if kind in {"error", "warning"}:
            self.complaints.append(text)

    def read(self) -> None:
        """Wait until every chart that is not hidden is drawn."""
        eventually(self.page, UNDRAWN, lambda left: left == 0)


@contextmanager
def opened(
    browser: Browser, shop: Written, *, width: int = WIDE, scheme: Any = "light", unfold: bool = True, **options: Any
) -> Generator[Watched]:
    """The page at a width; whatever happened in it, it may not have complained."""
    context = browser.new_context(
        viewport={"width": width, "height": 900}, color_scheme=scheme, offline=True, reduced_motion="reduce", **options
    )
    context.set_default_timeout(PATIENCE_SECONDS * 1000)
    watched = Watched(context.new_page())
    watched.page.goto(shop.page.as_uri())
    if unfold:
        watched.page.evaluate("document.querySelectorAll('.fold').forEach(fold => { fold.open = true; })")
    yield watched
    assert watched.complaints == [], watched.complaints
    assert watched.requests == [shop.page.as_uri()]
    context.close()
