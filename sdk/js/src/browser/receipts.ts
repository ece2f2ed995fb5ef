import type { GopushError } from "./error.js";
import type { State } from "./live.js";
import { toOffset } from "./message.js";
import { warn } from "./warnings.js";

/** The milliseconds between two receipts of a key, as between the node's pings. */
const pause = 1000;

/** The node's request for the receipts of a subscription. It precedes the subscription's start. */
export interface ReceiptsNotice {
  key: string;
  device: string;
  /** Whether subscriptions begin at the position of the device, which is not so for "default". */
  resumes?: boolean;
  /** The offset that acknowledges the gap with which the subscription begins. */
  gap?: number;
}

/** The part of a connection that its receipts use. */
interface ReceiptsConnection {
  readonly state: State;
  rpc<T>(method: string, data: unknown, kind: "load"): Promise<T>;
}

/**
 * Receipts acknowledges the messages of one key that listeners have got.
 *
 * Usually a pong acknowledges the messages of all keys. That is wrong for a subscription that can
 * lack a listener of messages: one that the node has made, or one that only follows presence. The
 * node therefore leaves their receipts to the client.
 *
 * A message without a listener is dropped, and sets `isBehind`. The next listener then reads the
 * stored messages after the position of the device.
 */
export class Receipts {
  /** Whether the node has made the subscription, which thus outlasts the key's listeners. */
  isServerSide = false;
  /** Whether the device lacks messages that the subscription will not deliver again. */
  isBehind = false;
  readonly #connection: ReceiptsConnection;
  #notice: ReceiptsNotice;
  /** The offset of the last message that a listener has got. */
  #message = 0;
  /** The offset at the end of the last gap of which a listener has learned. */
  #gap = 0;
  /** The highest offset that the node has accepted or refused for good. */
  #settled = 0;
  #isSending = false;
  #hasWarned = false;

  constructor(connection: ReceiptsConnection, notice: ReceiptsNotice) {
    this.#connection = connection;
    this.#notice = notice;
  }

  /** Continues with a new subscription. */
  renew(notice: ReceiptsNotice): void {
    this.#notice = notice;
  }

  /**
   * Is called when a subscription has begun. `hasListener` says whether a listener is ready for its
   * messages.
   */
  noteStart(hasListener: boolean): void {
    const { gap } = this.#notice;
    if (gap && hasListener) this.#gap = gap;
    if (gap && !hasListener) this.#fallBehind();
    void this.#send();
  }

  /** Is called for each message of the subscription that may be stored. */
  noteMessage(offset: number, hasListener: boolean): void {
    if (hasListener) this.noteDelivered(offset);
    else this.#fallBehind();
  }

  /** Acknowledges a message that a listener has got, and all earlier ones. */
  noteDelivered(offset: number): void {
    this.#message = Math.max(this.#message, offset);
    void this.#send();
  }

  /** Is called when a listener has read the history up to the key's position. */
  noteCaughtUp(position: number): void {
    this.isBehind = false;
    this.#gap = Math.max(this.#gap, position);
    void this.#send();
  }

  /** Returns the offset after which the device lacks messages. Another tab may have moved it. */
  async loadPosition(): Promise<number> {
    const { acknowledged } = await this.#call();
    return Math.max(toOffset(acknowledged), this.#message);
  }

  #fallBehind(): void {
    this.isBehind = !!this.#notice.resumes;
  }

  async #send(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    // The first wait lets one receipt cover the messages that arrive together.
    for (await wait(0); this.#connection.state.status === "live"; await wait(pause)) {
      // The message comes first, because the node may refuse an offset that no message has had.
      const id = [this.#message, this.#gap].find((offset) => offset > this.#settled);
      if (!id) break;
      const isForMessage = id === this.#message;
      try {
        await this.#call({ id, auto: true });
      } catch (cause) {
        const error = cause as GopushError;
        if (error.temporary) continue;
        if (isForMessage) this.#warnOfRefusal(error);
      }
      this.#settled = id;
    }
    this.#isSending = false;
  }

  /** Logs the first refusal. A call also fails if the connection ends, which its state reports. */
  #warnOfRefusal(error: GopushError): void {
    if (this.#hasWarned || this.#connection.state.status !== "live") return;
    this.#hasWarned = true;
    warn(this.#notice.key, `the node has refused a receipt: ${error.message}`);
  }

  #call(receipt?: { id: number; auto: true }): Promise<{ acknowledged: string }> {
    // Without a device, the call would mark the messages as read.
    const { key, device } = this.#notice;
    return this.#connection.rpc("gopush.ack", { key, device, ...receipt }, "load");
  }
}

function wait(milliseconds: number): Promise<void> {
  return new Promise((resolve) => {
    // A closed client must not keep Node.js running.
    (setTimeout(resolve, milliseconds) as { unref?(): void }).unref?.();
  });
}
