// The page of streams fetches its data once a second. Durations in the data are in nanoseconds.

import { ago, byID, bytes, count, element, fill, link, rtt, setLive, shortKey, sum, svgElement } from "./common.js";
import { button, call, messageItem, note, say, startPanel } from "./panel.js";

const maxPoints = 60; // in a trend
const maxRows = 100;
// The states of consumers, most urgent first.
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

// replicaState counts the current replicas of a stream, and names the others.
function replicaState(s) {
  if (!s.leads) return ["no leader", "state failed"];
  const followers = s.cluster?.replicas ?? [], all = followers.length + 1;
  const late = followers.filter(r => !r.current).map(r => r.name + (r.offline ? " offline" : " behind"));
  if (late.length) return [`${all - late.length} of ${all}, ${late.join(", ")}`, "state suspect"];
  return s.cluster?.desired ? [`${all}, moving`, "state away"] : [String(all), "state ok"];
}

// merge keeps the most urgent rows of all servers. Several servers report a stream whose leader is missing or changes.
const merge = (rows, byUrgency) => [...new Map(rows.map(row => [keyOf(row), row])).values()].sort(byUrgency).slice(0, maxRows);
const isTroubled = s => Boolean(s.problem) || replicaState(s)[1] !== "state ok";
const rank = c => Object.keys(stateClasses).indexOf(c.state);
const byName = (a, b) => keyOf(a).localeCompare(keyOf(b), "en", { numeric: true });

// A column has a title, a class and a function that returns its cell.
const accountColumn = ["account", "", row => shortKey(row.account)];
const replicaColumns = [["leader", "", s => s.cluster?.leader ?? ""], ["replicas", "", replicaState]];
const nodeColumns = leader => [
  ["name", "wide", n => n.name],
  ["state", "", n => !n.online ? ["offline", "state failed"] : n.draining ? ["draining", "state away"] : ["online", "state ok"]],
  ["catalog", "", n => n.online && n.name === leader ? "leader" : n.voter ? "voter" : "copy"], ["tags", "", n => (n.tags ?? []).join(", ")],
  ["leads", "number", n => count(n.leads)], ["stores", "number", n => count(n.stores)],
  ["files", "number", n => n.online ? bytes(n.storage) : ""], ["memory", "number", n => n.online ? bytes(n.memory) : ""],
];
const streamColumns = clustered => [
  ["name", "wide", s => link(s.stream, "stream", s.account, s.stream)], accountColumn, ...clustered ? replicaColumns : [],
  ["kind", "", s => `${s.storage}, ${s.retention}` + (s.source_lag ? `, ${count(s.source_lag)} to copy` : "")],
  ["messages", "number", s => count(s.messages)], ["size", "number", s => bytes(s.bytes)],
  ["of limit", "number", s => s.fill < 0 ? "" : Math.round(100 * s.fill) + " %"], ["consumers", "number", s => count(s.consumers)],
  ["last message", "number", s => !s.idle ? "" : s.idle < 1e9 ? "now" : ago(s.idle / 1e6) + " ago"],
  ["stored/s", "number", s => rate(s.rate)], ["rate trend", "", s => trend(s, 1)],
];
const consumerColumns = [
  ["name", "wide", c => c.consumer], ["state", "", c => [c.state, "state " + stateClasses[c.state]]],
  ["stream", "", c => [link(c.stream, "stream", c.account, c.stream), c.stream.length > 24 ? "wide" : ""]], accountColumn,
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
  // The leader of the catalog knows the cluster best.
  const cluster = (views.find(v => v.replication?.catalog_leader === v.server) ?? views.find(v => v.replication))?.replication;
  const total = key => key === "streams" && cluster ? cluster.streams : sum(serving, v => v.totals[key]);
  // Sorting the busiest streams by name keeps the rows in place.
  const streams = merge(views.flatMap(v => v.streams ?? []).sort((a, b) => a.leads - b.leads),
    (a, b) => isTroubled(b) - isTroubled(a) || b.rate - a.rate || b.bytes - a.bytes).sort(byName);
  const consumers = merge(views.flatMap(v => v.consumers ?? []),
    (a, b) => rank(a) - rank(b) || (a.state === "up to date" ? 0 : b.age - a.age) || byName(a, b));
  hasRates = serving.every(v => v.totals.has_rates);
  trends = new Map([...streams, ...consumers].map(row => [
    keyOf(row), !hasRates ? [] : [...trends.get(keyOf(row)) ?? [], row.consumer ? backlog(row) : row.rate].slice(-maxPoints),
  ]));
  const problems = [
    ...cluster?.problems ?? [],
    ...views.flatMap(v => (v.problems ?? []).map(text => `${v.server}: ${text}`)),
    ...streams.filter(s => s.problem).slice(0, 3).map(s => `Stream ${s.stream} ${s.problem}`),
    ...consumers.filter(c => stateClasses[c.state] === "failed").slice(0, 3)
      .map(c => `Consumer ${c.consumer} of ${c.stream} is ${c.state} with a backlog of ${count(backlog(c))}: ${explain(c)}`),
  ];
  byID("alerts").hidden = problems.length === 0;
  byID("alert-list").replaceChildren(...problems.map(text => element("li", text, { class: "bad" })));
  byID("off").hidden = views.length > 0;
  byID("where").textContent = !serving.length ? "" : "streams on " + (serving.length > 1 ? serving.length + " servers" : serving[0].server);
  for (const section of document.querySelectorAll(".served")) section.hidden = serving.length === 0;
  const shown = streams.length === total("streams") && consumers.length === total("consumers") ? "" :
    `${streams.length} of ${total("streams")} streams, ${consumers.length} of ${total("consumers")} consumers`;
  if (byID("shown").textContent !== shown) byID("shown").textContent = shown;
  showTotals(total, key => Math.max(0, ...serving.map(v => v.totals[key])));
  byID("replication").hidden = !cluster;
  if (cluster) showTable("nodes", nodeColumns(cluster.catalog_leader), cluster.nodes.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true })));
  showTable("streams", streamColumns(cluster), streams);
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

