// Uses streams, consumers, key-value buckets and object stores through the packages of nats.js. It prints
// every result in full, except for the values that differ in each run.
//
//   node streams.mjs URL

import { jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect, headers, nanos } from "@nats-io/transport-node";

/** Limits the wait for an operation that is normally instant. */
const timeout = 60_000;
const hour = nanos(3_600_000);

const connection = await connect({ servers: process.argv[2], timeout });
const manager = await jetstreamManager(connection, { timeout });
const js = manager.jetstream();

/** For these fields only the type is printed. */
const volatile = new Set(["active", "api", "batch", "id", "nuid", "pause_remaining", "pinned_client_id", "Nats-Batch-Id", "Nats-Pin-Id"]);

function note(label, value) {
  const text = JSON.stringify(value ?? null, (key, v) => {
    if (volatile.has(key)) {
      return typeof v;
    }
    const isObject = v && typeof v === "object" && !Array.isArray(v);
    return isObject ? Object.fromEntries(Object.keys(v).sort().map((k) => [k, v[k]])) : v;
  });
  console.log(label, text.replace(/20\d\d-\d\d-\d\dT[\d:.]+Z/g, "TIME"));
}

/** Notes the error of a call that must fail. */
async function refused(label, call) {
  const error = await call.then(() => null, (e) => e);
  if (!error) {
    throw new Error(`${label} succeeded`);
  }
  note(label, [error.name, error.status, error.code, error.message]);
}

/** Collects the items of an iterator, at most count. */
async function take(iterator, count) {
  const items = [];
  for await (const item of await iterator) {
    if (items.push(item) === count) {
      break;
    }
  }
  return items;
}

