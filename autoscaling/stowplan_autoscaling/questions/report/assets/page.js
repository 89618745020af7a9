// The page: its colours, pickers, tabs and links, and its state while it is printed.
"use strict";
(function () {
  const all = (selector, within) => Array.from((within || document).querySelectorAll(selector));
  const root = document.documentElement;

  // ---- colours ----------------------------------------------------------------------------------------------------

  function remembered(value) {
    try { // a page from a file may have no storage
      if (value === undefined) return localStorage.getItem("stowplan-scheme");
      localStorage.setItem("stowplan-scheme", value);
    } catch (error) { /* it is then forgotten */ }
    return value || null;
  }

  function setScheme(name) {
    if (name === "auto") delete root.dataset.scheme; else root.dataset.scheme = name;
    all("[data-theme]").forEach(button => button.setAttribute("aria-pressed", String(button.dataset.theme === name)));
    window.dispatchEvent(new Event("scheme"));
  }

  window.matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => setScheme(root.dataset.scheme || "auto"));

  // ---- pickers ----------------------------------------------------------------------------------------------------

  // Pickers with the same name follow each other, so that each candidate's tab shows the same thing.
  all("[data-picker]").forEach(select => select.addEventListener("change", () => {
    for (const other of all(`[data-picker="${select.dataset.picker}"]`)) {
      other.value = select.value;
      all(":scope > .option", other.closest(".options")).forEach((option, index) => { option.hidden = index !== select.selectedIndex; });
    }
  }));

  // When the reader comes back to the page, a browser would restore each control, but not what it had chosen.
  all("input, select").forEach(control => { control.autocomplete = "off"; });

  // ---- tabs -------------------------------------------------------------------------------------------------------

  function open(tab) {
    const tabs = all('[role="tab"]', tab.parentElement);
    for (const one of tabs) {
      const mine = one === tab;
      one.setAttribute("aria-selected", String(mine));
      one.tabIndex = mine ? 0 : -1;
      document.getElementById(one.getAttribute("aria-controls")).hidden = !mine;
    }
  }

  function openEverywhere(tab) {
    const group = tab.closest(".tabs").dataset.group;
    const before = tab.getBoundingClientRect().top;
    for (const set of all(".tabs")) {
      if (set.dataset.group !== group) continue;
      const same = set.contains(tab) ? tab : all('[role="tab"]', set.firstElementChild).find(one => one.textContent === tab.textContent);
      if (same) open(same);
    }
    // What stands above may have changed its height: the tab stays where it was.
    window.scrollBy({top: tab.getBoundingClientRect().top - before, behavior: "instant"});
  }

  all('[role="tab"]').forEach(tab => {
    tab.addEventListener("click", () => openEverywhere(tab));
    tab.addEventListener("keydown", event => {
      const tabs = all('[role="tab"]', tab.parentElement);
      const at = tabs.indexOf(tab);
      const to = {ArrowRight: at + 1, ArrowLeft: at - 1, Home: 0, End: tabs.length - 1}[event.key];
      if (to === undefined) return;
      event.preventDefault();
      const next = tabs[(to + tabs.length) % tabs.length];
      next.focus();
      openEverywhere(next);
    });
  });

  // ---- the rest ---------------------------------------------------------------------------------------------------

  all("[data-theme]").forEach(button => button.addEventListener("click", () => {
    remembered(button.dataset.theme);
    setScheme(button.dataset.theme);
  }));
  setScheme(remembered() || "auto");

  // Printing does not wait for a chart to follow its new size, so the page takes the paper's width first.
  window.addEventListener("beforeprint", () => {
    const before = root.dataset.scheme || "auto";
    root.classList.add("printing");
    setScheme("light");
    window.addEventListener("afterprint", () => {
      root.classList.remove("printing");
      setScheme(before);
    }, {once: true});
  });

  // The clipboard's own interface is missing on a page that is served without TLS.
  all(".copy button").forEach(button => button.addEventListener("click", () => {
    getSelection().selectAllChildren(button.previousElementSibling);
    if (document.execCommand("copy")) button.textContent = "Copied";
    button.addEventListener("blur", () => { button.textContent = "Copy"; }, {once: true});
  }));

  function unfold(hash) {
    const fold = document.getElementById(hash.slice(1))?.querySelector(".fold");
    if (fold) fold.open = true;
  }
  all('a[href^="#"]').forEach(link => link.addEventListener("click", () => unfold(link.hash)));
  window.addEventListener("hashchange", () => unfold(location.hash));
  unfold(location.hash);

  const links = new Map(all("nav a").map(link => [link.getAttribute("href").slice(1), link]));
  const reading = new IntersectionObserver(entries => {
    for (const entry of entries) links.get(entry.target.id).classList.toggle("here", entry.isIntersecting);
  }, {rootMargin: "-60px 0px -70% 0px"});
  all("main > section").forEach(part => reading.observe(part));
})();
