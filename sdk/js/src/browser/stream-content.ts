import type { GopushError } from "./error.js";
import { interrupted, type State } from "./live.js";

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

/** The data of a stream between two offsets. The manual's reference of streams has the details. */
export interface Part {
  key: string;
  from?: string;
  to?: string;
  text?: string;
  escaped?: string;
  values?: unknown[];
  more?: boolean;
  end?: StreamEnd;
}

// These patterns match percent-encoded UTF-8.
const unfinishedCharacter = /(%[c-f].|%[ef].%[89ab].|%f.(%[89ab].){2})$/i;
const character = /%[cd].%[89ab].|%e.(%[89ab].){1,2}|%f.(%[89ab].){1,3}|%../gi;

function decodeCharacter(escaped: string): string {
  try {
    return decodeURIComponent(escaped);
  } catch {
    return "\ufffd";
  }
}

/** Content joins the parts of a stream, and reports the resulting states. */
export class Content {
  /** The offset at which the next part must begin. Offsets sort as text. */
  offset = "0000000000000000_0000000000000000";
  wasLive = false;
  readonly #set: (state: StreamState) => void;
  #state?: StreamState;
  #data?: StreamData;
  /** The first bytes of a character that continues in the next part, percent-encoded. */
  #unfinished = "";

  constructor(set: (state: StreamState) => void) {
    this.#set = (state) => set((this.#state = state));
  }

  /** Adds a part that begins at `offset`. */
  add(part: Part): void {
    if (part.to === this.offset && !part.end && this.#state?.status === "live") return;
    const decoded = this.#decode(part);
    const added = part.values ?? (decoded ? [decoded] : []);
    const { chunks = [], text = "" } = this.#data ?? {};
    this.#data = {
      chunks: chunks.concat(added),
      text: text + added.filter((chunk) => typeof chunk === "string").join(""),
    };
    this.offset = part.to!;
    if (part.more) return this.interrupt();
    this.wasLive = true;
    this.#set(
      part.end
        ? { status: "ended", end: part.end, ...this.#data }
        : { status: "live", ...this.#data },
    );
  }

  /** Reports that the content is not up to date, because of the error if there is one. */
  interrupt(error?: GopushError): void {
    this.#set({ ...interrupted(this.wasLive, error), ...this.#data } as StreamState);
  }

  /** Returns the whole characters of a part. React Native has no TextDecoder for that. */
  #decode({ text = "", escaped = "", end }: Part): string {
    const bytes = this.#unfinished + escaped;
    this.#unfinished = text || end ? "" : (unfinishedCharacter.exec(bytes.slice(-9))?.[0] ?? "");
    return (
      bytes.slice(0, bytes.length - this.#unfinished.length).replace(character, decodeCharacter) +
      text
    );
  }
}
