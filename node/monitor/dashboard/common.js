// Formats and DOM helpers that the pages share. Clients choose names and subjects, so all data is inserted as
// text, never as markup.

export const byID = id => document.getElementById(id);
const svgNamespace = "http://www.w3.org/2000/svg";
export const sum = (list, of) => list.reduce((n, x) => n + of(x), 0);

const shorten = (n, units, base) => {
  let i = 0;
  while (Math.abs(n) >= base && i < units.length - 1) { n /= base; i++; }
  if (i === 0) return (Math.abs(n) < 100 ? Math.round(n * 10) / 10 : Math.round(n)) + units[i];
  return Number(n.toPrecision(3)) + units[i];
};
export const count = n => shorten(n || 0, ["", "k", "M", "G", "T"], 1000);
export const bytes = n => shorten(n || 0, [" B", " KiB", " MiB", " GiB", " TiB"], 1024);
export const rtt = ms => !ms ? "" : ms < 1 ? Math.round(ms * 1000) + " µs" : ms < 999.5 ? ms.toPrecision(3) + " ms" : (ms / 1000).toFixed(1) + " s";
export const ago = ms => {
  const s = Math.max(0, Math.round(ms / 1000));
  if (s < 120) return s + " s";
  if (s < 7200) return Math.round(s / 60) + " min";
  if (s < 172800) return Math.round(s / 3600) + " h";
  return Math.round(s / 86400) + " d";
};

// shortKey abbreviates the key of a user or an account. It returns other text unchanged.
export const shortKey = text => /^[A-Z][A-Z2-7]{55}$/.test(text) ? text.slice(0, 8) + "…" : text;

// element makes an HTML element with attributes, and with a text or children.
export function element(name, text = "", attributes = {}) {
  const e = document.createElement(name);
  if (text !== "") e.append(...[text].flat());
  for (const [k, v] of Object.entries(attributes)) e.setAttribute(k, v);
  return e;
}

export function svgElement(name, attributes = {}, text = "") {
  const e = document.createElementNS(svgNamespace, name);
  for (const [k, v] of Object.entries(attributes)) e.setAttribute(k, v);
  if (text !== "") e.textContent = text;
  return e;
}

// link returns a link that opens a view of the panel.
export const link = (text, ...path) => element("a", text, { href: "#" + path.map(encodeURIComponent).join("/") });

// watchOverflow marks a scrolling box while its table continues to the right.
export function watchOverflow(box) {
  const mark = () => box.classList.toggle("more", box.scrollWidth - box.clientWidth - box.scrollLeft > 2);
  const observer = new ResizeObserver(mark);
  for (const e of [box, box.firstElementChild]) observer.observe(e);
  box.addEventListener("scroll", mark);
  box.after(element("p", "more columns →", { class: "hint", "aria-hidden": true }));
}
document.querySelectorAll(".scroll").forEach(watchOverflow);

// A click anywhere in a row follows its link.
addEventListener("click", e => e.target.closest("a") || !getSelection().isCollapsed || e.target.closest("tbody tr")?.querySelector("a")?.click());

// fill updates the rows of a table. A cell is a text or an element, or [content, class]. Unchanged cells stay, and the
// focus follows its link, so that an update disturbs neither a click nor the keyboard.
export function fill(table, rows) {
  const body = table.tBodies[0], focused = body.querySelector("a:focus")?.hash;
  rows.forEach((cells, i) => {
    const row = body.rows[i] ?? body.insertRow();
    cells.forEach((cell, k) => {
      const [content, kind] = Array.isArray(cell) ? cell : [cell, ""];
      const old = row.cells[k] ?? row.insertCell(), td = element("td", content, kind ? { class: kind } : {});
      if (!old.isEqualNode(td)) old.replaceWith(td);
    });
    while (row.cells.length > cells.length) row.deleteCell(-1);
  });
  while (body.rows.length > rows.length) body.deleteRow(-1);
  if (focused && !body.querySelector("a:focus")) [...body.querySelectorAll("a")].find(a => a.hash === focused)?.focus({ preventScroll: true });
  const none = byID(table.id + "-none");
  if (none) none.hidden = rows.length > 0;
  table.parentElement.hidden = rows.length === 0 && none !== null;
}

let updatedAt = ""; // time of day of the displayed data

// setLive marks the page as current or stale.
export function setLive(on) {
  if (on) updatedAt = new Date().toLocaleTimeString();
  const text = on ? "live" : "this server does not answer" + (updatedAt && ", showing data from " + updatedAt);
  if (byID("live").textContent !== text) byID("live").textContent = text;
  document.body.classList.toggle("live", on);
  document.body.classList.toggle("stale", !on);
}
