import { wrapError, type GopushError } from "./error.js";
import { backoff, interrupted, loading, type State } from "./live.js";

/** The milliseconds between two loads, which limit the requests that a busy key causes. */
const loadInterval = 200;

/**
 * Returns the milliseconds to wait after the node has failed a number of loads in a row. An
 * overloaded node fails the loads of many pages at once, so their retries must be far apart. With
 * a limit of 15 seconds, the retries alone could keep a slow store from recovering.
 */
function spread(failures: number): number {
  return loadInterval + Math.random() * Math.min(2000 * 2 ** failures, 60000);
}

/**
 * A Replica keeps a copy of a remote value up to date. It loads the value only while the key is
 * subscribed, and applies the changes that arrive during a load to the result too. So no change is
 * lost, but a change may be applied to a value that already contains it.
 */
export class Replica<Value> {
  #value?: Value;
  #keyState: State = loading;
  #error?: GopushError;
  /** Whether the value may lack changes until the next complete load. */
  #isStale = true;
  #next?: "complete" | "partial";
  /** The changes since the start of the load. It is undefined while no load is in progress. */
  #changes?: Array<(value: Value) => Value>;
  #timer?: ReturnType<typeof setTimeout>;
  #failures = 0;
  readonly #load: (previous: Value | undefined, isComplete: boolean) => Promise<Value>;
  readonly #report: (state: State, value?: Value) => void;
  readonly #signal: AbortSignal;

  constructor(
    load: (previous: Value | undefined, isComplete: boolean) => Promise<Value>,
    report: (state: State, value?: Value) => void,
    signal: AbortSignal,
  ) {
    this.#load = load;
    this.#report = report;
    this.#signal = signal;
  }

  get isStale(): boolean {
    return this.#isStale;
  }

  get isLoading(): boolean {
    return !!this.#changes;
  }

  get value(): Value | undefined {
    return this.#value;
  }

  /** Records the state of the key. If changes may have been missed, the value is loaded again. */
  setKeyState(state: State, mayHaveMissed: boolean): void {
    this.#keyState = state;
    if (state.status === "live") {
      // A load from before the interruption is given up, because it may wait on a dead link.
      this.#isStale ||= mayHaveMissed || !!this.#changes;
      this.#changes = undefined;
      if (this.#isStale) this.#next = "complete";
      this.#resume();
    }
    this.#publish();
  }

  /** Loads the value again. The load function may keep parts of it unless `isComplete` is set. */
  refresh(isComplete: boolean): void {
    this.#next = isComplete ? "complete" : (this.#next ?? "partial");
    if (this.#timer === undefined) void this.#run();
  }

  apply(change: (value: Value) => Value): void {
    this.#changes?.push(change);
    if (this.#value === undefined) return;
    try {
      this.#value = change(this.#value);
    } catch (error) {
      this.#fail(error);
      this.refresh(true);
    }
    this.#publish();
  }

  #resume(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    void this.#run();
  }

  async #run(): Promise<void> {
    if (!this.#next || this.#changes || this.#keyState.status !== "live" || this.#signal.aborted)
      return;
    const isComplete = this.#isStale || this.#next === "complete";
    const changes: Array<(value: Value) => Value> = (this.#changes = []);
    let delay = loadInterval;
    this.#next = undefined;
    try {
      const loaded = await this.#load(this.#value, isComplete);
      if (this.#changes !== changes) return;
      this.#value = changes.reduce<Value>((value, change) => change(value), loaded);
      this.#isStale &&= this.#next === "complete";
      this.#error = undefined;
      this.#failures = 0;
    } catch (error) {
      if (this.#changes !== changes) return;
      const { temporary, code } = this.#fail(error);
      if (temporary) this.#next = "complete";
      // Only the app's own load function fails with the code "load_failed".
      delay = (code === "load_failed" ? backoff : spread)(this.#failures++);
    }
    this.#changes = undefined;
    this.#timer = setTimeout(() => this.#resume(), delay);
    this.#publish();
  }

  #fail(cause: unknown): GopushError {
    this.#isStale = true;
    return (this.#error = wrapError("load_failed", cause));
  }

  #publish(): void {
    const { status, error } = this.#keyState;
    const isLive = status === "live" && !this.#isStale;
    this.#report(
      isLive ? this.#keyState : interrupted(this.#value !== undefined, error ?? this.#error),
      this.#value,
    );
  }
}
