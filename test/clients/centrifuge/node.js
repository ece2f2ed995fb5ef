// node.js json|protobuf: drive.js in Node. Requests come on standard input, events go to standard output, one JSON object a line.

import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { EventSource } from "eventsource";
import { drive } from "./drive.js";

// The tests start this program hundreds of times, and an import of ws would nearly double that cost.
const WebSocket = createRequire(import.meta.url)("ws");
const protobuf = process.argv[2] === "protobuf";
const { Centrifuge } = await import(protobuf ? "centrifuge/build/protobuf" : "centrifuge");
const browser = { websocket: WebSocket, eventsource: EventSource, fetch, readableStream: ReadableStream };
const tell = (event) => process.stdout.write(JSON.stringify(event) + "\n");
const request = drive(Centrifuge, protobuf, browser, tell);
tell({ event: "ready" });
for await (const line of createInterface({ input: process.stdin })) request(JSON.parse(line));
process.exit(0);
