// The dashboard shows the overview that the server sends once a second as a server-sent event.

import { ago, byID, bytes, count, element, fill, rtt, setLive, shortKey, sum, svgElement } from "./common.js";

const slot = 5000; // milliseconds between two samples
const slots = 120;

// history holds each server's samples, oldest first, and the arrival time of the newest. Server clocks may
// differ, so samples are aligned by arrival time.
const history = new Map();
let overview = null;
let focused = ""; // ID of the server whose routes are highlighted
let redrawing = false;
let domain = ""; // domain suffix that all server names share; it is not displayed

// addressOf returns the address of a client, or "" if it is unknown.
const addressOf = c => !c.ip ? "" : (c.ip.includes(":") ? `[${c.ip}]` : c.ip) + ":" + c.port;

const last = s => s.figures?.samples?.at(-1);
const hasLeft = s => s.liveness === "left";

// commonDomain returns the longest domain suffix that all names share, if there are several names.
function commonDomain(names) {
  for (let i = names[0].indexOf("."); names.length > 1 && i > 0; i = names[0].indexOf(".", i + 1)) {
    const end = names[0].slice(i);
    if (/[a-z]/i.test(end) && names.every(n => n.endsWith(end) && n.length > end.length)) return end;
  }
  return "";
}

// disambiguate appends the address to duplicate server names, which are common with containers. It also adds the
// server names to the degraded pairs.
function disambiguate({ servers, degraded }) {
  const present = servers.filter(s => !hasLeft(s));
  const duplicates = present.filter(s => s.route && present.some(o => o !== s && o.name === s.name));
  for (const s of duplicates) [s.name, s.address] = [`${s.name} (${s.route})`, s.route];
  const names = new Map(servers.map(s => [s.id, s.name]));
  for (const p of degraded) [p.fromName, p.toName] = [names.get(p.from) ?? p.from, names.get(p.to) ?? p.to];
}

const shortName = name => domain && name.endsWith(domain) ? name.slice(0, -domain.length) : name;

// nameCell returns the table cell for a server name. A long name wraps, to leave space for the other columns.
const nameCell = (name, more = "") => shortName(name).length > 24 ? [shortName(name) + more, "wide"] : shortName(name) + more;

// stateOf returns the CSS class and the label for the state of a server.
function stateOf(s) {
  switch (s.liveness) {
    case "failed": return ["failed", "failed"];
    case "suspect": return ["suspect", "suspect"];
    case "left": return ["left", "left"];
    case "no route": return ["failed", "no route"];
  }
  if (s.foreign) return ["foreign", "nats-server"];
  if (s.state && s.state !== "active") return ["away", s.state];
  if (s.silent) return ["silent", "no answer"];
  return ["ok", "alive"];
}

// recordSamples adds the samples of an overview to the history.
function recordSamples(servers) {
  const now = performance.now();
  for (const s of servers) {
    const samples = s.figures?.samples;
    if (!samples?.length) continue;
    const known = history.get(s.id);
    if (!known || samples.length > 1) {
      history.set(s.id, { samples: samples.slice(-slots), at: now });
    } else if (known.samples.at(-1).t !== samples[0].t) {
      known.samples.push(samples[0]);
      known.samples.splice(0, known.samples.length - slots);
      known.at = now;
    }
  }
}

// series returns the sum over all servers, oldest first. Slots before the first sample are undefined.
function series(key) {
  const now = performance.now();
  const values = new Array(slots).fill(undefined);
  for (const { samples, at } of history.values()) {
    const missed = Math.max(0, Math.floor((now - at) / slot - 0.9));
    for (let i = 0; i < samples.length; i++) {
      const k = slots - 1 - missed - i;
      if (k < 0) break;
      values[k] = (values[k] ?? 0) + samples[samples.length - 1 - i][key];
    }
  }
  // Gaps after the first sample are lost samples and count as zero.
  const first = values.findIndex(v => v !== undefined);
  return values.map((v, i) => i > first && first >= 0 ? v ?? 0 : v);
}

// axisStep returns a round step that reaches peak in about four ticks.
function axisStep(peak, base) {
  const unit = base ** Math.max(0, Math.floor(Math.log(peak) / Math.log(base)));
  const rough = peak / unit / 4;
  const power = 10 ** Math.floor(Math.log10(rough));
  return unit * power * [1, 2, 2.5, 5, 10].find(n => n * power >= rough);
}

const narrow = 480; // width in pixels below which a chart uses short labels