// stream is the panel's view of a stream.
function stream(p, account, name) {
  p.title("Stream " + name + (account === "$G" ? "" : " in " + account));
  if (!p.allowed()) return;
  const show = p.facts(), columns = consumerColumns.filter(([title]) => ["name", "state", "lag", "pending", "unacked", "details"].includes(title));
  const showConsumers = p.table("Consumers", "readers", columns.map(([title]) => title), "None.");
  const summary = note(""), list = element("ol", "", { id: "messages" });
  const load = () => call("messages", { account, stream: name }, p.signal).then(({ messages, subjects }) => {
    list.replaceChildren(...messages.map(messageItem));
    say(summary, (messages.length ? "Newest first." : "The stream is empty.") + (subjects ? " It stores " + subjects.join(", ") : ""));
  }, e => say(summary, e));
  [element("h3", "Last messages"), element("div", [button("Refresh", load), summary], { class: "buttons" }), list].forEach(p.add);
  load();
  p.repeat(async () => {
    const url = new URL("streams.json?" + new URLSearchParams({ filter: `${account} ${name} ` }), import.meta.url);
    const views = await (await fetch(url, { signal: p.signal })).json();
    const own = key => views.flatMap(v => v[key] ?? []).filter(row => row.account === account && row.stream === name);
    const [s] = own("streams");
    show(!s ? { state: "no server reports it" } : {
      messages: count(s.messages), size: bytes(s.bytes), "stored/s": count(s.rate), kind: `${s.storage}, ${s.retention}`,
      leader: s.cluster?.leader, replicas: s.cluster && replicaState(s)[0],
    });
    showConsumers(own("consumers").map(c => columns.map(([, , cell]) => cell(c))));
  });
}

startPanel({ stream });
byID("search").addEventListener("input", update);
byID("search").addEventListener("submit", e => e.preventDefault());
setInterval(() => pendingFetch || document.hidden || update(), 1000);
update();
