// Makes the calls that failures_test.go writes to the input, and prints the outcome of each.

import { json } from "node:stream/consumers";
import { BatchError, Gopush, GopushError } from "../../../sdk/js/dist/server/index.js";

const calls = {
  push: (gopush, key, [data]) => gopush.push(key, data),
  unstored: (gopush, key, [data]) => gopush.push(key, data, { expire: 0 }),
  batch: (gopush, key, payloads) => gopush.pushBatch(payloads.map((data) => ({ key, data }))),
  delete: (gopush, key) => gopush.deleteAllMessages(key),
  append: (gopush, key, [data]) => gopush.appendToStream(key, data),
  async write(gopush, key, [data]) {
    const writer = await gopush.createStream(key, { type: "text" });
    await writer.write(data);
    await writer.close();
  },
  ban: (gopush, user) => gopush.revokeUser(user),
};

for (const { call, key, payloads, ...options } of await json(process.stdin)) {
  try {
    const result = await calls[call](new Gopush(options), key, payloads);
    console.log(result?.missing ? `missing ${result.missing.join(" ")}` : "ok");
  } catch (error) {
    if (error instanceof BatchError) {
      const codes = error.results.map((result) => result.error?.code ?? "ok");
      console.log(`${error.code}: ${codes.join(" ")}`);
    } else if (error instanceof GopushError) {
      console.log(error.code);
    } else {
      throw error;
    }
  }
}
