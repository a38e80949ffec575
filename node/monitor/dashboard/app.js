// The dashboard shows the overview that the server sends once a second as a server-sent event.

import { drawCharts, recordSamples } from "./charts.js";
import { ago, byID, bytes, count, element, fill, link, rtt, setLive, shortKey, sum } from "./common.js";
import { drawMesh, highlight, isLost, links } from "./mesh.js";
import { addressOf, hasLeft, last, nameCell, overview, setOverview, shortName, stateOf } from "./model.js";

function showServers() {
  const now = overview.now;
  fill(byID("servers"), overview.servers.map(s => {
    const [kind, text] = stateOf(s);
    const f = s.figures, r = f?.resources;
    return [
      nameCell(s.name, [link(shortName(s.name), "server", s.id), element("small", s.self ? " (this server)" : "")]),
      [text, "state " + kind], f?.version || s.version || "",
      ...[
        f && ago(now - f.start), f && count(f.connections), last(s) && count(last(s).in_msgs), last(s) && count(last(s).out_msgs),
        r && Math.round(r.cpu) + " %", r && bytes(r.memory), r?.files && count(r.files), r?.max_disk && `${bytes(r.disk)} of ${bytes(r.max_disk)}`,
      ].map(value => [value || "-", "number"]),
    ];
  }));
  byID("balance-link").hidden = overview.servers.length < 2;
  byID("try").hidden = overview.servers.length > 1;
  const select = document.querySelector("#connections-form select");
  const options = [["", "all servers"], ...overview.servers.filter(s => s.figures).map(s => [s.id, shortName(s.name)])];
  if (options.map(o => o.join()).join(";") !== select.dataset.options) {
    const chosen = select.value;
    select.replaceChildren(...options.map(([value, text]) => element("option", text, { value })));
    select.dataset.options = options.map(o => o.join()).join(";");
    select.value = options.some(o => o[0] === chosen) ? chosen : "";
  }
}

function showTotals() {
  const answering = overview.servers.filter(s => s.figures);
  const alive = overview.servers.filter(s => s.liveness === "alive");
  const rate = key => sum(answering, s => last(s)?.[key] ?? 0);
  byID("t-servers").textContent = `${alive.length} of ${overview.servers.filter(s => !hasLeft(s)).length}`;
  byID("t-connections").textContent = count(sum(answering, s => s.figures.connections));
  byID("t-subscriptions").textContent = count(sum(answering, s => s.figures.subscriptions));
  byID("t-slow").textContent = count(sum(answering, s => s.figures.slow_consumers));
  byID("t-in").textContent = count(rate("in_msgs"));
  byID("t-out").textContent = count(rate("out_msgs"));
  byID("t-in-bytes").textContent = bytes(rate("in_bytes"));
  byID("t-out-bytes").textContent = bytes(rate("out_bytes"));
}

function showAlerts() {
  // The text for screen readers omits times. Otherwise it would be announced again every second.
  const list = [];
  const add = (kind, text, time = "") => list.push({ kind, text, time });
  for (const s of overview.servers) {
    const [kind, text] = stateOf(s);
    const name = shortName(s.name);
    if (text === "failed") add("bad", `${name} has failed`, `${ago(overview.now - s.since)} ago`);
    if (kind === "suspect") add("bad", `${name} may have failed, it does not answer`, `since ${ago(overview.now - s.since)}`);
    if (kind === "silent") add("bad", `${name} does not report statistics: ${s.silent}`);
    if (kind === "away") add("planned", `${name} is ${text}`);
    if (s.figures?.alone) add("bad", `${name} is alone, its clients cannot reach clients of other servers: ${s.figures.alone}`);
    for (const w of s.figures?.warnings ?? []) add("bad", `${name}: ${w.text}`);
  }
  for (const p of overview.degraded) add("bad", `${shortName(p.fromName)} has no route to ${shortName(p.toName)}`, `for ${ago(overview.now - p.since)}`);
  for (const l of links(overview.servers.filter(s => !hasLeft(s)))) {
    if (l.oneSided && !isLost(l)) add("bad", `The route between ${l.ends.map(s => shortName(s.name)).join(" and ")} is reported by one end only`);
  }
  for (const addr of new Set(overview.servers.flatMap(s => s.figures?.unreached ?? []))) {
    const names = overview.servers.filter(s => s.figures?.unreached?.includes(addr)).map(s => shortName(s.name));
    const known = overview.servers.find(s => s.id === addr && s.name !== addr); // it had a route
    add("bad", `There is no route to ${!known ? addr : known.address ? known.name : `${shortName(known.name)} (${addr})`}, which is a configured route of ${names.join(", ")}`);
  }
  for (const d of overview.drift) add("bad", `Servers differ in ${d.what}, see the end of this page`);
  const bad = list.some(a => a.kind === "bad");
  byID("alerts").hidden = list.length === 0;
  byID("alerts").className = bad ? "bad" : "planned";
  byID("alerts-title").textContent = bad ? "Problems" : "Planned changes";
  byID("alert-list").replaceChildren(...list.map(a => {
    const li = element("li", a.text, { class: a.kind });
    if (a.time) li.append(element("span", ", " + a.time));
    return li;
  }));
  const aloud = list.map(a => a.text).join("; ");
  if (byID("alerts-aloud").textContent !== aloud) byID("alerts-aloud").textContent = aloud;
}

