import { DurableStream, IdempotentProducer } from "@durable-streams/client";
import { toJSON } from "./encoding.js";
import { GopushError } from "./errors.js";
import { type Source, iterate } from "./iterate.js";
import type { Transport } from "./transport.js";
import { sleep } from "./wait.js";

/** How a stream has ended: its writer has closed it, or somebody has stopped it before that. */
export type StreamEnd = "closed" | "stopped";

export const contentTypes = { json: "application/json", text: "text/plain; charset=utf-8" };

const watchMilliseconds = 1000; // how often a silent writer asks whether the stream was stopped
const appendBytes = 16 << 10; // the size at which joined chunks are sent without further waiting
const maxQueuedAppends = 16; // with more appends in the queue, write waits

// After these errors, the writer's stream has already ended, or another one has taken its key.
const endedCodes = /^(stream_(closed|stopped|abandoned|not_found|deleted)|content_type)$/;

/**
 * StreamWriter appends to a stream. It joins small chunks, and stores each chunk once and in order,
 * even if a response is lost or a node dies.
 */
export class StreamWriter<T> {
  readonly #transport: Transport;
  readonly #path: string;
  readonly #isText: boolean;
  readonly #interval: number; // the milliseconds for which a chunk waits for further chunks
  readonly #producer: IdempotentProducer;
  readonly #failure = new AbortController(); // aborts when the stream takes no more appends
  #sending: Promise<void> | undefined; // runs while chunks are not yet stored
  #hurry = new AbortController(); // aborts when somebody waits for #sending
  #stopping: Promise<unknown> | undefined; // tells the node that the writer has given up
  #closing: Promise<StreamEnd> | undefined;
  #isWatched = false;
  #highSurrogate = ""; // the first half of a character whose second half is in the next chunk

