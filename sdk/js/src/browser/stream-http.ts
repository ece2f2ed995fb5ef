// This module is loaded only if the client's connection cannot carry a stream. It uses long polls,
// because Server-Sent Events change line ends and characters that are split between two appends.
import { wrapError } from "./error.js";
import { authorize } from "./http.js";
import { backoff } from "./live.js";
import { resolveURL, type Options } from "./options.js";
import type { Content, Part, StreamEnd } from "./stream-content.js";

const requestMilliseconds = 30000; // how long a link may be silent before it counts as dead
const pollMilliseconds = 50; // the pause between two polls, in which further appends gather

function streamURL(options: Options, key: string): string {
  return resolveURL(options, `/v1/stream/${encodeURIComponent(key)}`);
}

export async function stopOverHTTP(options: Options, key: string): Promise<void> {
  const request = await authorize(options, key);
  const attempt = new AbortController();
  const timer = setTimeout(() => attempt.abort(), requestMilliseconds);
  const init = { method: "POST", headers: { "Stream-Stop": "true" }, signal: attempt.signal };
  await request(streamURL(options, key), init).finally(() => clearTimeout(timer));
}

/** Reads a stream until the signal aborts. */
export async function readOverHTTP(
  options: Options,
  key: string,
  content: Content,
  signal: AbortSignal,
): Promise<void> {
  let request: typeof fetch | undefined;
  let attempt: AbortController | undefined;
  signal.addEventListener("abort", () => attempt?.abort());
  // Only a request that follows a successful one waits for data. If it fails, its token may have
  // expired or its poll may have been too long, so the app learns of the failure only if it repeats.
  for (let failures = 1; !signal.aborted;) {
    attempt = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const restartTimer = () => {
      clearTimeout(timer);
      const limit = requestMilliseconds * Math.min(failures || 1, 4);
      timer = setTimeout(() => attempt?.abort(), limit);
    };
    restartTimer();
    try {
      request ??= await authorize(options, key);
      const url = `${streamURL(options, key)}?offset=${content.offset}${failures ? "" : "&live=long-poll"}`;
      const response = await request(url, { signal: attempt.signal });
      await watchBody(response, restartTimer);
      const part = await toPart(key, response);
      if (!signal.aborted) content.add(part);
      failures = 0;
    } catch (cause) {
      request = undefined;
      if (failures++ > 0 && !signal.aborted) content.interrupt(wrapError("offline", cause));
    }
    clearTimeout(timer);
    await new Promise((resolve) =>
      setTimeout(resolve, failures ? backoff(failures - 1) : pollMilliseconds),
    );
  }
}

/** Calls a function for each piece of the body, except in React Native, which hides the pieces. */
async function watchBody(response: Response, onPiece: () => void): Promise<void> {
  const reader = response.body?.getReader && response.clone().body!.getReader();
  while (reader && !(await reader.read()).done) onPiece();
}

async function toPart(key: string, response: Response): Promise<Part> {
  const { headers } = response;
  const to = headers.get("Stream-Next-Offset");
  if (!to) throw new Error(`${key}: the response is not that of a stream`);
  const isJSON = /^application\/json\s*(;|$)/i.test(headers.get("Content-Type") ?? "");
  return {
    key,
    to,
    ...(isJSON
      ? { values: JSON.parse((await response.text()) || "[]") }
      : encode(new Uint8Array(await response.arrayBuffer()))),
    more: !headers.has("Stream-Up-To-Date"),
    end: headers.has("Stream-Closed")
      ? ((headers.get("Stream-Closed-Reason") ?? "complete") as StreamEnd)
      : undefined,
  };
}

function encode(bytes: Uint8Array): Pick<Part, "text" | "escaped"> {
  try {
    return { text: new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes) };
  } catch {
    // A character is split, or the runtime has no TextDecoder.
    return {
      escaped: Array.from(bytes, (byte) => `%${byte.toString(16).padStart(2, "0")}`).join(""),
    };
  }
}