const clientCell = c => [link(c.name || addressOf(c) || "cid " + c.cid, "connection", c.server_id, c.cid), "wide"];

function showTables() {
  const subjects = new Map();
  for (const s of overview.servers) {
    for (const r of s.figures?.subjects ?? []) {
      const key = r.account + " " + r.subject;
      const t = subjects.get(key) ?? { account: r.account, subject: r.subject, msgs: 0, subs: 0 };
      t.msgs += r.msgs;
      t.subs += r.subs;
      subjects.set(key, t);
    }
  }
  fill(byID("subjects"), [...subjects.values()].sort((a, b) => b.msgs - a.msgs).slice(0, 20)
    .map(r => [[link(r.subject, "subject", r.account, r.subject), "wide"], r.account, [count(r.msgs), "number"], [count(r.subs), "number"]]));
  const slow = overview.servers.flatMap(s => (s.figures?.slow ?? []).map(c => ({ ...c, server: shortName(s.name), server_id: s.id })));
  slow.sort((a, b) => (b.stop || Infinity) - (a.stop || Infinity));
  fill(byID("slow"), slow.slice(0, 30).map(c => [
    clientCell(c), c.server, c.stop ? ago(overview.now - c.stop) + " ago" : "now",
    c.stop ? c.reason : bytes(c.pending) + " pending",
  ]));
  fill(byID("drift"), overview.drift.flatMap(differences));
}

// differences returns table rows for the settings of a section that differ between servers. If the servers report
// no such settings, it shows the gossiped values.
function differences(d) {
  const reporting = overview.servers.filter(s => s.figures?.settings?.[d.what]);
  const rows = [];
  for (const name of new Set(reporting.flatMap(s => Object.keys(s.figures.settings[d.what])))) {
    const groups = new Map();
    for (const s of reporting) {
      const value = s.figures.settings[d.what][name] ?? "(not reported)";
      groups.set(value, [...(groups.get(value) ?? []), shortName(s.name)]);
    }
    if (groups.size > 1) {
      for (const [value, names] of groups) rows.push([`${d.what}: ${name}`, [value, "wide"], [names.join(", "), "wide"]]);
    }
  }
  return rows.length ? rows : Object.entries(d.values).map(([value, names]) => [d.what, value, [names.map(shortName).join(", "), "wide"]]);
}

function show() {
  byID("cluster").textContent = overview.cluster || "shoal";
  byID("self").textContent = overview.name;
  document.title = (overview.cluster || overview.name) + " - shoal";
  showAlerts();
  showTotals();
  drawMesh();
  drawCharts();
  showServers();
  showTables();
}

// Connections are fetched separately from the overview, because there may be very many.
const columns = [
  ["name", "", clientCell], ["server", "", c => nameCell(c.server)], ["cid", "cid", c => [String(c.cid), "number"]],
  ["address", "", addressOf], ["account", "", c => shortKey(c.account) + (c.user ? " / " + shortKey(c.user) : "")],
  ["library", "", c => [c.lang, c.version].filter(Boolean).join(" ")], ["subs", "subs", c => [count(c.subscriptions), "number"]],
  ["in msgs", "msgs_from", c => [count(c.in_msgs), "number"]], ["out msgs", "msgs_to", c => [count(c.out_msgs), "number"]],
  ["in bytes", "bytes_from", c => [bytes(c.in_bytes), "number"]], ["out bytes", "bytes_to", c => [bytes(c.out_bytes), "number"]],
  ["pending", "pending", c => [bytes(c.pending), "number"]], ["RTT", "rtt", c => [rtt(c.rtt_ms), "number"]],
  ["idle", "idle", c => [ago(overview.now - c.last), "number"]], ["age", "uptime", c => [ago(overview.now - c.start), "number"]],
];
let order = "msgs_to";
let pendingFetch = null;

