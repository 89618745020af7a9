"""The page: one file with everything in it, that opens without a network and asks for nothing."""

from __future__ import annotations

from datetime import date
from importlib.metadata import distribution
from importlib.resources import files
from pathlib import Path
from typing import Final

from stowplan_scheduler import __version__

from .charts import Charts
from .markup import Child, Markup, tag

_POLICY: Final = (
    "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; img-src data: blob:; font-src data:"
)
"""The browser holds the page to it: nothing is loaded from anywhere."""


def page(
    title: str, subtitle: str, sections: list[tuple[str, str, Markup]], charts: Charts, made: date | None = None
) -> str:
    """The HTML. sections: identity, title in the navigation, content."""
    maker = f"Stowplan {__version__}" if made is None else f"Made on {made} by Stowplan {__version__}"
    links = [tag("a", name, href=f"#{identity}") for identity, name, _ in sections]
    schemes = (("auto", "Auto"), ("light", "Light"), ("dark", "Dark"))
    theme = tag(
        "span",
        [tag("button", word, type="button", data_theme=name, aria_pressed="false") for name, word in schemes],
        class_="buttons theme",
        role="group",
        aria_label="Colours",
    )
    head = tag(
        "head",
        tag("meta", charset="utf-8"),
        tag("meta", http_equiv="Content-Security-Policy", content=_POLICY),
        tag("meta", name="viewport", content="width=device-width, initial-scale=1"),
        tag("meta", name="color-scheme", content="light dark"),
        tag("title", title),
        tag("style", Markup(asset("page.css")), Markup(asset("pictures.css"))),
    )
    body = tag(
        "body",
        tag("a", "Skip to content", href="#content", class_="skip"),
        tag(
            "header",
            tag("div", tag("h1", title), tag("p", f"{subtitle}. {maker}.", class_="lead")),
            theme,
        ),
        tag("nav", links, aria_label="Sections"),
        tag("main", [content for _, _, content in sections], id="content"),
        tag("noscript", tag("p", "The figures need JavaScript; the tables do not.", class_="alert")),
        # These come before Bokeh, so that the top of the page does not wait for it.
        [_script(asset(name)) for name in ("node_map.js", "advice.js", "page.js")],
        _chart_scripts(charts) if charts.added else None,
    )
    return f"<!DOCTYPE html>\n{tag('html', head, body, lang='en')}\n"


def _chart_scripts(charts: Charts) -> Child:
    """Return the charts' data, BokehJS with its API, and the scripts that draw the one with the other."""
    # Importing the package would take longer than writing the page, so only its files are read.
    folder = Path(str(distribution("bokeh").locate_file("bokeh/server/static/js")))
    bundles = [folder / "bokeh.min.js", folder / "bokeh-api.min.js"]
    library = [_script(bundle.read_text(encoding="utf-8")) for bundle in bundles]
    return [charts.script(), library, _script(asset("chart_figures.js")), _script(asset("charts.js"))]


def _script(source: str) -> Markup:
    return Markup(f"<script>\n{source}\n</script>")


def asset(name: str) -> str:
    """A file of the folder assets."""
    return files(__package__ or "").joinpath("assets", name).read_text(encoding="utf-8")
