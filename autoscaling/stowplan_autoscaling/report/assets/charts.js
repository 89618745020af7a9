// Small charts over time, as SVG: stacked areas, lines and levels. report/charts.py describes their data.
"use strict";
(function () {
  const data = document.getElementById("chart-data");
  if (!data) return;
  const charts = JSON.parse(data.textContent);
  const LINE = 12; // the height of a label, in pixels

  function shape(parent, name, attributes, text) {
    const made = document.createElementNS("http://www.w3.org/2000/svg", name);
    for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
    if (text !== undefined) made.textContent = text;
    return parent.appendChild(made);
  }

  function hatching(svg, id, colour) {
    const pattern = shape(svg, "pattern", {id, width: 6, height: 6, patternUnits: "userSpaceOnUse", patternTransform: "rotate(45)"});
    shape(pattern, "path", {d: "M3,0V6", stroke: colour});
    return `url(#${id})`;
  }

  function number(value) {
    return value.toLocaleString("en-US", Math.abs(value) >= 100 ? {maximumFractionDigits: 0} : {maximumSignificantDigits: 3});
  }

  function roundStep(most) {
    const power = 10 ** Math.floor(Math.log10(most));
    return power * [5, 2, 1].find(factor => factor * power <= most);
  }

  // A time on the axis: by the clock if the chart has a start, and else counted back from its end.
  function moment(chart, share) {
    if (chart.start) {
      const text = new Date(Date.parse(chart.start) + share * chart.seconds * 1000).toISOString();
      return chart.seconds > 86400 ? `${text.slice(5, 10)} ${text.slice(11, 16)}` : text.slice(11, 16);
    }
    const ago = (1 - share) * chart.seconds;
    if (ago < 1) return "end";
    const [size, unit] = ago >= 172800 ? [86400, "d"] : ago >= 7200 ? [3600, "h"] : [60, "min"];
    return `${Number((ago / size).toFixed(unit === "min" ? 0 : 1))} ${unit} before`;
  }

  function draw(place) {
    const chart = charts[place.dataset.chart], width = place.clientWidth, height = place.clientHeight;
    if (!width) return;
    const left = chart.levels.length ? 1 : 40, right = width - (chart.levels.length ? 100 : 4), bottom = height - 16;
    const x = share => left + share * (right - left);
    const y = value => bottom - Math.min(value / chart.top, 1) * (bottom - 7);
    const svg = shape(document.createDocumentFragment(), "svg", {width, height, "aria-hidden": "true"});

    // A step for each value. A null is a gap.
    function steps(values, floors) {
      return values.map((value, index) => {
        if (value === null) return "";
        const from = x(index / values.length), to = x((index + 1) / values.length);
        if (floors) return `M${from},${y(floors[index])}V${y(floors[index] + value)}H${to}V${y(floors[index])}Z`;
        return `${index && values[index - 1] !== null ? "V" : `M${from},`}${y(value)}H${to}`;
      }).join("");
    }

    const step = chart.levels.length ? Infinity : roundStep(chart.top / (height > 120 ? 3 : 2));
    for (let value = 0; value <= chart.top; value += step) {
      shape(svg, "path", {d: `M${left},${y(value)}H${right}`, class: "rule"});
      if (!chart.levels.length) shape(svg, "text", {x: left - 5, y: y(value) + 3, "text-anchor": "end"}, number(value));
    }
    const shares = right - left > 420 ? [0, 0.25, 0.5, 0.75, 1] : [0, 1];
    for (const share of chart.seconds ? shares : []) {
      const anchor = share === 0 ? "start" : share === 1 ? "end" : "middle";
      shape(svg, "text", {x: x(share), y: height - 3, "text-anchor": anchor}, moment(chart, share));
    }
    let floors = null;
    for (const area of chart.areas) {
      floors = floors || area.values.map(() => 0);
      const fill = area.style === "hatch" ? hatching(svg, `hatch-${place.dataset.chart}`, area.colour) : area.colour;
      shape(svg, "path", {d: steps(area.values, floors), fill, class: `area ${area.style}`});
      if (area.style !== "area") shape(svg, "path", {d: steps(area.values.map((value, index) => value === null ? null : value + floors[index])), stroke: area.colour, class: "line thin"});
      floors = floors.map((floor, index) => floor + (area.values[index] || 0));
    }
    for (const line of chart.lines) {
      shape(svg, "path", {d: steps(line.values), stroke: line.colour, class: `line ${line.stroke}`});
    }
    // Levels come from the highest to the lowest. Their labels move apart where they would overlap.
    let above = -Infinity;
    chart.levels.forEach((level, index) => {
      const isShown = level.value <= chart.top;
      if (isShown) shape(svg, "path", {d: `M${left},${y(level.value)}H${right}`, stroke: level.colour, class: `line ${level.stroke}`});
      above = Math.min(Math.max(y(level.value) + 3, above + LINE), bottom + 3 - LINE * (chart.levels.length - 1 - index));
      shape(svg, "text", {x: right + 4, y: above, class: `level ${level.stroke}`}, level.name + (isShown ? "" : " ↑"));
    });

    const series = [...chart.areas].reverse().concat(chart.lines);
    const cursor = shape(svg, "path", {class: "cursor"}), tip = document.createElement("div");
    tip.className = "tip";
    tip.hidden = true;
    svg.addEventListener("pointermove", event => {
      const at = event.clientX - svg.getBoundingClientRect().left, share = (at - left) / (right - left);
      tip.hidden = !(share >= 0 && share < 1);
      cursor.setAttribute("d", tip.hidden ? "" : `M${at},0V${bottom}`);
      if (tip.hidden) return;
      const rows = series.map(({name, values}) => {
        const value = values[Math.floor(share * values.length)];
        return `${name}: ${value === null ? "no sample" : `${number(value)} ${chart.unit}`}`;
      });
      tip.textContent = [moment(chart, share), ...rows].join("\n");
      tip.style.cssText = at > width / 2 ? `right:${width - at + 8}px` : `left:${at + 8}px`;
    });
    svg.addEventListener("pointerleave", () => { tip.hidden = true; cursor.setAttribute("d", ""); });
    place.replaceChildren(svg, tip);
  }

  // A chart is drawn when it first has a size, so that hidden rows and tabs cost nothing.
  const sizes = new ResizeObserver(entries => entries.forEach(entry => draw(entry.target)));
  document.querySelectorAll("[data-chart]").forEach(place => sizes.observe(place));
  window.addEventListener("redraw", () => document.querySelectorAll("[data-chart]").forEach(draw));
})();