// setViewBox makes one SVG unit one pixel, so that labels match the page's text size. It returns the width.
function setViewBox(id, height) {
  const width = Math.max(260, Math.round(byID(id).parentElement.clientWidth - 30));
  byID(id).setAttribute("viewBox", `0 0 ${width} ${height}`);
  return width;
}

function drawRates() {
  const unit = document.querySelector("input[name=unit]:checked").value;
  const kinds = ["in", "out"].map(d => [d, series(d + "_" + unit.toLowerCase())]);
  const show = unit === "Bytes" ? bytes : count;
  const peak = Math.max(4, ...kinds.flatMap(([, v]) => v.filter(n => n !== undefined)));
  const step = axisStep(peak, unit === "Bytes" ? 1024 : 1000);
  const top = Math.ceil(peak / step) * step;
  // Match the height of the mesh when the two are side by side.
  const height = Math.max(270, matchMedia("(min-width: 861px)").matches ? byID("mesh").viewBox.baseVal.height - 40 : 0);
  const [left, right, high, low] = [62, setViewBox("rates", height) - 4, 26, height - 26];
  const x = i => left + (right - left) * i / (slots - 1);
  const y = v => low - (low - high) * v / top;
  const parts = [];
  for (let v = 0; v <= top; v += step) {
    parts.push(svgElement("line", { class: "axis", x1: left, x2: right, y1: y(v), y2: y(v) }));
    parts.push(svgElement("text", { class: "tick", x: left - 8, y: y(v) + 4, "text-anchor": "end" }, show(v)));
  }
  for (let m = 10; m >= 0; m -= right < narrow ? 5 : 2) {
    parts.push(svgElement("text", { class: "tick", x: x((slots - 1) * (10 - m) / 10), y: low + 20, "text-anchor": m === 0 ? "end" : m === 10 ? "start" : "middle" },
      m === 0 ? "now" : "-" + m + " min"));
  }
  kinds.forEach(([d, values], i) => {
    const known = values.map((v, i) => [v, i]).filter(([v]) => v !== undefined);
    const points = known.map(([v, i]) => x(i).toFixed(1) + "," + y(v).toFixed(1)).join(" ");
    if (known.length) {
      parts.push(svgElement("polygon", { class: "area-" + d, points: `${x(known[0][1]).toFixed(1)},${low} ${points} ${right},${low}` }));
      parts.push(svgElement("polyline", { class: d, points }));
    }
    parts.push(svgElement("text", { class: "tick key-" + d, x: right - 62 * (1 - i), y: 12, "text-anchor": "end" }, "━ " + d));
  });
  byID("rates").replaceChildren(...parts);
  byID("rates-text").textContent = kinds.map(([d, v]) => `${d}: ${show(v.at(-1))}/s now, ${show(Math.max(0, ...v.filter(n => n !== undefined)))}/s peak`).join("; ");
}

// links returns the pairs of servers with a route. It merges the reports of both ends.
function links(servers) {
  const found = new Map();
  const at = new Map(servers.map(s => [s.id, s]));
  for (const s of servers) {
    for (const r of s.figures?.routes ?? []) {
      if (!at.has(r.to)) continue;
      const key = [s.id, r.to].sort().join(" ");
      const l = found.get(key) ?? { ends: [at.get(s.id), at.get(r.to)], reports: 0, msgs: 0, bytes: 0, rtt: 0, pending: 0 };
      l.reports++;
      l.msgs = Math.max(l.msgs, r.msgs);
      l.bytes = Math.max(l.bytes, r.bytes);
      l.rtt = l.rtt ? (l.rtt + (r.rtt_ms || l.rtt)) / 2 : r.rtt_ms;
      l.pending = Math.max(l.pending, r.pending);
      found.set(key, l);
    }
  }
  for (const l of found.values()) l.oneSided = l.reports === 1 && l.ends.every(s => s.figures);
  return [...found.values()];
}

// layout places the servers on an ellipse that fills the chart, except a margin for their names.
function layout(servers, width) {
  const n = servers.length;
  const named = n <= maxNamed;
  const height = n === 1 ? 130 : n === 2 ? 170 : n <= 6 ? 300 : n <= 12 ? 380 : 470;
  const letters = Math.max(n > maxWithTraffic ? 6 : width < narrow ? 10 : 17, ...servers.map(s => shortName(s.name).length));
  const side = named ? Math.min(letters * 7.5, width * 0.27, 170) + 24 : 20;
  const above = named ? 50 : 20;
  const units = servers.map((_, i) => {
    const a = 2 * Math.PI * i / n - (n === 2 ? Math.PI : Math.PI / 2);
    return [Math.cos(a), Math.sin(a)];
  });
  const into = (k, from, to) => {
    const all = units.map(u => u[k]);
    const [low, high] = [Math.min(...all), Math.max(...all)];
    return u => high - low < 0.01 ? (from + to) / 2 : from + (to - from) * (u[k] - low) / (high - low);
  };
  const half = Math.min(width / 2 - side, (height / 2 - above) * 1.7);
  const [x, y] = [into(0, width / 2 - half, width / 2 + half), into(1, above, height - above)];
  return { height, named, letters: Math.floor((side - 20) / 7), at: units.map(u => [x(u), y(u), ...u]) };
}

