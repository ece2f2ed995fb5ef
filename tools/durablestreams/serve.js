#!/usr/bin/env node
// Runs the reference server of Durable Streams for "gopush-bench streams". The only argument is a
// JSON file with the port and the directory of the data.
import { readFileSync } from "node:fs";
import { DurableStreamTestServer, FileBackedStreamStore } from "@durable-streams/server";

const { port, dataDir } = JSON.parse(readFileSync(process.argv[2], "utf8"));
const server = new DurableStreamTestServer({ port });
// By default, the store keeps 100 files open, and appends fail when more streams are written at
// once. The server has no option for that limit, so it gets a store that is made here.
server.store = new FileBackedStreamStore({ dataDir, maxFileHandles: 5000 });
await server.start();
