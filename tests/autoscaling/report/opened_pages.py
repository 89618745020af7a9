"""A report that is open in a browser, and what it requests and logs."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import pytest

from .conftest import Written

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page

WIDE, NARROW = 1280, 390
# A busy machine is no failure.
PATIENCE_SECONDS = 120
UNDRAWN = """() => Array.from(document.querySelectorAll('.plot'))
  .filter(place => place.offsetParent !== null && !place.classList.contains('drawn')).length"""


def eventually(page: Page, expression: str, holds: Callable[[Any], bool]) -> None:
    """Waits until it holds of what the page says. The page forbids what Playwright's own way of waiting needs."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < deadline:
        if holds(page.evaluate(expression)):
            return
        page.wait_for_timeout(50)
    pytest.fail(f"never held of {expression}: {page.evaluate(expression)}")


@contextmanager
def timers_paused(page: Page) -> Generator[None]:
    """Hold back the timers that the page sets, so that the time between two input events makes no difference."""
    page.clock.install(time=0)
    # The clock runs until it is paused, and cannot be set back.
    page.clock.pause_at(PATIENCE_SECONDS)
    yield
    page.clock.resume()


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
        """Down to the end, until every figure on the way is drawn."""
        for section in self.page.query_selector_all("main > section"):
            section.scroll_into_view_if_needed()
            places = section.query_selector_all(".plot")
            for place in places:
                if place.is_visible():
                    place.scroll_into_view_if_needed()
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
    assert watched.complaints == []
    assert watched.requests == [shop.page.as_uri()]
    context.close()
