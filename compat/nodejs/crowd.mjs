// Holds silent nats.js clients for scripts/balance. Each line of input is "NUMBER URL[,URL] [NAME]" and opens or replaces one.
// The output has a line "NUMBER up" or "NUMBER down" for each change. The program ends with its input.

import { createInterface } from "node:readline";
import { connect, wsconnect } from "@nats-io/transport-node";

async function watch(number, nc) {
  for await (const { type } of nc.status()) {
    if (type === "disconnect") console.log(number, "down");
    if (type === "reconnect") console.log(number, "up");
  }
}

const open = new Map();
for await (const line of createInterface({ input: process.stdin })) {
  const [number, urls, name] = line.split(" ");
  open.get(number)?.close();
  const nc = await (urls.startsWith("ws") ? wsconnect : connect)({ servers: urls.split(","), name });
  open.set(number, nc);
  nc.subscribe(`client.${number}`);
  watch(number, nc);
  console.log(number, "up");
}
process.exit(0);
