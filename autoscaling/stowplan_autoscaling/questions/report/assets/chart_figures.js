// Turns the data of a chart, which report/charts.py describes, into a figure of BokehJS and into words.
"use strict";
const figures = (function () {
  const MINUTE = 60, HOUR = 3600, DAY = 86400;
  const TIME_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, DAY];
  const ROUND_WAITS = [0.001, 0.01, 0.1, 1, 10, 60, 300, 1800, 7200, 36000, 360000];
  const MOST_TICKS = 7;
  const FILLS = {
    area: {fill_alpha: 0.8},
    pale: {fill_alpha: 0.25},
    hatch: {fill_alpha: 0.1, hatch_pattern: "right_diagonal_line", hatch_scale: 7},
    dots: {fill_alpha: 0.25, hatch_pattern: "dot", hatch_scale: 5},
  };
  const DASHES = {line: [], dashes: [5, 3], dotted: [2, 3]};

  // ---- words ------------------------------------------------------------------------------------------------------

  function amount(value, unit) {
    if (unit === "share") return value.toLocaleString("en-US", {style: "percent", maximumSignificantDigits: 3});
    const digits = Math.abs(value) >= 1000 ? {maximumFractionDigits: 0} : {maximumSignificantDigits: 4};
    return `${value.toLocaleString("en-US", digits)} ${unit}`.trim();
  }

  function duration(seconds) {
    const parts = [];
    let rest = Math.abs(seconds);
    for (const [size, unit] of [[DAY, "d"], [HOUR, "h"], [MINUTE, "min"]]) {
      if (rest >= size) parts.push(`${Math.floor(rest / size)} ${unit}`);
      rest %= size;
    }
    if (rest || !parts.length) parts.push(amount(rest, "s"));
    return (seconds < 0 ? "−" : "") + parts.join(" ");
  }

  function label(axis, x) {
    if (axis.kind === "share") return amount(x, "share");
    if (axis.kind !== "clock") return duration(x);
    const time = Math.round(axis.origin + x);
    const options = time % DAY ? {timeStyle: time % MINUTE ? "medium" : "short"} : {day: "numeric", month: "short"};
    return new Date(time * 1000).toLocaleString("en-GB", {timeZone: "UTC", ...options});
  }

  function moment(axis, x) {
    if (axis.kind === "wait") return `Within ${duration(x)}`;
    if (axis.kind === "duration") return duration(Math.round(x));
    return new Date((axis.origin + x) * 1000).toUTCString().replace("GMT", "UTC");
  }

  // Returns the lines of the tooltip for a point of the figure, in pixels.
  function describe(chart, view, left, top) {
    const {x_scale, y_scale} = view.frame;
    if (chart.rows.length) return chart.rows.at(-1 - Math.floor(y_scale.invert(top)))?.details ?? [];
    if (chart.dots.length) {
      const distance = dot => Math.hypot(x_scale.compute(dot.x) - left, y_scale.compute(dot.y) - top);
      return chart.dots.reduce((nearest, dot) => distance(dot) <= distance(nearest) ? dot : nearest).details;
    }
    const x = x_scale.invert(left);
    const index = edges(chart).findLastIndex(edge => edge <= x);
    const lines = [];
    for (const {name, values, low, high} of chart.series) {
      if (!name || !Number.isFinite(values[index])) continue;
      const band = low[index] < high[index] ? ` (${amount(low[index], chart.unit)} to ${amount(high[index], chart.unit)})` : "";
      lines.push(`${name}: ${amount(values[index], chart.unit)}${band}`);
    }
    return [moment(chart.axis, x), ...(lines.length ? lines : ["no sample"])];
  }

  // ---- axes -------------------------------------------------------------------------------------------------------

  function roundUp(value) {
    const power = 10 ** Math.floor(Math.log10(value));
    return power * [1, 2, 5, 10].find(factor => factor * power >= value);
  }

  function ticksBetween(axis, start, end) {
    const waits = ROUND_WAITS.filter(wait => wait >= start && wait <= end);
    if (axis.kind === "wait" && waits.length > 2) return waits;
    const least = (end - start) / MOST_TICKS;
    let step = TIME_STEPS.find(each => each >= least) ?? roundUp(least / DAY) * DAY;
    if (axis.kind === "share" || least < 1) step = roundUp(least);
    const first = Math.ceil((axis.origin + start) / step);
    const ticks = Array.from({length: MOST_TICKS + 1}, (_, index) => (first + index) * step - axis.origin);
    return ticks.filter(tick => tick <= end);
  }

  function setLabels(axis, labels) {
    // Bokeh looks for labels that overlap only in ascending order, and would leave out the others.
    const ticks = [...labels.keys()].sort((one, other) => one - other);
    axis.setv({ticker: new Bokeh.FixedTicker({ticks}), major_label_overrides: labels});
  }

  // Shows a part of the horizontal axis, whose ends are shares of its length.
  function showPart(chart, plot, part) {
    const {kind, start, end} = chart.axis;
    const [from, to] = part.map(share => kind === "wait" ? start * (end / start) ** share : start + share * (end - start));
    plot.x_range.setv({start: from, end: to});
    setLabels(plot.xaxes[0], new Map(ticksBetween(chart.axis, from, to).map(tick => [tick, label(chart.axis, tick)])));
  }

  // Gives the axes and the grid the colours of the page.
  function paint(plot) {
    const colour = name => getComputedStyle(document.documentElement).getPropertyValue(name).trim();
    plot.axis.major_label_text_color = colour("--soft");
    plot.axis.major_tick_line_color = colour("--line");
    plot.xaxis.axis_line_color = colour("--line");
    plot.ygrid.grid_line_color = colour("--grid");
  }

  // ---- curves -----------------------------------------------------------------------------------------------------

  // Returns where each step begins, and where the last one ends.
  function edges({axis, times, series}) {
    if (times.length) return [...times, axis.end];
    const count = Math.max(...series.map(each => each.values.length));
    return Array.from({length: count + 1}, (_, index) => axis.start + (axis.end - axis.start) * index / count);
  }

  // Returns each curve with the band that it covers. A fill lies on the fills before it.
  function stacked(chart) {
    let floor = [];
    return chart.series.map(series => {
      if (!(series.style in FILLS)) return series;
      const low = series.values.map((_, index) => floor[index] ?? 0);
      floor = series.values.map((value, index) => low[index] + (value ?? 0));
      return {...series, low, high: floor};
    });
  }

  function highest(chart) {
    const curves = stacked(chart).flatMap(series => [...series.values, ...series.high]);
    const others = [...chart.levels.map(level => level.value), ...chart.dots.map(dot => dot.y)];
    return [...curves, ...others].reduce((most, value) => Math.max(most, value), chart.top);
  }

  // Bokeh's own steps leave out the last step before a gap, and its stepped areas have no gaps. So we pass the corners.
  function drawCurves(chart, plot) {
    const starts = edges(chart);
    const corners = values => values.flatMap(value => [value ?? NaN, value ?? NaN]);
    const times = values => values.flatMap((_, index) => [starts[index], starts[index + 1]]);
    const curves = stacked(chart);
    for (const {colour, style, low, high} of curves.filter(curve => curve.high.length)) {
      const fill = FILLS[style] ?? FILLS.pale;
      plot.varea(times(low), corners(low), corners(high), {fill_color: colour, hatch_color: colour, ...fill});
    }
    // The first line is drawn last, so that the low-ranked candidates do not hide the best ones.
    for (const {colour, style, values, high} of curves.filter(curve => curve.style !== "area").reverse()) {
      // A light fill gets an outline, except where it is empty and would hide the outline below it.
      const line = style in FILLS ? high.map((top, index) => values[index] ? top : null) : values;
      plot.line(times(line), corners(line), {line_color: colour, line_width: 1.6, line_dash: DASHES[style] ?? []});
    }
  }

  function drawRows(rows, plot) {
    const bars = rows.flatMap(row => row.bars.map(bar => ({...bar, row})));
    for (const style of new Set(bars.map(bar => bar.style))) {
      const own = bars.filter(bar => bar.style === style);
      const colours = own.map(bar => bar.row.colour);
      plot.hbar({
        y: own.map(bar => bar.row.label), left: own.map(bar => bar.start), right: own.map(bar => bar.end),
        height: style in FILLS ? 0.72 : 0.16, line_color: null, fill_color: colours, hatch_color: colours, ...FILLS[style],
      });
    }
  }

  // Returns the figure of a chart, whose vertical axis covers the `peers` too.
  function build(chart, peers) {
    const top = 1.06 * Math.max(...peers.map(highest)) || 1;
    const hasLevels = chart.levels.length > 0;
    const plot = Bokeh.Plotting.figure({
      x_range: [chart.axis.start, chart.axis.end],
      x_axis_type: chart.axis.kind === "wait" ? "log" : "linear",
      // The axis begins just below zero, so that a line at zero is not cut off.
      y_range: chart.rows.length ? chart.rows.map(row => row.label).reverse() : [-0.02 * top, top],
      y_axis_location: hasLevels ? "right" : "left",
      height: chart.height, sizing_mode: "stretch_width", tools: [], toolbar_location: null,
      // Equal borders keep the frames of a section in line.
      min_border_left: hasLevels ? 20 : 58, min_border_right: hasLevels ? 100 : 20, min_border_top: 6,
      background_fill_color: null, border_fill_color: null, outline_line_color: null,
    });
    for (const axis of plot.axes) {
      const major_label_policy = new Bokeh.NoOverlap({min_distance: axis === plot.xaxes[0] ? 10 : 0});
      axis.setv({major_label_policy, major_label_text_font_size: "11px", major_tick_in: 0, minor_tick_line_color: null});
    }
    plot.axis.major_label_text_font = "system-ui, sans-serif";
    plot.xgrid.visible = false;
    plot.yaxis.axis_line_color = null;
    if (hasLevels) {
      setLabels(plot.yaxes[0], new Map(chart.levels.map(level => [level.value, level.name])));
      plot.ygrid.visible = false;
    } else if (!chart.rows.length) {
      plot.yaxes[0].ticker.desired_num_ticks = chart.height < 120 ? 2 : 4;
      plot.yaxis.formatter = new Bokeh.NumeralTickFormatter({format: chart.unit === "share" ? "0.[00]%" : "0,0.[000000]"});
    }
    drawCurves(chart, plot);
    drawRows(chart.rows, plot);
    for (const {value, colour, style} of chart.levels) {
      plot.add_layout(new Bokeh.Span({location: value, line_color: colour, line_width: 1.6, line_dash: DASHES[style]}));
    }
    for (const location of chart.limits) {
      plot.add_layout(new Bokeh.Span({location, dimension: "height", line_color: "grey", line_dash: DASHES.dashes}));
    }
    if (chart.dots.length) {
      const column = name => chart.dots.map(dot => dot[name]);
      plot.scatter({x: column("x"), y: column("y"), color: column("colour"), size: 10});
    }
    return plot;
  }

  return {build, describe, paint, showPart};
})();