const maxNamed = 24, maxWithTraffic = 12; // with more servers, the labels would overlap

// isLost reports whether a route is still open although a server at one end has failed.
const isLost = l => l.ends.some(s => s.liveness === "failed");

// traffic formats the message rates of a server. A narrow chart shows only the higher rate.
function traffic(s, width) {
  const rates = last(s);
  if (!rates) return "";
  const both = [[rates.in_msgs, "in"], [rates.out_msgs, "out"]];
  if (width < narrow) both.splice(rates.in_msgs >= rates.out_msgs ? 1 : 0, 1);
  return both.map(([n, way]) => count(n) + " " + way).join(" · ") + " /s";
}

function drawMesh() {
  const servers = overview.servers.filter(s => !hasLeft(s));
  const width = setViewBox("mesh", 0);
  const { height, named, letters, at } = layout(servers, width);
  setViewBox("mesh", height);
  const where = new Map();
  servers.forEach((s, i) => where.set(s.id, at[i]));
  const all = links(servers);
  const thin = all.length > 40 ? 0.35 : 1;
  const parts = [];
  const line = (a, b, kind, width, title) => {
    const [[x1, y1], [x2, y2]] = [where.get(a), where.get(b)];
    const e = svgElement("line", { class: kind, x1, y1, x2, y2, "stroke-width": width });
    e.append(svgElement("title", {}, title));
    parts.push(e);
    const along = servers.length > 3 ? 0.36 : 0.5; // labels would collide in the middle
    return [x1 + (x2 - x1) * along, y1 + (y2 - y1) * along];
  };
  const labels = [];
  for (const l of all) {
    const [a, b] = l.ends;
    const far = focused && a.id !== focused && b.id !== focused;
    const [x, y] = line(a.id, b.id, "link" + (isLost(l) ? " lost" : l.oneSided ? " one-sided" : "") + (far ? " far" : "") + (thin < 1 && !focused ? " many" : ""),
      ((1 + Math.min(7, Math.log10(1 + l.msgs))) * thin).toFixed(1),
      `${shortName(a.name)} - ${shortName(b.name)}: ${rtt(l.rtt) || "RTT unknown"}, ${count(l.msgs)} msgs/s, ${bytes(l.bytes)}/s` +
      (l.pending ? `, ${bytes(l.pending)} pending` : "") + (l.oneSided ? ", reported by one end only" : ""));
    if (!far && !isLost(l) && (focused || all.length <= (width < narrow ? 3 : 15))) {
      labels.push([x, y, [rtt(l.rtt), l.msgs && width >= narrow ? count(l.msgs) + "/s" : ""].filter(Boolean).join(" · ")]);
    }
  }
  for (const p of overview.degraded) {
    if (where.has(p.from) && where.has(p.to)) {
      line(p.from, p.to, "link degraded", 2.5, `${shortName(p.fromName)} has no route to ${shortName(p.toName)}`);
    }
  }
  for (const [x, y, text] of labels) {
    if (text === "") continue;
    const w = text.length * 6.2 + 10;
    parts.push(svgElement("rect", { class: "plate", x: x - w / 2, y: y - 9, width: w, height: 18, rx: 9 }));
    parts.push(svgElement("text", { class: "rtt", x, y: y + 4 }, text));
  }
  const r = servers.length > 12 ? 9 : 14;
  servers.forEach((s, i) => {
    const [x, y, ux, uy] = at[i];
    const [kind, text] = stateOf(s);
    const routes = s.figures ? `, ${s.figures.routes.length} routes, ${s.figures.connections} connections` : "";
    const g = svgElement("g", {
      class: `server ${kind}${s.self ? " self" : ""}${focused && focused !== s.id ? " far" : ""}`, tabindex: 0, role: "button", "data-id": s.id,
      "aria-label": `${s.name}: ${text}${routes}; show its connections`,
    });
    g.append(s.foreign ? svgElement("rect", { x: x - r, y: y - r, width: 2 * r, height: 2 * r, rx: 3 }) : svgElement("circle", { cx: x, cy: y, r }));
    if (named) {
      const whole = s.address ?? shortName(s.name);
      const name = whole.length > letters ? whole.slice(0, letters - 1) + "…" : whole;
      const second = kind === "ok" || kind === "foreign" ? (servers.length <= maxWithTraffic ? traffic(s, width) : "") : text;
      const beside = servers.length > 1 && Math.abs(ux) > 0.2;
      const attributes = { x: beside ? x + Math.sign(ux) * (r + 7) : x, "text-anchor": !beside ? "middle" : ux > 0 ? "start" : "end" };
      const first = beside ? y + (second ? -2 : 4) + uy * 4 : servers.length > 1 && uy < 0 ? y - r - (second ? 21 : 8) : y + r + 17;
      g.append(svgElement("text", { ...attributes, y: first }, name));
      if (second) g.append(svgElement("text", { ...attributes, class: "small", y: first + 14 }, second));
    }
    g.append(svgElement("title", {}, `${s.name}: ${text}${routes}`));
    parts.push(g);
  });
  // Restore the focus afterwards, because the focused element is replaced.
  const active = document.activeElement?.getAttribute?.("data-id");
  redrawing = true;
  byID("mesh").replaceChildren(...parts);
  if (active) byID("mesh").querySelector(`[data-id="${CSS.escape(active)}"]`)?.focus();
  redrawing = false;
}

