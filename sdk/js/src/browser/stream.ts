import { stream, type BackoffOptions } from "@durable-streams/client";
import type { Connection } from "./connection.js";
import { wrapError } from "./error.js";
import { authorize } from "./http.js";
import { backoff, interrupted, type State } from "./live.js";
import { resolveURL, type Options } from "./options.js";

export interface StreamData<T = unknown> {
  /** The values of a JSON stream, or the pieces of a text stream, in order. */
  chunks: T[];
  /** The chunks that are strings, joined. */
  text: string;
}

/** Why a stream has ended: its writer closed it, a reader stopped it, or its writer died. */
export type StreamEnd = "complete" | "stopped" | "abandoned";

export type StreamState<T = unknown> =
  | (State<StreamData<T>> & { end?: undefined })
  | ({ status: "ended"; end: StreamEnd; error?: undefined } & StreamData<T>);

function streamURL(options: Options, key: string): string {
  return resolveURL(options, `/v1/stream/${encodeURIComponent(key)}`);
}

export async function stopStream(options: Options, key: string, _open?: () => Connection): Promise<void> {
  const request = await authorize(options, key);
  await request(streamURL(options, key), { method: "POST", headers: { "Stream-Stop": "true" } });
}

/** Reads a stream from its start until it ends, fails permanently, or the signal aborts. */
export async function readStream(options: Options, key: string, set: (state: StreamState) => void, signal: AbortSignal, _open?: () => Connection): Promise<void> {
  const url = streamURL(options, key);
  let data: StreamData | undefined;
  let offset = "-1";
  let failures = 0;

  /** Reads with one token, and returns at the end of the stream. */
  async function read(request: typeof fetch): Promise<void> {
    // The library would retry without a new token, and without telling the app.
    const backoffOptions = { maxRetries: 0 } as BackoffOptions;
    const response = await stream({ url, offset, signal, backoffOptions, live: "sse", fetch: request, warnOnHttp: false });
    const isJSON = /^application\/json/i.test(response.contentType ?? "");
    try {
      await new Promise<void>((resolve, reject) => {
        response.subscribeText((batch) => {
          // Data that arrives without a new offset is sent again.
          const isNew = batch.offset !== offset && batch.text !== "";
          const chunks: unknown[] = !isNew ? [] : isJSON ? JSON.parse(batch.text) : [batch.text];
          const text = chunks.filter((chunk) => typeof chunk === "string").join("");
          if (isNew || !data) data = { chunks: (data?.chunks ?? []).concat(chunks), text: (data?.text ?? "") + text };
          offset = batch.offset;
          failures = 0;
          set({ status: "live", ...data });
          // The library reads ahead, and may report the end with a batch that is not the last one.
          if (response.streamClosed && response.offset === offset) resolve();
        });
        // The library reports its own end before it has delivered the last batch. If the timer
        // comes first nevertheless, the next attempt reads that batch.
        response.closed.then(() => setTimeout(reject, 1000, "disconnected"), reject);
      });
    } finally {
      response.cancel();
    }
  }

  while (!signal.aborted) {
    failures++;
    try {
      const request = await authorize(options, key);
      if (signal.aborted) return;
      await read(request);
      const { headers } = await request(url, { method: "HEAD", signal });
      return set({ status: "ended", end: (headers.get("Stream-Closed-Reason") ?? "complete") as StreamEnd, ...data! });
    } catch (cause) {
      const error = wrapError("offline", cause);
      // A token that has worked before may have expired, so a refusal counts only if it repeats.
      if (error.temporary || failures > 0) {
        set({ ...interrupted(!!data, error), ...data } as StreamState);
        if (!error.temporary) return;
      }
      await new Promise((resolve) => setTimeout(resolve, backoff(failures)));
    }
  }
}
