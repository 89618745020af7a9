"""Retake docs/images/report.png: the top of a report, down to the end of its node map. Needs Chromium."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path

from playwright.sync_api import sync_playwright

WIDTH = 1280


def main(report: str) -> None:
    """Write the picture of the report at this path."""
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=["--no-sandbox"])
        page = browser.new_page(viewport={"width": WIDTH, "height": 1200}, color_scheme="light")
        page.goto(Path(report).resolve().as_uri())
        box = page.locator(".map-body").bounding_box()
        if box is None:
            sys.exit(f"{report} has no node map")
        height = box["y"] + box["height"] + 8
        path = Path(__file__).parent / "images" / "report.png"
        page.screenshot(path=path, full_page=True, clip={"x": 0, "y": 0, "width": WIDTH, "height": height})
        browser.close()


if __name__ == "__main__":
    main(sys.argv[1])
