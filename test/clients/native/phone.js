// Runs a bundle of app.js against a node. This file replaces the native half of React Native.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { runInNewContext } from "node:vm";
import WebSocket from "ws";
import { createBackend, eventually } from "../sdk/support.js";

const [bundle, url, adminURL, secret] = process.argv.slice(2);
const backend = createBackend(adminURL, secret);
const sockets = new Map();
let refusals = 0; // the number of further WebSockets that a proxy refuses
const emit = (name, event) => phone.__rctDeviceEventEmitter.emit(name, event);
const emitter = { addListener() {}, removeListeners() {} };

// There is no module for HTTP, so the package must do everything over its WebSocket.
const modules = {
  AppState: { ...emitter, getConstants: () => ({ initialAppState: "active" }), getCurrentAppState() {} },
  PlatformConstants: { getConstants: () => ({}) },
  WebSocketModule: {
    ...emitter,
    connect(address, protocols, options, id) {
      if (refusals-- > 0) return void setTimeout(() => emit("websocketFailed", { id, message: "Expected HTTP 101 response" }));
      sockets.set(id, new WebSocket(address, { origin: url })
        .on("open", () => emit("websocketOpen", { id }))
        .on("message", (data) => emit("websocketMessage", { id, type: "text", data: String(data) }))
        .on("close", (code, reason) => emit("websocketClosed", { id, code, reason: String(reason) }))
        .on("error", ({ message }) => emit("websocketFailed", { id, message })));
    },
    send: (text, id) => sockets.get(id).send(text),
    close: (code, reason, id) => sockets.get(id).close(code, reason),
  },
};

// A phone has these globals without the bundle. It has no TextDecoder, crypto or ReadableStream.
const phone = {
  console, setTimeout, clearTimeout, setInterval, clearInterval, setImmediate, queueMicrotask, performance, atob, btoa, TextEncoder,
  RN$Bridgeless: true,
  nativeModuleProxy: modules,
  __turboModuleProxy: (name) => modules[name],
};
runInNewContext(readFileSync(bundle, "utf8"), phone);
assert.equal(runInNewContext(`new URL("http://example.com/a/../b").href`, phone), "http://example.com/a/../b", "the URL is not React Native's");
assert.deepEqual(Object.values(phone.app).map((value) => typeof value), ["function", "function", "function"]);

// The delays are so long that only the return to the foreground can make the client reconnect.
const hour = 3600000;
const centrifuge = { timeout: hour, minReconnectDelay: hour, maxReconnectDelay: hour, maxServerPingDelay: hour };
const client = phone.app.connect({ url, centrifuge, device: true, token: () => backend.signToken("zoë") });
client.setUser("zoë");
await backend.createStream("answer:text", { type: "text" });
await backend.createStream("answer:json");
const values = [client.inbox("inbox:#zoë"), client.feed("room:1"), client.presence("room:1"), client.stream("answer:text"), client.stream("answer:json")];
values.forEach((value) => value.watch(() => {}));

const describe = ({ state: { status, error, end, messages, users, text } }) =>
  `${end ?? error?.code ?? status} ${messages?.map(({ data }) => data) ?? users?.map(({ user }) => user) ?? text ?? ""}`.trim();
const expect = (...want) => eventually(() => assert.deepEqual(values.map(describe), want));
const setAppState = (...states) => states.forEach((app_state) => emit("appStateDidChange", { app_state }));

async function write(text) {
  await backend.push("inbox:#zoë", text);
  await backend.appendText("answer:text", text);
  await backend.appendToStream("answer:json", text);
}

await expect("live", "live", "live zoë", "live", "live");
await write("ö😀");
await client.publish("room:1", "hi");
await expect("live ö😀", "live hi", "live zoë", "live ö😀", "live ö😀");

setAppState("inactive", "active");
assert.equal(sockets.size, 1, "a dialog of the system has caused a reconnect");

// The system ends the socket of a suspended app without telling the app.
setAppState("inactive", "background");
sockets.forEach((socket) => socket.removeAllListeners().terminate());
await write("b");
setAppState("inactive", "active");
assert.deepEqual(values.filter(({ state }) => state.status === "live"), []);
await expect("live b,ö😀", "live hi", "live zoë", "live ö😀b", "live ö😀b");

// This time the app is told, and waits for its next attempt.
setAppState("background");
sockets.forEach((socket) => socket.terminate());
await eventually(() => assert.equal(values[0].state.status, "reconnecting"));
setAppState("active");
await values[3].stop();
await expect("live b,ö😀", "live hi", "live zoë", "stopped ö😀b", "live ö😀b");

client.setUser("ben");
await expect(...values.map(() => "token_failed"));
await client.signOut();
await expect(...values.map(() => "unauthorized"));
assert.equal(sockets.size, 3);

// React Native's fetch cannot stream, so the client keeps to WebSocket, even if Expo has added streams.
const requests = [];
Object.assign(phone, { ReadableStream, TextDecoder });
refusals = 3;
const { connection } = phone.app.connect({
  url,
  token: () => backend.signToken("zoë"),
  centrifuge: { timeout: hour, minReconnectDelay: 10, maxReconnectDelay: 20, fetch: (url) => requests.push(url) },
});
connection.watch(() => {});
await eventually(() => assert.equal(connection.state.status, "live"));
assert.deepEqual(requests, []);
process.exit();
