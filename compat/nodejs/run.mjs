// Runs programs.mjs under Node.js, and prints what they observe.
//
//   node run.mjs LIBRARY URL[,URL] [reconnect | failover | "lame duck"]
//
// LIBRARY is "nats", "@nats-io/transport-node", or "@nats-io/nats-core" with a WebSocket URL.

import { run } from "./programs.mjs";

const [library, url, mode] = process.argv.slice(2);
await run(await import(library), url, (line) => console.log(line), mode);