function showServers() {
  const now = overview.now;
  fill(byID("servers"), overview.servers.map(s => {
    const [kind, text] = stateOf(s);
    const f = s.figures;
    return [
      nameCell(s.name, s.self ? " (this server)" : ""), [text, "state " + kind], s.since ? ago(now - s.since) : f ? ago(now - f.start) : "",
      f?.version || s.version || "", s.client || "", [s.self ? "" : rtt(s.rtt_ms), "number"], [f ? String(f.routes.length) : "", "number"],
      [f ? count(f.connections) : "", "number"], [last(s) ? count(last(s).in_msgs) : "", "number"],
      [last(s) ? count(last(s).out_msgs) : "", "number"], [f ? bytes(f.pending) : "", "number"],
    ];
  }));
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
    .map(r => [[r.subject, "wide"], r.account, [count(r.msgs), "number"], [count(r.subs), "number"]]));
  const slow = overview.servers.flatMap(s => (s.figures?.slow ?? []).map(c => ({ ...c, server: shortName(s.name) })));
  slow.sort((a, b) => (b.stop || Infinity) - (a.stop || Infinity));
  fill(byID("slow"), slow.slice(0, 30).map(c => [
    [c.name || addressOf(c) || "cid " + c.cid, "wide"], c.server, c.stop ? ago(overview.now - c.stop) + " ago" : "now",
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
  domain = commonDomain(overview.servers.map(s => s.name));
  document.title = (overview.cluster || overview.name) + " - shoal";
  showAlerts();
  showTotals();
  drawMesh();
  drawRates();
  showServers();
  showTables();
}

// Connections are fetched separately from the overview, because there may be very many.
const columns = [
  ["name", "", c => [c.name || addressOf(c), "wide"]], ["server", "", c => nameCell(c.server)], ["cid", "cid", c => [String(c.cid), "number"]],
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
    overview = JSON.parse(e.data);
    overview.servers.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
    disambiguate(overview);
    recordSamples(overview.servers);
    setLive(true);
    show();
    if (first) fetchConnections();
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

function highlight(e) {
  if (redrawing) return;
  const id = e.type === "mouseout" || e.type === "focusout" ? "" : e.target.closest?.("[data-id]")?.dataset.id ?? "";
  if (id === focused) return;
  focused = id;
  if (overview) drawMesh();
}

const mesh = byID("mesh");
mesh.addEventListener("click", selectServer);
mesh.addEventListener("keydown", selectServer);
for (const type of ["mouseover", "mouseout", "focusin", "focusout"]) mesh.addEventListener(type, highlight);
for (const input of document.querySelectorAll("input[name=unit]")) input.addEventListener("change", () => overview && drawRates());
byID("connections-form").addEventListener("input", fetchConnections);
byID("connections-form").addEventListener("submit", e => { e.preventDefault(); fetchConnections(); });
showConnectionHeader();
setInterval(() => pendingFetch || fetchConnections(), 2000);
setInterval(checkStale, 1000);
addEventListener("resize", () => overview && (drawMesh(), drawRates()));
listen();