/** Polls until the state of a stream has the given number of messages. */
async function awaitMessages(stream, count) {
  for (const deadline = Date.now() + timeout; Date.now() < deadline; ) {
    const { state } = await manager.streams.info(stream);
    if (state.messages === count) {
      return state;
    }
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  throw new Error(`${stream} does not reach ${count} messages`);
}

function header(name, value) {
  const h = headers();
  h.set(name, value);
  return { headers: h };
}

const stored = (m) => m && [m.subject, m.seq, m.string(), m.header?.toRecord()];
const delivered = (m) => [m.subject, m.seq, m.info.deliverySequence, m.info.deliveryCount, m.info.pending, m.string(), m.headers?.toRecord()];
const entry = (e) => e && [e.key, e.revision, e.operation, e.string()];

/** Creates a stream with count messages on the subjects name.0, name.1 and name.2. */
async function addStream(name, count, config) {
  note(`add ${name}`, await manager.streams.add({ name, subjects: [`${name}.>`], ...config }));
  for (let i = 0; i < count; i++) {
    await js.publish(`${name}.${i % 3}`, `message ${i}`);
  }
}

async function addConsumer(stream, name, config) {
  note(`add ${name}`, await manager.consumers.add(stream, { durable_name: name, ack_policy: "explicit", ack_wait: hour, ...config }));
  return config?.deliver_subject ? js.consumers.getPushConsumer(stream, name) : js.consumers.get(stream, name);
}

const fetch = (consumer, count, options) => take(consumer.fetch({ max_messages: count, expires: timeout, ...options }));

async function streams() {
  await addStream("S", 9, { allow_direct: true, allow_rollup_hdrs: true, duplicate_window: hour });
  await refused("overlap", manager.streams.add({ name: "T", subjects: ["S.1"] }));
  await refused("other config", manager.streams.add({ name: "S" }));
  await refused("unknown stream", manager.streams.info("T"));
  await refused("no stream", js.publish("nowhere"));
  note("first", await js.publish("S.a", "once", { msgID: "1", expect: { streamName: "S", lastSequence: 9 } }));
  note("duplicate", await js.publish("S.a", "twice", { msgID: "1" }));
  for (const expect of [{ streamName: "T" }, { lastSequence: 3 }, { lastSubjectSequence: 0 }, { lastMsgID: "2" }]) {
    await refused("expect", js.publish("S.a", "", { expect }));
  }
  for (const query of [{ seq: 10 }, { seq: 99 }, { last_by_subj: "S.1" }, { seq: 2, next_by_subj: "S.0" }]) {
    note("get", stored(await manager.streams.getMessage("S", query)));
    note("direct get", stored(await manager.direct.getMessage("S", query)));
  }
  note("direct batch", (await take(manager.direct.getBatch("S", { seq: 2, batch: 3 }))).map(stored));
  note("direct last", (await take(manager.direct.getLastMessagesFor("S", { multi_last: ["S.*"], up_to_seq: 7 }))).map(stored));
  note("delete message", await manager.streams.deleteMessage("S", 5));
  await refused("delete again", manager.streams.deleteMessage("S", 5));
  note("rollup", await js.publish("S.2", "all", header("Nats-Rollup", "sub")));
  note("purge", await manager.streams.purge("S", { filter: "S.0", keep: 1 }));
  note("info", await manager.streams.info("S", { deleted_details: true, subjects_filter: ">" }));
  note("update", await manager.streams.update("S", { max_msgs: 2, discard: "new" }));
  await refused("full", js.publish("S.a"));
  note("find", await manager.streams.find("S.x"));
  note("list", await take(manager.streams.list()));
  note("account", await manager.getAccountInfo());
  note("delete", await manager.streams.delete("S"));
}

async function pullConsumers() {
  await addStream("P", 8);
  const consumer = await addConsumer("P", "pull");
  const messages = await fetch(consumer, 4);
  note("fetch", messages.map(delivered));
  const terminated = connection.subscribe("$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED.>", { timeout });
  messages[0].nak();
  messages[2].term("poison");
  messages[3].working();
  await messages[1].ackAck({ timeout });
  note("advisory", (await take(terminated, 1))[0].json());
  note("info", await consumer.info());
  const again = await consumer.next({ expires: timeout });
  note("redelivery", delivered(again));
  await again.ackAck({ timeout });
  note("info", await consumer.info());
  note("pause", await manager.consumers.pause("P", "pull", new Date(Date.now() + 3_600_000)));
  note("list", await take(manager.consumers.list("P")));
  note("resume", await manager.consumers.resume("P", "pull"));
  note("reset", await manager.consumers.reset("P", "pull", 2));
  note("update", await manager.consumers.update("P", "pull", { max_batch: 3, headers_only: true }));
  await refused("ack policy", manager.consumers.update("P", "pull", { ack_policy: "all" }));
  note("consume", (await take(consumer.consume({ max_messages: 2 }), 7)).map(delivered));
  note("delete", await consumer.delete());
  await refused("deleted", js.consumers.get("P", "pull"));

  const last = await addConsumer("P", "last", { deliver_policy: "last_per_subject", filter_subjects: ["P.0", "P.2"] });
  note("last per subject", (await fetch(last, 2)).map(delivered));
  const pinned = await addConsumer("P", "pinned", { priority_policy: "pinned_client", priority_groups: ["g"] });
  note("pinned", (await fetch(pinned, 2, { group: "g" })).map(delivered));
  note("info", await pinned.info());
  await manager.consumers.unpin("P", "pinned", "g");
  note("unpinned", (await pinned.info()).priority_groups);
  const ordered = await js.consumers.get("P", { opt_start_seq: 3, deliver_policy: "by_start_sequence" });
  note("ordered", (await take(ordered.consume(), 6)).map(delivered));
}

async function pushConsumers() {
  await addStream("U", 5, { storage: "memory" });
  const consumer = await addConsumer("U", "push", { deliver_subject: "pushed", deliver_group: "workers", ack_policy: "all" });
  const messages = await take(consumer.consume(), 5);
  note("push", messages.map(delivered));
  await messages[2].ackAck({ timeout });
  note("ack all", (await consumer.info()).ack_floor);
  const ordered = await js.consumers.getPushConsumer("U");
  note("ordered", (await take(ordered.consume(), 5)).map(delivered));
}

async function retention() {
  await addStream("W", 3, { retention: "workqueue" });
  const worker = await addConsumer("W", "worker");
  await refused("second worker", addConsumer("W", "second"));
  await (await fetch(worker, 2))[1].ackAck({ timeout });
  note("work queue", await awaitMessages("W", 2));

  await addStream("I", 2, { retention: "interest" });
  const reader = await addConsumer("I", "reader");
  await js.publish("I.a");
  note("interest", await awaitMessages("I", 1));
  await reader.delete();
  note("no interest", await awaitMessages("I", 0));
}

async function mirrorsAndSources() {
  await addStream("O", 6);
  await manager.streams.add({ name: "M", mirror: { name: "O", filter_subject: "O.2" } });
  await manager.streams.add({ name: "C", sources: [{ name: "O", subject_transforms: [{ src: "O.*", dest: "C.{{wildcard(1)}}" }] }] });
  note("mirror", await awaitMessages("M", 2));
  await awaitMessages("C", 6);
  const message = await manager.streams.getMessage("C", { seq: 6 });
  note("source", [message.subject, message.header.get("Nats-Stream-Source").split(" ", 5)]);
}

async function publishing() {
  await addStream("B", 0, { allow_atomic: true, allow_msg_ttl: true, allow_msg_schedules: true });
  const batch = await js.startBatch("B.a", "first");
  await batch.add("B.b", "second", { ack: true, timeout });
  note("staged", await awaitMessages("B", 0));
  note("commit", await batch.commit("B.c", "third", { timeout }));
  note("ttl", await js.publish("B.short", "", { ttl: "1s" }));
  await awaitMessages("B", 3);
  const due = await addConsumer("B", "due", { filter_subject: "B.due" });
  await js.publish("B.plan", "later", { schedule: { specification: new Date(), target: "B.due" } });
  note("scheduled", (await fetch(due, 1)).map(delivered));

  await addStream("N", 0, { allow_msg_counter: true });
  for (const step of ["+18446744073709551616", "-3"]) {
    note("counter", await js.publish("N.a", "", header("Nats-Incr", step)));
  }
}

async function keyValue() {
  const buckets = new Kvm(js);
  const kv = await buckets.create("K", { history: 3, timeout });
  note("create", await kv.create("a", "1"));
  await refused("create again", kv.create("a", "2"));
  note("update", await kv.update("a", "2", 1));
  await refused("old revision", kv.update("a", "3", 1));
  for (const key of ["a", "a", "b.x", "b.y", "c"]) {
    await kv.put(key, `value of ${key}`);
  }
  await kv.delete("b.x");
  await kv.purge("c");
  for (const key of ["a", "b.x", "c", "missing"]) {
    note("get", entry(await kv.get(key)));
  }
  note("revision", entry(await kv.get("a", { revision: 2 })));
  note("status", (await kv.status()).streamInfo);
  note("keys", await take(kv.keys()));
  note("history", (await take(kv.history({ key: "a" }))).map(entry));
  const watched = take(await kv.watch({ key: "b.*" }), 3);
  await kv.create("b.x", "back");
  note("watch", (await watched).map(entry));
  note("list", (await take(buckets.list())).map((status) => status.bucket));
  note("destroy", await kv.destroy());
}

async function objects() {
  const store = await new Objm(js).create("F");
  // The object is larger than the first flow control window.
  const data = Buffer.alloc(2_500_000, "0123456");
  await store.putBlob({ name: "large" }, Buffer.from("replaced"));
  const info = await store.putBlob({ name: "large", description: "digits" }, data);
  note("put", info);
  note("get", data.equals(await store.getBlob("large")));
  note("link", await store.link("alias", info));
  await store.putBlob({ name: "small" }, Buffer.from("hello"));
  note("delete", await store.delete("small"));
  note("missing", await store.info("missing"));
  note("list", await store.list());
  note("seal", (await store.seal()).streamInfo.config);
  await refused("sealed", store.delete("large"));
  note("destroy", await store.destroy());
}

for (const program of [streams, pullConsumers, pushConsumers, retention, mirrorsAndSources, publishing, keyValue, objects]) {
  console.log("#", program.name);
  await program();
}
await connection.close();
