// The views of the panel on the cluster page.

import { ago, bytes, count, element, link, rtt, shortKey } from "./common.js";
import { addressOf, overview, shortName, stateOf } from "./model.js";
import { button, call, messageItem, note, post, say, sleep, startPanel } from "./panel.js";

const maxMessages = 100;

function server(p, id) {
  const find = () => overview.servers.find(s => s.id === id), name = shortName(find()?.name ?? "");
  p.title("Server " + name);
  if (!name) return p.add(note("This server is no longer in the cluster."));
  const show = p.facts();
  let drain = {}, undrain = {};
  if (!find().foreign && p.allowed()) {
    const action = p.actions();
    drain = action("Drain", `Drain ${name}? It refuses new clients and sends its clients to other servers, until you take it back.`, () => call("drain", { server: id }));
    undrain = action("Take back", `Let ${name} accept clients again?`, () => call("undrain", { server: id }));
    action("Upgrade", `Upgrade ${name} to the program that is now installed on its machine? Its clients stay connected.`, () => upgrade(id));
  }
  p.repeat(async () => {
    const s = find() ?? { liveness: "left" }, f = s.figures, r = f?.resources;
    undrain.hidden = !(drain.hidden = s.state === "draining");
    show({
      state: stateOf(s)[1], version: f?.version ?? s.version, uptime: f && ago(overview.now - f.start),
      ...r && {
        processor: `${Math.round(r.cpu)} % of ${100 * r.cores} %`, memory: bytes(r.memory),
        "open files": r.files && count(r.files) + (r.max_files ? " of " + count(r.max_files) : ""),
        disk: r.max_disk ? `${bytes(r.disk)} of ${bytes(r.max_disk)}` : "no streams",
      },
      ...f && { connections: count(f.connections), subscriptions: count(f.subscriptions), pending: bytes(f.pending), routes: count(f.routes.length) },
      "round trip": !s.self && rtt(s.rtt_ms), "address for clients": s.client, "address for servers": s.route,
    });
  });
}

// upgrade repeats a request that the old process of this page's server cuts off. The new process has the result.
async function upgrade(id) {
  const args = { server: id, attempts: await call("attempts") };
  for (let tries = overview.servers.find(s => s.self).id === id ? 30 : 0; ; await sleep(1000)) {
    try {
      return await call("upgrade", args);
    } catch (e) {
      if (e.status < 500 || tries-- === 0) throw e;
    }
  }
}

function balance(p) {
  p.title("Balance the clients");
  if (!p.allowed()) return;
  p.add(note("Servers with more than their share of clients send some to the other servers, one by one."));
  const show = p.table("Now", "shares", ["server", "connections", ""], ""), plan = p.add(element("p", "", { id: "plan" }));
  p.actions()("Balance", "Move these clients? Each of them has to reconnect.", () => call("balance"));
  p.repeat(async () => {
    const rows = overview.servers.filter(s => s.figures).map(s => [shortName(s.name), s.figures.connections]);
    const max = Math.max(1, ...rows.map(row => row[1]));
    show(rows.map(([name, value]) => [name, count(value), element("progress", "", { value, max, "aria-hidden": true })]));
    say(plan, await call("plan").catch(e => e));
  });
}

function connection(p, server, cid) {
  p.title("Connection " + cid);
  if (!p.allowed()) return;
  const args = { server, cid: Number(cid) }, show = p.facts();
  const close = p.actions()("Close connection", "Close this connection? Most clients reconnect by themselves.", () => call("disconnect", args));
  const subscribed = p.table("Subscriptions, busiest first", "subscribed", ["subject", "queue group", "messages"], "None.");
  const earlier = p.table("Earlier connections of this client", "earlier", ["ended", "reason", "lasted", "server", "address"], "None that the servers remember.");
  p.repeat(async () => {
    const c = await call("connection", args, p.signal), now = overview.now;
    p.title("Connection " + (c.name || addressOf(c) || cid));
    close.hidden = Boolean(c.stop);
    show({
      state: c.stop ? `closed ${ago(now - c.stop)} ago: ${c.reason}` : "open for " + ago(now - c.start),
      server: `${shortName(c.server)}, cid ${cid}`, address: addressOf(c), account: shortKey(c.account), user: shortKey(c.user),
      library: [c.lang, c.version].join(" ").trim(), "round trip": rtt(c.rtt_ms), subscriptions: count(c.subscriptions),
      published: `${count(c.in_msgs)}, ${bytes(c.in_bytes)}`, received: `${count(c.out_msgs)}, ${bytes(c.out_bytes)}`, pending: bytes(c.pending),
    });
    subscribed((c.subscribed ?? []).map(s => [[link(s.subject, "subject", c.account, s.subject), "wide"], s.queue, count(s.msgs)]));
    earlier((c.earlier ?? []).map(e => [
      ago(now - e.stop) + " ago", link(e.reason, "connection", e.server_id, e.cid), ago(e.stop - e.start), shortName(e.server), e.ip ?? "",
    ]));
  });
}

// lines yields the values of a response with one line of JSON each.
async function* lines(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "", part; !(part = await reader.read()).done;) {
    const texts = (rest + part.value).split("\n");
    rest = texts.pop();
    for (const text of texts) yield JSON.parse(text);
  }
}

function subject(p, account, subject) {
  p.title("Subject " + subject + (account === "$G" ? "" : " in " + account));
  if (!p.allowed()) return;
  let paused = false, seen = 0, shown = 0;
  const summary = note(""), pause = button("Pause", () => pause.textContent = (paused = !paused) ? "Resume" : "Pause");
  p.add(element("div", [pause, summary], { class: "buttons" }));
  const list = p.add(element("ol", "", { id: "messages" }));
  p.repeat(async () => {
    for await (const { messages = [], skipped = 0 } of lines(await post("watch", { account, subject }, p.signal))) {
      say(p.status, "");
      seen += messages.length + skipped;
      if (!paused) {
        shown += messages.length;
        list.prepend(...messages.map(messageItem).reverse());
        while (list.children.length > maxMessages) list.lastChild.remove();
      }
      say(summary, !seen ? "Waiting for messages…" : `${count(seen)} so far, newest first` + (shown < seen ? `; ${count(seen - shown)} not shown` : ""));
    }
  });
}

startPanel({ server, balance, connection, subject });
