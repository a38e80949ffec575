// The chart of the servers and their routes.

import { narrow, setViewBox } from "./charts.js";
import { byID, bytes, count, rtt, svgElement } from "./common.js";
import { hasLeft, last, overview, shortName, stateOf } from "./model.js";

let focused = ""; // ID of the server whose routes are highlighted
let redrawing = false;

// links returns the pairs of servers with a route. It merges the reports of both ends.
export function links(servers) {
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
export const isLost = l => l.ends.some(s => s.liveness === "failed");

// traffic formats the message rates of a server. A narrow chart shows only the higher rate.
function traffic(s, width) {
  const rates = last(s);
  if (!rates) return "";
  const both = [[rates.in_msgs, "in"], [rates.out_msgs, "out"]];
  if (width < narrow) both.splice(rates.in_msgs >= rates.out_msgs ? 1 : 0, 1);
  return both.map(([n, way]) => count(n) + " " + way).join(" · ") + " /s";
}

export function drawMesh() {
  const servers = overview.servers.filter(s => !hasLeft(s));
  const width = setViewBox("mesh", 0);
  const { height, named, letters, at } = layout(servers, width);
  setViewBox("mesh", height);
  const where = new Map();
  servers.forEach((s, i) => where.set(s.id, at[i]));
  const all = links(servers);
  const thin = all.length > 40 ? 0.35 : all.length > 15 ? 0.5 : 1;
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

export function highlight(e) {
  if (redrawing) return;
  const id = e.type === "mouseout" || e.type === "focusout" ? "" : e.target.closest?.("[data-id]")?.dataset.id ?? "";
  if (id === focused) return;
  focused = id;
  if (overview) drawMesh();
}
