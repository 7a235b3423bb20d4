// Theme, search, navigation and copy buttons. Pages can be read without this file.
const root = document.documentElement;
const themeKey = "kubun-docs-theme";

// This runs before the first paint, so that the page does not flash in the other theme.
root.dataset.theme = localStorage.getItem(themeKey) ?? "system";

addEventListener("DOMContentLoaded", () => {
  document.getElementById("switch-theme").addEventListener("click", switchTheme);
  setUpSearch(document.getElementById("search-dialog"));
  followHeadings();
  setUpPopovers();
  for (const table of document.querySelectorAll(".table")) markHiddenColumns(table);
  if (navigator.clipboard) for (const listing of document.querySelectorAll(".listing")) addCopyButton(listing);
});

function switchTheme() {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const current = root.dataset.theme === "system" ? system : root.dataset.theme;
  const next = current === "dark" ? "light" : "dark";
  root.dataset.theme = next === system ? "system" : next;
  localStorage.setItem(themeKey, root.dataset.theme);
}

function element(tag, properties, ...children) {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children);
  return created;
}

function addCopyButton(listing) {
  const { language } = listing.parentElement.dataset;
  if (language === "text") return;
  const label = listing.dataset.machine ? `Copy for ${listing.dataset.machine}` : "Copy";
  const button = element("button", { className: "copy", ariaLive: "polite" }, label);
  button.addEventListener("click", async () => {
    const parts = listing.querySelectorAll(language === "console" ? ".command" : "code");
    await navigator.clipboard.writeText([...parts].map((part) => part.textContent).join("\n"));
    button.textContent = "Copied";
    setTimeout(() => (button.textContent = label), 1500);
  });
  listing.prepend(button);
}

/** Scrolls the menu and the "On this page" list to their current entries, and closes them when a link is followed. */
function setUpPopovers() {
  for (const popover of document.querySelectorAll("[popover]")) {
    const showCurrent = () => {
      const current = popover.querySelector("[aria-current], .reading");
      // scrollIntoView would scroll the page too.
      if (current) popover.scrollTop = current.offsetTop - popover.clientHeight / 2;
    };
    popover.addEventListener("toggle", showCurrent);
    popover.addEventListener("click", ({ target }) => target.closest("a") && popover.togglePopover(false));
    showCurrent();
  }
}

function markHiddenColumns(table) {
  const mark = () => table.classList.toggle("has-more", table.scrollWidth - table.clientWidth - table.scrollLeft > 2);
  table.addEventListener("scroll", mark, { passive: true });
  new ResizeObserver(mark).observe(table);
}

/** Highlights the current heading in the "On this page" list. */
function followHeadings() {
  const links = [...document.querySelectorAll(".outline a")];
  const isPassed = (link) =>
    document.getElementById(decodeURIComponent(link.hash.slice(1))).getBoundingClientRect().top < 120;
  const mark = () => {
    const current = links.findLast(isPassed);
    for (const link of links) link.classList.toggle("reading", link === current);
  };
  addEventListener("scroll", mark, { passive: true });
  mark();
}

function setUpSearch(dialog) {
  const [input, status, list] = dialog.children;
  const show = async () => {
    const { search } = await import(root.dataset.search);
    const results = search(input.value);
    list.replaceChildren(...results.map(resultItem));
    status.textContent = input.value.trim() === "" ? "" : describeResults(results);
  };
  const update = () => show().catch(() => (status.textContent = "The search could not be loaded. Reload the page."));
  const open = () => {
    dialog.showModal();
    input.select();
    void update();
  };
  document.getElementById("open-search").addEventListener("click", open);
  addEventListener("keydown", (event) => {
    const isShortcut = event.key === "/" || (event.key === "k" && (event.ctrlKey || event.metaKey));
    if (!isShortcut || dialog.open) return;
    event.preventDefault();
    open();
  });
  input.addEventListener("input", update);
  dialog.addEventListener("click", ({ target }) => (target === dialog || target.closest("a")) && dialog.close());
  dialog.addEventListener("keydown", (event) => {
    const stops = [input, ...list.querySelectorAll("a")];
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) stops.at((stops.indexOf(event.target) + step) % stops.length).focus();
    else if (event.key === "Enter" && event.target === input) stops[1]?.click();
    else if (event.key === "Escape") dialog.close();
    else return;
    event.preventDefault();
  });
}

function describeResults(results) {
  if (results.length === 0) return "Nothing was found.";
  if (!results.some(({ hasAllWords }) => hasAllWords)) return "No section has all of these words. These come closest:";
  return results.length === 1 ? "1 result" : `${results.length} results`;
}

function resultItem({ address, page, heading, text, words: matched }) {
  const words = new RegExp(`\\b(${matched.map((word) => word.replace(/[^\p{L}\p{N}]/gu, "\\$&")).join("|")})\\b`, "i");
  const marked = (plain) => plain.split(words).map((piece, index) => (index % 2 ? element("mark", {}, piece) : piece));
  const start = text.lastIndexOf(" ", text.search(words) - 50) + 1;
  const excerpt = (start > 0 ? "… " : "") + text.slice(start, start + 220);
  const title = element("strong", {}, ...marked(heading === page ? page : `${page} › ${heading}`));
  return element("li", {}, element("a", { href: address }, title, element("span", {}, ...marked(excerpt))));
}