  /** @internal */
  constructor(
    transport: Transport,
    path: string,
    type: keyof typeof contentTypes,
    interval: number,
  ) {
    this.#interval = interval;
    this.#transport = transport;
    this.#path = path;
    this.#isText = type === "text";
    // The transport chooses the node, so the host in this URL is never used.
    const url = `http://gopush.invalid${path}`;
    const stream = new DurableStream({ url, contentType: contentTypes[type] });
    this.#producer = new IdempotentProducer(stream, crypto.randomUUID(), {
      fetch: (_, init) => this.#request(init ?? {}),
      signal: this.#failure.signal,
      maxInFlight: 1,
      maxBatchBytes: appendBytes,
      // The producer's timer would queue small appends faster than a distant node accepts them.
      // So #send decides when to append, and joins all chunks that arrive during a request.
      lingerMs: 2 ** 31 - 1,
    });
  }

  /**
   * Aborts when a reader stops the stream, or when writing fails. Its reason is a GopushError. Pass
   * it to the work that produces the chunks.
   */
  get signal(): AbortSignal {
    if (!this.#isWatched) void this.#watch();
    return this.#failure.signal;
  }

  /**
   * Queues a chunk. It waits only while much data is queued. It throws a GopushError if the stream
   * has ended, with the code "stream_stopped" after a stop.
   */
  async write(chunk: T): Promise<void> {
    if (this.#failure.signal.aborted) return this.flush();
    if (this.#closing) throw new GopushError("stream_closed", "the writer has closed the stream");
    this.#queue(this.#isText ? this.#wholeCharacters(chunk) : toJSON(chunk));
    if (this.#producer.inFlightCount > maxQueuedAppends) await this.flush();
  }

  /** Waits until all queued chunks are stored. It throws as write does. */
  async flush(): Promise<void> {
    if (this.#sending) this.#hurry.abort();
    await this.#sending;
    await this.#stopping;
    this.#failure.signal.throwIfAborted();
  }

  /** Stores the queued chunks and closes the stream. A stop is a result, and not an error. */
  close(): Promise<StreamEnd> {
    return (this.#closing ??= this.#close());
  }

  /**
   * Gives up: stores the queued chunks and stops the stream, so that readers do not take the data
   * for complete. It never throws, and leaves a stream that has ended as it is.
   */
  async stop(): Promise<void> {
    await (this.#closing ?? this.flush()).catch(() => {});
    if (this.#closing || this.#failure.signal.aborted) return;
    this.#stopping = this.#sendStop();
    this.#failure.abort(endedError("stopped"));
    await this.#stopping;
  }

  /**
   * Writes all chunks of a source, and closes the stream. If a reader stops the stream, it cancels
   * the source. If the source throws, it stops the stream, so that readers do not take the data for
   * complete, and throws that error.
   */
  async writeAll(source: Source<T>): Promise<StreamEnd> {
    try {
      for await (const chunk of iterate(source, this.signal)) await this.write(chunk);
    } catch (error) {
      if (!this.#failure.signal.aborted) {
        await this.stop();
        throw error;
      }
    }
    return this.close();
  }

  #wholeCharacters(chunk: unknown): string {
    if (typeof chunk !== "string") throw new TypeError("gopush: a text stream takes only strings");
    const text = this.#highSurrogate + chunk;
    this.#highSurrogate = /[\ud800-\udbff]/.test(text.slice(-1)) ? text.slice(-1) : "";
    return text.slice(0, text.length - this.#highSurrogate.length);
  }

  #queue(data: string): void {
    if (data === "") return;
    // A large chunk gets an append of its own, so that joining cannot exceed max_message_bytes.
    if (data.length > appendBytes) void this.#producer.flush();
    this.#producer.append(data);
    this.#sending ??= this.#send();
  }

  async #send(): Promise<void> {
    do {
      await sleep(this.#interval, this.#hurry.signal).catch(() => {});
      await this.#producer.flush();
    } while (this.#producer.pendingCount > 0);
    this.#sending = undefined;
    this.#hurry = new AbortController();
  }

  async #close(): Promise<StreamEnd> {
    try {
      if (!this.#failure.signal.aborted) this.#queue(this.#highSurrogate);
      await this.flush();
      await this.#producer.close();
      return "closed";
    } catch (error) {
      if (error instanceof GopushError && error.code === "stream_stopped") return "stopped";
      throw error;
    }
  }

  /** Stops the stream with retries, as far as that is possible. */
  async #sendStop(): Promise<void> {
    const call = { method: "POST", path: this.#path, headers: { "Stream-Stop": "true" } };
    await this.#transport.send(call).catch(() => {});
  }

  /** Sends a request with retries. A failure is final, because later chunks would leave a gap. */
  async #request({ method = "POST", headers, body }: RequestInit): Promise<Response> {
    const call = { method, path: this.#path, headers, body, signal: this.#failure.signal };
    try {
      const answer = await this.#transport.send(call);
      return new Response(null, answer);
    } catch (error) {
      if (!this.#failure.signal.aborted && !endedCodes.test(Object(error).code)) {
        this.#stopping = this.#sendStop();
      }
      this.#failure.abort(error);
      await this.#stopping; // A serverless function may be frozen as soon as it has the error.
      throw error;
    }
  }

  /** Notices the end of the stream while there are no appends that would report it. */
  async #watch(): Promise<void> {
    this.#isWatched = true;
    const isOpen = () => !this.#closing && !this.#failure.signal.aborted;
    const interval = Math.max(watchMilliseconds, this.#interval);
    for (await pause(interval); isOpen(); await pause(interval)) {
      if (this.#sending) continue;
      try {
        const { headers } = await this.#transport.attempt({ method: "HEAD", path: this.#path });
        if (headers.has("Stream-Closed") && isOpen()) {
          this.#failure.abort(endedError(headers.get("Stream-Closed-Reason")));
        }
      } catch (error) {
        const status = error instanceof GopushError ? error.status : undefined;
        if (status === 401 || status === 403) return; // The API key may only push.
        if ((status === 404 || status === 410) && isOpen()) {
          this.#failure.abort(new GopushError("stream_not_found", "the stream was deleted"));
        }
      }
    }
  }
}

/** Waits for the next check of a stream, without keeping a process of Node.js alive. */
function pause(milliseconds: number): Promise<void> {
  return new Promise((resolve) => Object(setTimeout(resolve, milliseconds)).unref?.());
}

/** Returns the error for a closed stream, given the header Stream-Closed-Reason. */
function endedError(reason: string | null): GopushError {
  const end = reason === "stopped" || reason === "abandoned" ? reason : "closed";
  return new GopushError(`stream_${end}`, `the stream was ${end}`);
}
