// Draws the charts when they come into view, and lets a mouse, a finger or the keyboard zoom and read all of them alike.
"use strict";
const drawnCharts = (function () {
  const charts = JSON.parse(document.getElementById("chart-data").textContent);
  const drawn = new Map(); // place -> {chart, plot, view}
  const parts = new Map(); // axis as JSON -> the ends of its part that is shown, as shares of its length
  const WHOLE = [0, 1];
  const LEAST_DRAG = 8; // pixels
  const LEAST_SECONDS = 10;
  const LEAST_SHARE = 0.01;

  // ---- zooming ----------------------------------------------------------------------------------------------------

  const axisKey = chart => JSON.stringify(chart.axis);
  const partOf = chart => parts.get(axisKey(chart)) ?? WHOLE;

  // Zooms all charts with this axis. `from` and `to` are shares of the part that is shown, and may lie outside of it.
  function zoom(chart, from, to) {
    const {kind, start, end} = chart.axis;
    const [left, right] = partOf(chart);
    const least = kind === "clock" || kind === "duration" ? LEAST_SECONDS / (end - start) : LEAST_SHARE;
    const size = Math.min(Math.max((to - from) * (right - left), least), 1);
    const middle = left + (from + to) / 2 * (right - left);
    const first = Math.min(Math.max(middle - size / 2, 0), 1 - size);
    parts.set(axisKey(chart), [first, first + size]);
    for (const other of drawn.values()) {
      if (axisKey(other.chart) === axisKey(chart)) figures.showPart(other.chart, other.plot, partOf(chart));
    }
  }

  const ALL = [-Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER];
  const ACTIONS = [
    {sign: "+", title: "Zoom in (+)", keys: ["+", "="], part: [0.25, 0.75]},
    {sign: "−", title: "Zoom out (−)", keys: ["-"], part: [-0.5, 1.5]},
    {sign: "←", title: "Move left (←)", keys: ["ArrowLeft"], part: [-0.5, 0.5]},
    {sign: "→", title: "Move right (→)", keys: ["ArrowRight"], part: [0.5, 1.5]},
    {sign: "All", title: "Show all (Esc)", keys: ["Escape"], part: ALL},
  ];

  function append(parent, name, properties) {
    return parent.appendChild(Object.assign(document.createElement(name), properties));
  }

  // The chart is one stop for the Tab key, and each of its buttons has a key.
  function addButtons(place, chart) {
    const buttons = append(place, "span", {className: "buttons"});
    for (const {sign, title, part} of ACTIONS) {
      append(buttons, "button", {textContent: sign, title, tabIndex: -1, onclick: () => zoom(chart, ...part)});
    }
    place.addEventListener("keydown", event => {
      const action = ACTIONS.find(each => each.keys.includes(event.key));
      if (!action || event.ctrlKey || event.metaKey || event.altKey) return;
      event.preventDefault();
      zoom(chart, ...action.part);
    });
  }

  // Bokeh's own tools ignore a drag that begins after a pause, and keep a finger from scrolling the page.
  function addPointer(place, chart, view) {
    const surface = append(place, "div", {className: "surface"});
    const cursor = append(surface, "div", {className: "cursor", hidden: true});
    const tip = append(surface, "div", {className: "tip", hidden: true});
    let pressedAt = null;

    function leftOf(event) {
      const {left, right} = view.frame.bbox;
      return Math.min(Math.max(event.offsetX, left), right - 0.5);
    }

    function point(event) {
      const left = leftOf(event);
      const from = pressedAt ?? left;
      cursor.style.cssText = `left:${Math.min(from, left)}px;width:${Math.abs(left - from)}px`;
      cursor.hidden = false;
      tip.textContent = figures.describe(chart, view, left, event.offsetY).join("\n");
      tip.hidden = !tip.textContent;
      // The tooltip stands on the side that has more room, and stays inside the chart's width.
      const wanted = left > surface.clientWidth / 2 ? left - tip.offsetWidth - 8 : left + 8;
      tip.style.left = `${Math.max(Math.min(wanted, surface.clientWidth - tip.offsetWidth), 0)}px`;
      tip.style.top = `${chart.rows.length ? event.offsetY + 12 : 0}px`;
    }

    function hide() {
      pressedAt = null;
      cursor.hidden = true;
      tip.hidden = true;
    }

    surface.addEventListener("pointerdown", event => {
      if (event.button !== 0) return;
      surface.setPointerCapture(event.pointerId);
      place.focus({preventScroll: true, focusVisible: false});
      pressedAt = leftOf(event);
      point(event);
    });
    surface.addEventListener("pointerup", event => {
      const ends = [pressedAt ?? leftOf(event), leftOf(event)].sort((one, other) => one - other);
      pressedAt = null;
      if (ends[1] - ends[0] < LEAST_DRAG) return;
      zoom(chart, ...ends.map(end => (end - view.frame.bbox.left) / view.frame.bbox.width));
      hide();
    });
    surface.addEventListener("pointermove", point);
    surface.addEventListener("pointercancel", hide);
    // A finger leaves as soon as it is lifted, so its values stay until the reader taps elsewhere.
    surface.addEventListener("pointerleave", event => { if (event.pointerType !== "touch") hide(); });
    surface.addEventListener("dblclick", () => zoom(chart, ...ALL));
    place.addEventListener("focusout", hide);
  }

  // ---- drawing ----------------------------------------------------------------------------------------------------

  async function draw(place) {
    const chart = charts[place.dataset.chart];
    const plot = figures.build(chart, chart.scale ? charts.filter(other => other.scale === chart.scale) : [chart]);
    const figure = {chart, plot, view: null};
    drawn.set(place, figure);
    figures.showPart(chart, plot, partOf(chart));
    figures.paint(plot);
    figure.view = await Bokeh.Plotting.show(plot, place);
    addPointer(place, chart, figure.view);
    addButtons(place, chart);
    place.classList.add("drawn");
  }

  // Bokeh builds a figure asynchronously, and printing does not wait. So a chart is drawn as soon as it has a size.
  const waiting = new ResizeObserver(entries => {
    for (const {target} of entries.filter(entry => entry.contentRect.width)) {
      waiting.unobserve(target);
      setTimeout(draw, 0, target);
    }
  });
  document.querySelectorAll("[data-chart]").forEach(place => waiting.observe(place));
  window.addEventListener("scheme", () => drawn.forEach(({plot}) => figures.paint(plot)));

  // By now, page.js has given the page the paper's width and colours.
  // Chromium prints Bokeh's layers blank if they are painted at this time, so a copy of each figure is printed.
  window.addEventListener("beforeprint", () => {
    for (const [place, {view}] of drawn) {
      if (!view || !place.offsetWidth) continue;
      view.compute_layout();
      view.paint();
      place.prepend(Object.assign(view.export().canvas, {className: "printed"}));
    }
  });
  window.addEventListener("afterprint", () => document.querySelectorAll(".printed").forEach(copy => copy.remove()));

  return drawn; // for tests
})();
