// The page of streams fetches its data once a second. Durations in the data are in nanoseconds.

import { ago, byID, bytes, count, element, fill, rtt, setLive, shortKey, sum, svgElement } from "./common.js";

const maxPoints = 60; // in a trend
const stateClasses = { "falling behind": "failed", stalled: "failed", behind: "suspect", "catching up": "away", paused: "left", "up to date": "ok" };

let trends = new Map(); // recent values of the rows that are shown
let hasRates = false;
let pendingFetch = null;

const keyOf = row => [row.account, row.stream, row.consumer].join(" ");
const backlog = c => c.pending + c.unacked;
const rate = n => hasRates ? count(n) : "…";

// trend draws the recent values of a row, on a scale from 0 to at least minTop.
function trend(row, minTop) {
  const values = trends.get(keyOf(row));
  const top = Math.max(minTop, ...values);
  const points = values.map((v, i) => `${120 * i / Math.max(1, values.length - 1)},${(19 - 17 * v / top).toFixed(1)}`).join(" ");
  const chart = svgElement("svg", { class: "trend " + (stateClasses[row.state] ?? ""), viewBox: "0 0 120 20", "aria-hidden": true });
  if (values.length > 1) chart.append(svgElement("polygon", { points: `0,20 ${points} 120,20` }), svgElement("polyline", { points }));
  return chart;
}

// explain returns the likely reason for the state of a consumer, or its outlook.
function explain(c) {
  if (c.state === "up to date" || c.state === "paused") return "";
  if (c.state === "catching up") return `done in about ${ago(1000 * backlog(c) / -c.growth)}`;
  const reasons = [];
  if (c.at_limit) reasons.push("max_ack_pending is reached");
  else if (c.state === "stalled") reasons.push(c.unacked ? "no acknowledgements" : c.has_client ? "no deliveries" : "no client");
  if (c.state !== "behind" && c.growth >= 0.1) reasons.push(`grows by ${count(c.growth)}/s`);
  return reasons.join(", ");
}

// A column has a title, a class and a function that returns its cell.
const accountColumn = ["account", "", row => shortKey(row.account)];
const streamColumns = [
  ["name", "wide", s => s.stream], accountColumn,
  ["kind", "", s => `${s.storage}, ${s.retention}` + (s.source_lag ? `, ${count(s.source_lag)} to copy` : "")],
  ["messages", "number", s => count(s.messages)], ["size", "number", s => bytes(s.bytes)],
  ["of limit", "number", s => s.fill < 0 ? "" : Math.round(100 * s.fill) + " %"], ["consumers", "number", s => count(s.consumers)],
  ["last message", "number", s => !s.idle ? "" : s.idle < 1e9 ? "now" : ago(s.idle / 1e6) + " ago"],
  ["stored/s", "number", s => rate(s.rate)], ["rate trend", "", s => trend(s, 1)],
];
const consumerColumns = [
  ["name", "wide", c => c.consumer], ["state", "", c => [c.state, "state " + stateClasses[c.state]]],
  ["stream", "", c => [c.stream, c.stream.length > 24 ? "wide" : ""]], accountColumn,
  ["lag", "number", c => c.age < 1e9 ? "" : ago(c.age / 1e6)], ["pending", "number", c => count(c.pending)],
  ["unacked", "number", c => count(c.unacked)], ["redelivered", "number", c => count(c.redelivered)],
  ["processed/s", "number", c => rate(c.rate)], ["backlog trend", "", c => trend(c, Math.max(10, 5 * c.rate))], ["details", "", explain],
];

function showTable(id, columns, rows) {
  if (rows.every(row => row.account === "$G")) columns = columns.filter(c => c !== accountColumn);
  byID(id).tHead.rows[0].replaceChildren(...columns.map(([title, kind]) => element("th", title, { scope: "col", class: kind })));
  fill(byID(id), rows.map(row => columns.map(([, kind, cell]) => kind ? [cell(row), kind] : cell(row))));
}

function showTotals(total, peak) {
  byID("totals").firstElementChild.replaceChildren(...[
    ["streams", count(total("streams"))], ["consumers", count(total("consumers"))], ["messages", count(total("messages"))],
    [`files, of ${bytes(total("max_storage"))}`, bytes(total("storage"))], [`memory, of ${bytes(total("max_memory"))}`, bytes(total("memory"))],
    ["stored, msgs/s", rate(total("stored"))], ["processed, msgs/s", rate(total("processed"))],
    [peak("batch") ? `sync of ${count(Math.round(peak("batch")))} records` : "sync", rtt(peak("sync_ms")) || "-"],
  ].map(([name, value]) => {
    const pair = element("div");
    pair.append(element("dt", name), element("dd", value));
    return pair;
  }));
}

function show(views) {
  const serving = views.filter(v => v.totals);
  const total = key => sum(serving, v => v.totals[key]);
  // The server selects the busiest streams. Sorting them by name keeps the rows in place.
  const streams = views.flatMap(v => v.streams ?? []).sort((a, b) => keyOf(a).localeCompare(keyOf(b), "en", { numeric: true }));
  const consumers = views.flatMap(v => v.consumers ?? []);
  hasRates = serving.every(v => v.totals.has_rates);
  trends = new Map([...streams, ...consumers].map(row => [
    keyOf(row), !hasRates ? [] : [...trends.get(keyOf(row)) ?? [], row.consumer ? backlog(row) : row.rate].slice(-maxPoints),
  ]));
  const problems = [
    ...views.flatMap(v => (v.problems ?? []).map(text => `${v.server}: ${text}`)),
    ...streams.filter(s => s.problem).slice(0, 3).map(s => `Stream ${s.stream} ${s.problem}`),
    ...consumers.filter(c => stateClasses[c.state] === "failed").slice(0, 3)
      .map(c => `Consumer ${c.consumer} of ${c.stream} is ${c.state} with a backlog of ${count(backlog(c))}: ${explain(c)}`),
  ];
  byID("alerts").hidden = problems.length === 0;
  byID("alert-list").replaceChildren(...problems.map(text => element("li", text, { class: "bad" })));
  byID("off").hidden = views.length > 0;
  byID("where").textContent = serving.length ? "streams on " + serving.map(v => v.server).join(", ") : "";
  for (const section of document.querySelectorAll(".served")) section.hidden = serving.length === 0;
  const shown = streams.length === total("streams") && consumers.length === total("consumers") ? "" :
    `${streams.length} of ${total("streams")} streams, ${consumers.length} of ${total("consumers")} consumers`;
  if (byID("shown").textContent !== shown) byID("shown").textContent = shown;
  showTotals(total, key => Math.max(0, ...serving.map(v => v.totals[key])));
  showTable("streams", streamColumns, streams);
  showTable("consumers", consumerColumns, consumers);
}

async function update() {
  pendingFetch?.abort();
  const current = pendingFetch = new AbortController();
  const url = new URL("streams.json?" + new URLSearchParams(new FormData(byID("search"))), import.meta.url);
  let views;
  try {
    const response = await fetch(url, { signal: AbortSignal.any([current.signal, AbortSignal.timeout(6000)]) });
    if (response.ok) views = await response.json();
  } catch {
    if (current.signal.aborted) return;
  } finally {
    if (pendingFetch === current) pendingFetch = null;
  }
  setLive(views !== undefined);
  if (views) show(views);
}

byID("search").addEventListener("input", update);
byID("search").addEventListener("submit", e => e.preventDefault());
setInterval(() => pendingFetch || document.hidden || update(), 1000);
update();
