// The table of advice: sort it by a column, filter it by name, and show more rows.
"use strict";
(function () {
  const root = document.getElementById("advice-table");
  if (!root) return;
  const PAGE = Number(root.dataset.page);
  const body = root.querySelector("tbody"), rows = Array.from(body.rows);
  const filter = root.querySelector("input"), more = root.querySelector(".more"), count = root.querySelector("[role=status]");
  let most = PAGE;

  function show() {
    const wanted = filter.value.trim().toLowerCase();
    const matching = rows.filter(row => row.cells[0].dataset.value.toLowerCase().includes(wanted));
    const shown = new Set(matching.slice(0, most));
    rows.forEach(row => { row.hidden = !shown.has(row); });
    const filtered = wanted ? `, filtered by "${wanted}"` : "";
    count.textContent = `${shown.size.toLocaleString("en-US")} of ${rows.length.toLocaleString("en-US")} containers${filtered}`;
    more.hidden = shown.size === matching.length;
  }

  root.querySelectorAll("thead th").forEach((heading, column) => heading.querySelector("button").addEventListener("click", () => {
    // Names begin with A, and figures with the largest.
    const before = heading.getAttribute("aria-sort");
    const isAscending = before ? before === "descending" : column === 0;
    root.querySelectorAll("[aria-sort]").forEach(other => other.removeAttribute("aria-sort"));
    heading.setAttribute("aria-sort", isAscending ? "ascending" : "descending");
    const value = row => row.cells[column].dataset.value;
    const compare = (one, other) => column === 0 ? value(one).localeCompare(value(other), "en") : value(one) - value(other);
    rows.sort((one, other) => isAscending ? compare(one, other) : compare(other, one));
    body.append(...rows);
    show();
  }));
  filter.addEventListener("input", () => { most = PAGE; show(); });
  more.addEventListener("click", () => { most += 5 * PAGE; show(); });
  show();
})();
