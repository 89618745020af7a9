// The node map. report/node_map.py describes its data. Names are other people's, so they are only ever set as text.
"use strict";
(function () {
  const root = document.getElementById("nodes");
  if (!root) return;
  const data = JSON.parse(document.getElementById("node-map-data").textContent);
  const part = name => root.querySelector(`.map-${name}`);
  const colours = new Map(data.namespaces),
    ranks = new Map(data.namespaces.map(([name], rank) => [name, rank]));
  const state = {moment: data.firstMoment, resource: "cpu", colouring: null, highlight: null, selected: null};
  let opener = null; // What had the focus before the details got it.
  const MOST_PENDING = 200,
    MOST_ROWS = 300;

  // ---- words and elements -------------------------------------------------------------------------------------------

  const figure = (value, places = 0) => value.toLocaleString("en-US", {maximumFractionDigits: places});
  const counted = (count, word) => `${figure(count)} ${word}${count === 1 ? "" : "s"}`;
  const percent = (amount, whole) => (whole ? `${Math.round((100 * amount) / whole)}%` : "–");
  const sum = (items, of) => items.reduce((total, item) => total + (of(item) || 0), 0);
  const price = nodes => (nodes.some(node => node.monthly !== null) ? sum(nodes, node => node.monthly) : null);
  const monthly = nodes => (price(nodes) === null ? "" : `${figure(price(nodes))} ${data.currency} a month`);
  const typeOf = node => (node.isSpot ? `${node.type} (spot)` : node.type);
  // A cloud's node is often named like a host, as in ip-10-0-1-2.eu-west-1.compute.internal.
  const shortName = node => node.name.replace(/\.[a-z].*/, "");
  const joined = (...texts) => texts.filter(Boolean).join(" · ");

  const RESOURCES = {
    cpu: {title: "CPU", show: cores => (cores && cores < 1 ? `${figure(1000 * cores)}m` : figure(cores, 2))},
    memory: {title: "memory", show: mib => (mib < 1024 ? `${figure(mib)}Mi` : `${figure(mib / 1024, 1)}Gi`)},
    slots: {title: "pod slots", show: figure},
    gpus: {title: "GPUs", show: figure},
  };

  function element(name, className, ...children) {
    const made = document.createElement(name);
    if (className) made.className = className;
    for (const child of children.flat()) if (child !== null) made.append(child);
    return made;
  }

  function button(className, onClick, ...children) {
    const made = element("button", className, ...children);
    made.type = "button";
    made.addEventListener("click", onClick);
    return made;
  }

  function table(head, rows) {
    const line = cells =>
      element(
        "tr",
        "",
        cells.map((cell, column) => {
          const made = element(column ? "td" : "th", "", cell);
          if (column) made.dataset.label = head[column];
          return made;
        }),
      );
    const headings = element(
      "tr",
      "",
      head.map((title, column) => element("th", column ? "" : "left", title)),
    );
    return element(
      "div",
      "scroll",
      element("table", "numbers", element("thead", "", headings), element("tbody", "", rows.map(line))),
    );
  }

  function groupBy(items, keyOf) {
    const groups = new Map();
    for (const item of items) {
      const key = keyOf(item);
      if (groups.has(key)) groups.get(key).push(item);
      else groups.set(key, [item]);
    }
    return groups;
  }

  // ---- the data -----------------------------------------------------------------------------------------------------

  const rank = pod => ranks.get(pod.namespace) ?? ranks.size;
  const colour = namespace => colours.get(namespace) ?? data.colours.others;
  const requested = (nodes, resource = state.resource) => sum(nodes, node => sum(node.pods, pod => pod[resource]));
  const allocatable = (nodes, resource = state.resource) => sum(nodes, node => node[resource]);

  const isMeasured = pod => (pod.used[state.resource] ?? null) !== null;

  function used(nodes) {
    const pods = nodes.flatMap(node => node.pods).filter(isMeasured);
    return pods.length ? sum(pods, pod => pod.used[state.resource]) : null;
  }

  // Return how the map is coloured. Unless the reader has chosen, namespaces get colours only in place of an unknown
  // usage, and only if there is a colour for each.
  function colouringOf(nodes) {
    if (state.colouring) return state.colouring;
    const hasFewNamespaces = nodes.every(node => node.pods.every(pod => colours.has(pod.namespace)));
    return used(nodes) === null && hasFewNamespaces ? "namespace" : "usage";
  }

  // Return the sides of the chosen moment. Their pods are unpacked when they are first shown.
  function sides() {
    for (const side of data.moments[state.moment].sides) {
      if (side.pending) continue;
      side.pending = [];
      side.nodes.forEach(node => {
        node.pods = [];
        node.side = side.name;
      });
      const pods = side.pods.flatMap(([[owner, cpu, memory, gpus, cpuUsed, memoryUsed, why], alike]) =>
        alike.map(([name, host]) => ({
          name: data.texts[name],
          namespace: data.texts[name].split("/")[0],
          owner: data.texts[owner],
          why: data.texts[why],
          side: side.name,
          node: side.nodes[host] ?? null,
          cpu,
          memory,
          gpus,
          slots: 1,
          used: {cpu: cpuUsed, memory: memoryUsed},
        })),
      );
      pods.sort(
        (one, other) => rank(one) - rank(other) || (one.owner < other.owner ? -1 : Number(one.owner > other.owner)),
      );
      const broken = new Set(side.broken);
      for (const pod of pods) {
        pod.isBroken = broken.has(pod.owner) || broken.has(`Pod ${pod.name}`);
        (pod.node ? pod.node.pods : side.pending).push(pod);
      }
    }
    return data.moments[state.moment].sides;
  }

  function isLit(pod) {
    const highlight = state.highlight;
    return !highlight || highlight.pod(pod) || Boolean(pod.node && highlight.node(pod.node));
  }

  function summary(nodes) {
    const whole = allocatable(nodes),
      use = used(nodes),
      title = RESOURCES[state.resource].title;
    const facts = [counted(nodes.length, "node"), monthly(nodes)];
    if (whole) facts.push(`${percent(requested(nodes), whole)} of ${title} requested`);
    if (whole && use !== null) facts.push(`${percent(use, whole)} used`);
    return facts.filter(Boolean);
  }

  // ---- the map ------------------------------------------------------------------------------------------------------

  // Return the nodes of a zone as tiles, the fullest first. In a large cluster, alike nodes share a tile.
  function tilesOf(nodes, isGrouped) {
    const fullness = some => requested(some) / (allocatable(some) || 1);
    const kind = node => JSON.stringify([node.type, node.isSpot, node.marks, node.couldGo, fullness([node]) >= 0.5]);
    const tiles = Array.from(groupBy(nodes, isGrouped ? kind : node => node.name).values());
    return tiles
      .map(tile => [fullness(tile), tile])
      .sort((one, other) => other[0] - one[0])
      .map(([, tile]) => tile);
  }

  // Return the background of some pods' requests: the part that they use, and above it the part that is idle.
  function fillOf(pods, scale) {
    if (scale.colouring === "namespace") return colour(pods[0].namespace);
    if (!isMeasured(pods[0])) return data.colours.unmeasured;
    const inUse = sum(pods, pod => Math.min(pod.used[state.resource], pod[state.resource]));
    const edge = `${(100 * inUse) / sum(pods, pod => pod[state.resource])}%`;
    return `linear-gradient(to ${scale.isGrouped ? "top" : "right"}, ${data.colours.used} ${edge}, ${data.colours.idle} ${edge})`;
  }

  // Return the pods of a tile as blocks. In a large cluster, pods that look alike share a block.
  function blocksOf(pods, scale) {
    if (!scale.isGrouped) return pods.map(pod => [pod]);
    const look = pod => (scale.colouring === "namespace" ? rank(pod) : Number(!isMeasured(pod)));
    const blocks = Array.from(groupBy(pods, pod => 4 * look(pod) + 2 * pod.isBroken + isLit(pod)));
    return blocks.sort((one, other) => one[0] - other[0]).map(([, some]) => some);
  }

  function blockTitle(pods, scale) {
    const [pod] = pods,
      show = RESOURCES[state.resource].show;
    if (pods.length === 1) {
      const usage = isMeasured(pod) ? `, and uses ${show(pod.used[state.resource])}` : "";
      return `${pod.name} requests ${show(pod[state.resource])}${usage}`;
    }
    if (scale.colouring === "usage") return counted(pods.length, "pod");
    return `${counted(pods.length, "pod")} of ${colours.has(pod.namespace) ? pod.namespace : "other namespaces"}`;
  }

  function block(pods, whole, scale) {
    const [pod] = pods,
      share = sum(pods, each => each[state.resource]) / whole;
    const made = element("i", isLit(pod) ? "" : "dim");
    made.style.cssText = `height:${100 * share}%;background:${fillOf(pods, scale)}`;
    made.classList.toggle("edged", share * scale.height >= 7);
    made.classList.toggle("broken", pod.isBroken);
    made.title = blockTitle(pods, scale);
    made.pods = pods;
    return made;
  }

  function tile(nodes, scale) {
    const [node] = nodes,
      whole = allocatable(nodes),
      use = used(nodes);
    const pods = whole ? nodes.flatMap(each => each.pods).filter(pod => pod[state.resource]) : [];
    const tank = element(
      "span",
      "tank",
      blocksOf(pods, scale).map(some => block(some, whole, scale)),
    );
    tank.style.height = `${scale.height}px`;
    // The colours of usage end at the requests, so usage beyond them needs the gauge too.
    const hasGauge = use !== null && whole && (scale.colouring === "namespace" || use > requested(nodes));
    const gauge = hasGauge ? element("span", "gauge") : null;
    if (gauge) gauge.style.height = `${Math.min((100 * use) / whole, 100)}%`;
    const marks = element(
      "span",
      "marks",
      node.marks.map(mark => element("b", "mark", data.marks[mark].sign)),
    );
    // A pod without requests has no block, so its node is marked as well.
    if (nodes.some(host => host.pods.some(pod => pod.isBroken))) marks.prepend(element("b", "mark broken", "▲"));
    const made = button(
      "tile",
      event => select({nodes, pod: event.target.pods?.length === 1 ? event.target.pods[0] : null}),
      element("span", "vessel", tank, gauge, marks),
      scale.isGrouped ? element("b", "", `×${nodes.length}`) : null,
      scale.hasNames ? element("b", "name", shortName(node)) : null,
      scale.hasTypes ? element("span", "", node.type) : null,
      price(nodes) === null ? null : element("span", "", figure(price(nodes))),
    );
    // The area of a tile follows what its nodes offer, as far as it stays readable.
    const size = scale.isGrouped ? Math.sqrt(whole / scale.usual) / 2 : whole / scale.usual;
    made.style.width = `${Math.max(scale.width * Math.min(size, 3), scale.leastWidth)}px`;
    made.classList.toggle("could-go", node.couldGo);
    made.classList.toggle(
      "lit",
      Boolean(state.highlight) && nodes.some(each => state.highlight.node(each) || each.pods.some(isLit)),
    );
    made.nodes = nodes;
    made.title = joined(nodes.length === 1 ? node.name : "", typeOf(node), ...summary(nodes));
    made.setAttribute("aria-label", made.title);
    Object.assign(made.dataset, {name: node.name, nodes: nodes.length, allocatable: whole});
    return made;
  }

  function poolBox(pool, nodes, side, scale) {
    const zones = Array.from(groupBy(nodes, node => node.zone)).sort((one, other) =>
      one[0].localeCompare(other[0], "en"),
    );
    return box(
      "pool",
      pool || "(no pool)",
      summary(nodes),
      side,
      element(
        "div",
        "zones",
        zones.map(([zone, own]) =>
          element(
            "div",
            "zone",
            element("small", "", zone),
            element(
              "div",
              "tiles",
              tilesOf(own, scale.isGrouped).map(some => tile(some, scale)),
            ),
          ),
        ),
      ),
    );
  }

  function pendingBox(side, scale) {
    const pods = side.pending.slice(0, MOST_PENDING).map(pod => {
      const made = button(isLit(pod) ? "waiting" : "waiting dim", () => select({nodes: [], pod}));
      made.style.background = scale.colouring === "namespace" ? colour(pod.namespace) : "var(--bad)";
      made.title = pod.name;
      made.setAttribute("aria-label", `Pending pod ${pod.name}`);
      return made;
    });
    const owners = Array.from(groupBy(side.pending, pod => pod.owner)).sort(
      (one, other) => other[1].length - one[1].length,
    );
    const names = owners.slice(0, 3).map(([owner, own]) => element("small", "", `${figure(own.length)} of ${owner}`));
    if (owners.length > 3)
      names.push(element("small", "", `and pods of ${counted(owners.length - 3, "other workload")}`));
    return box(
      pods.length ? "pool pending" : "pool",
      "Pending",
      [counted(side.pending.length, "pod")],
      side,
      element("div", "tiles", pods),
      ...names,
    );
  }

  function box(className, title, facts, side, ...content) {
    const words = facts.flatMap(fact => [element("span", "", fact), " "]);
    const made = element(
      "div",
      className,
      element(
        "p",
        "",
        element("span", "side", `${side.name}: `),
        element("b", "", title),
        " ",
        element("span", "unit", words),
      ),
      ...content,
    );
    made.dataset.side = side.name;
    return made;
  }

  function scaleOf(shown) {
    const most = Math.max(...shown.map(side => side.nodes.length));
    const sizes = shown
      .flatMap(side => side.nodes)
      .map(node => node[state.resource])
      .filter(Boolean)
      .sort((one, other) => one - other);
    const usual = sizes[sizes.length >> 1] || 1,
      isGrouped = most > data.groupedAbove;
    const isPair = shown.length > 1;
    const scale = {usual, isGrouped, colouring: colouringOf(shown.flatMap(side => side.nodes)), isFew: most <= 30};
    if (isGrouped) return {...scale, width: 40, leastWidth: 76, height: isPair ? 48 : 88, hasTypes: true};
    if (most > 30) return {...scale, width: 30, leastWidth: 26, height: isPair || most > 60 ? 60 : 88};
    if (isPair && most > 4) return {...scale, width: 44, leastWidth: 26, height: 84};
    // A few nodes share the width of their panel.
    const width = Math.min(Math.max((isPair ? 300 : 840) / most, 68), 280);
    return {...scale, width, leastWidth: 68, height: width > 100 ? 150 : 112, hasTypes: true, hasNames: true};
  }

  function drawMap() {
    const shown = sides(),
      scale = scaleOf(shown),
      all = shown.flatMap(side => side.nodes);
    const pools = Array.from(groupBy(all, node => node.pool))
      .sort((one, other) => other[1].length - one[1].length)
      .map(([pool]) => pool);
    const totals = shown.map(side =>
      box("total", shown.length > 1 ? side.name : "All nodes", summary(side.nodes), side),
    );
    const pending = shown.some(side => side.pending.length) ? shown.map(side => pendingBox(side, scale)) : [];
    const boxes = pools.flatMap(pool =>
      shown.map(side =>
        poolBox(
          pool,
          side.nodes.filter(node => node.pool === pool),
          side,
          scale,
        ),
      ),
    );
    part("body").className =
      `map-body ${shown.length > 1 ? "pair" : "single"}${scale.isFew ? " few" : ""}${state.highlight ? " highlighting" : ""}`;
    part("body").replaceChildren(...totals, ...pending, ...boxes);

    const signs = Array.from(new Set(all.flatMap(node => node.marks))).sort((one, other) => one - other);
    part("marks").replaceChildren(
      ...signs.map(mark =>
        element("span", "entry", element("b", "mark", data.marks[mark].sign), data.marks[mark].text),
      ),
    );
    part("could-go").hidden = !all.some(node => node.couldGo);
    drawLegend(
      all.flatMap(node => node.pods),
      scale.colouring,
    );
    part("used").hidden = used(all) === null;
    part("grouped").hidden = !scale.isGrouped;
    part("when").textContent = data.moments[state.moment].when;
    const asked = shown.filter(side => state.highlight && (state.highlight.sides?.includes(side.name) ?? true));
    part("status").textContent = asked.map(side => matches(side, shown.length > 1)).join(" ");
    part("filter").textContent = state.highlight ? `The map highlights: ${state.highlight.title}` : "";
    markSelected();
    if (part("table").open) drawTable();
  }

  function markSelected() {
    for (const one of root.querySelectorAll(".tile"))
      one.setAttribute("aria-pressed", String(one.nodes.includes(state.selected?.nodes[0])));
    for (const one of root.querySelectorAll(".tank i"))
      one.classList.toggle("chosen", one.pods.includes(state.selected?.pod));
  }

  function drawLegend(pods, colouring) {
    for (const one of root.querySelectorAll("[data-colouring]"))
      one.setAttribute("aria-pressed", String(one.dataset.colouring === colouring));
    part("by-usage").hidden = colouring !== "usage";
    part("by-namespace").hidden = colouring !== "namespace";
    part("measured").hidden = !pods.some(isMeasured);
    part("unmeasured").hidden = !pods.some(pod => pod[state.resource] && !isMeasured(pod));
    part("above").hidden = !part("body").querySelector(".gauge");
    part("broken").hidden = !pods.some(pod => pod.isBroken);
  }

  function matches(side, isNamed) {
    const hosts = side.nodes.filter(node => state.highlight.node(node) || node.pods.some(isLit));
    const pods = sum(hosts, node => node.pods.filter(isLit).length),
      pending = side.pending.filter(isLit).length;
    return `${isNamed ? `${side.name}: ` : "Highlighted: "}${counted(pods, "pod")} on ${counted(hosts.length, "node")}${pending ? `, and ${figure(pending)} Pending` : ""}.`;
  }

  // ---- details and tables -------------------------------------------------------------------------------------------

  const link = (text, selection) => button("link", () => select(selection), text);

  function nodeTable(nodes) {
    const show = RESOURCES[state.resource].show,
      title = RESOURCES[state.resource].title;
    const head = [
      "node",
      "pool",
      "zone",
      "type",
      "pods",
      `${title} allocatable`,
      "requested",
      "used",
      `${data.currency || "cost"}/month`,
      "marks",
    ];
    return table(
      head,
      nodes.map(node => [
        link(node.name, {nodes: [node]}),
        node.pool || "–",
        node.zone || "–",
        typeOf(node) || "–",
        figure(node.pods.length),
        show(node[state.resource]),
        show(requested([node])),
        used([node]) === null ? "–" : show(used([node])),
        node.monthly === null ? "–" : figure(node.monthly),
        node.marks.map(mark => data.marks[mark].sign).join(" ") || "–",
      ]),
    );
  }

  function podTable(pods) {
    const usage = (pod, resource) => (pod.used[resource] === null ? "–" : RESOURCES[resource].show(pod.used[resource]));
    const largest = [...pods].sort((one, other) => other[state.resource] - one[state.resource]).slice(0, MOST_ROWS);
    return table(
      ["pod", "CPU requested", "CPU used", "memory requested", "memory used", "GPUs"],
      largest.map(pod => [
        link(pod.name, {nodes: pod.node ? [pod.node] : [], pod}),
        RESOURCES.cpu.show(pod.cpu),
        usage(pod, "cpu"),
        RESOURCES.memory.show(pod.memory),
        usage(pod, "memory"),
        pod.gpus ? figure(pod.gpus) : "–",
      ]),
    );
  }

  function drawTable() {
    part("rows").replaceChildren(
      ...sides().flatMap(side => [
        element("h3", "", side.name),
        nodeTable(side.nodes),
        ...(side.pending.length
          ? [element("h3", "", `${side.name}: ${counted(side.pending.length, "Pending pod")}`), podTable(side.pending)]
          : []),
      ]),
    );
  }

  // Tiles can be too small to hit, so a list selects the same nodes.
  function drawList() {
    const groups = sides().map(side => {
      const options = side.nodes.map(node => Object.assign(new Option(node.name), {node}));
      return Object.assign(element("optgroup", "", options), {label: side.name});
    });
    part("list").replaceChildren(new Option("Select a node"), ...groups);
  }

  function details({nodes, pod}) {
    const [node] = nodes,
      line = (...texts) => element("p", "", ...texts);
    const side = sides().length > 1 ? element("span", "unit", ` ${(pod ?? node).side}`) : null;
    const heading = title => element("h3", "", title, side);
    if (pod) {
      const alike = node ? [] : sides().find(one => one.name === pod.side).pending;
      const why = pod.why || alike.find(other => other.owner === pod.owner && other.why)?.why;
      const where = pod.node ? [", on ", link(pod.node.name, {nodes: [pod.node]}), ". "] : ", Pending. ";
      return [heading(`Pod ${pod.name}`), line(pod.owner, where, why || ""), line(node?.why ?? ""), podTable([pod])];
    }
    const facts = joined(typeOf(node), node.pool, node.zone, monthly(nodes));
    if (nodes.length > 1) return [heading(`${nodes.length} alike nodes`), line(facts), nodeTable(nodes)];
    const amounts = Object.entries(RESOURCES)
      .filter(([resource]) => node[resource])
      .map(([resource, {title, show}]) => `${title}: ${show(requested(nodes, resource))} of ${show(node[resource])}`);
    return [heading(`Node ${node.name}`), line(facts), line(joined(...amounts)), line(node.why), podTable(node.pods)];
  }

  function select(selection, movesFocus = true) {
    const panel = part("details");
    if (!panel.contains(document.activeElement)) opener = document.activeElement;
    state.selected = selection;
    markSelected();
    if (movesFocus) part("list").selectedIndex = 0;
    panel.hidden = !selection;
    if (!selection) return;
    panel.replaceChildren(button("close", close, "Close"), ...details(selection));
    panel.scrollTop = 0;
    panel.scrollIntoView({block: "nearest"});
    if (movesFocus) panel.focus({preventScroll: true});
  }

  function close() {
    const pressed = root.querySelector('.tile[aria-pressed="true"]');
    select(null);
    // The map may have been redrawn since, and Safari gives a clicked button no focus.
    (root.contains(opener) ? opener : (pressed ?? part("list"))).focus();
  }

  // ---- controls -----------------------------------------------------------------------------------------------------

  function choice(name, onChoice) {
    const buttons = Array.from(root.querySelectorAll(`button[data-${name}]`));
    buttons.forEach(one =>
      one.addEventListener("click", () => {
        buttons.forEach(other => other.setAttribute("aria-pressed", String(other === one)));
        onChoice(one.dataset[name]);
      }),
    );
  }

  // Only one control highlights at a time.
  function highlight(control, title, pod, node = () => false, sides = null) {
    state.highlight = pod ? {title, pod, node, sides} : null;
    for (const other of root.querySelectorAll(".map-search, .map-finding")) if (other !== control) other.value = "";
    root
      .querySelectorAll("[data-namespace]")
      .forEach(other => other.setAttribute("aria-pressed", String(Boolean(pod) && other === control)));
    drawMap();
  }

  function showFinding(number) {
    const finding = data.findings[number],
      control = part("finding");
    control.value = number;
    if (!finding) return highlight(control);
    const most = Math.max(...finding.counts);
    if (finding.counts[state.moment] !== most) root.querySelector(`[data-moment="${finding.counts.indexOf(most)}"]`).click();
    const objects = new Set(finding.objects),
      isKept = node => finding.sides.includes(node.side) && node.causes.includes(finding.cause);
    highlight(
      control,
      control.selectedOptions[0].text,
      pod => objects.has(pod.owner) || objects.has(`Pod ${pod.name}`),
      node => objects.has(`Node ${node.name}`) || objects.has(`NodePool ${node.pool}`) || isKept(node),
      finding.cause ? finding.sides : null,
    );
  }

  function search() {
    const wanted = part("search").value.trim().toLowerCase();
    // The whole name of a workload does not also find those that begin with it.
    const isWhole = data.texts.some(text => text.toLowerCase() === wanted);
    const has = text => (isWhole ? text.toLowerCase() === wanted : text.toLowerCase().includes(wanted));
    const isWanted = wanted ? pod => has(pod.name) || has(pod.owner) : null;
    highlight(part("search"), `names with "${wanted}"`, isWanted, node => has(node.name));
  }

  choice("moment", number => {
    state.moment = Number(number);
    select(null);
    drawMap();
    drawList();
  });
  choice("resource", resource => {
    state.resource = resource;
    select(null);
    drawMap();
  });
  choice("colouring", colouring => {
    state.colouring = colouring;
    drawMap();
  });
  part("search").addEventListener("input", search);
  root.querySelectorAll("[data-namespace]").forEach(entry =>
    entry.addEventListener("click", () => {
      const name = entry.dataset.namespace,
        isOn = entry.getAttribute("aria-pressed") === "true";
      const isWanted = pod => (name ? pod.namespace === name : !colours.has(pod.namespace));
      highlight(entry, name ? `namespace ${name}` : "the other namespaces", isOn ? null : isWanted);
    }),
  );
  part("list").addEventListener("change", event => {
    const {node} = event.target.selectedOptions[0];
    select(node ? {nodes: [node]} : null, false);
  });
  part("finding")?.addEventListener("change", event => showFinding(event.target.value));
  document
    .querySelectorAll("[data-finding]")
    .forEach(one => one.addEventListener("click", () => showFinding(one.dataset.finding)));
  part("table").addEventListener("toggle", () => part("table").open && drawTable());
  root.addEventListener("keydown", event => event.key === "Escape" && state.selected && close());
  search();
  drawList();
})();