function showConnectionHeader() {
  const row = byID("connections").tHead.rows[0];
  row.replaceChildren(...columns.map(([title, key]) => {
    const th = element("th", key ? "" : title, key ? { scope: "col", class: "number" } : { scope: "col" });
    if (key) {
      const b = element("button", title, { type: "button" });
      b.addEventListener("click", () => { order = key; showConnectionHeader(); fetchConnections(); row.querySelector("[aria-sort] button").focus(); });
      th.append(b);
      if (key === order) th.setAttribute("aria-sort", "descending");
    }
    return th;
  }));
}

async function fetchConnections() {
  if (!overview || document.hidden) return;
  pendingFetch?.abort();
  const current = pendingFetch = new AbortController();
  const form = new FormData(byID("connections-form"));
  const query = new URLSearchParams({ sort: order, filter: form.get("filter"), server: form.get("server") });
  try {
    const response = await fetch(new URL("connections?" + query, import.meta.url), { signal: AbortSignal.any([current.signal, AbortSignal.timeout(10000)]) });
    if (!response.ok) throw new Error(await response.text());
    const page = await response.json();
    fill(byID("connections"), page.connections.map(c => columns.map(([, , of]) => of(c))));
    byID("connections-count").textContent = `${page.connections.length} of ${page.total}` +
      (page.silent.length ? `; no answer from ${page.silent.map(shortName).join(", ")}` : "");
  } catch (e) {
    if (e.name !== "AbortError") byID("connections-count").textContent = "cannot be shown: " + e.message;
  } finally {
    if (pendingFetch === current) pendingFetch = null;
  }
}

// The page marks stale data, so that it does not look current.
let lastEvent = performance.now(); // time of the last event or reconnect
let events = null;

function listen() {
  events?.close();
  events = new EventSource(new URL("events", import.meta.url));
  const current = events;
  current.addEventListener("overview", e => {
    const first = overview === null;
    lastEvent = performance.now();
    setOverview(JSON.parse(e.data));
    recordSamples(overview.servers);
    setLive(true);
    show();
    if (!first) return;
    performance.mark("figures");
    fetchConnections();
    import("./details.js"); // the first figures do not wait for it
  });
  current.addEventListener("error", () => {
    setLive(false);
    // The browser does not reconnect a closed event source.
    if (current.readyState === EventSource.CLOSED && current === events) setTimeout(listen, 1000);
  });
}

// checkStale detects a hung or unreachable server, which does not close the connection.
function checkStale() {
  const silent = performance.now() - lastEvent;
  if (silent > 4000) setLive(false);
  if (silent > 20000) {
    lastEvent = performance.now() - 5000;
    listen();
  }
}

function selectServer(e) {
  const g = e.target.closest?.("[data-id]");
  if (!g || e.type === "keydown" && e.key !== "Enter" && e.key !== " ") return;
  e.preventDefault();
  const select = document.querySelector("#connections-form select");
  if ([...select.options].some(o => o.value === g.dataset.id)) {
    select.value = g.dataset.id;
    fetchConnections();
    byID("connections-title").scrollIntoView();
  }
}

const mesh = byID("mesh");
mesh.addEventListener("click", selectServer);
mesh.addEventListener("keydown", selectServer);
for (const type of ["mouseover", "mouseout", "focusin", "focusout"]) mesh.addEventListener(type, highlight);
for (const input of document.querySelectorAll("input[name=unit]")) input.addEventListener("change", () => overview && drawCharts());
byID("connections-form").addEventListener("input", fetchConnections);
byID("connections-form").addEventListener("submit", e => { e.preventDefault(); fetchConnections(); });
byID("watch").addEventListener("submit", e => {
  e.preventDefault();
  location.hash = link("", "subject", byID("accounts").value || "$G", e.target.subject.value.trim() || ">").hash;
});
byID("try-commands").textContent = `curl -N '${location.origin}/sub/orders.*'\ncurl -d hello ${location.origin}/pub/orders.new`;
showConnectionHeader();
setInterval(() => pendingFetch || fetchConnections(), 2000);
setInterval(checkStale, 1000);
addEventListener("resize", () => overview && (drawMesh(), drawCharts()));
listen();
