import { GopushError } from "./error.js";

/**
 * The state of a live value. The fields of `Data` are undefined until they are loaded, so a failure
 * never looks like an empty list. They keep their last values while the status is "reconnecting"
 * or "failed".
 */
export type State<Data = unknown> =
  | ({ status: "live"; error?: undefined } & Data)
  | ({ status: "loading" | "reconnecting"; error?: GopushError } & Partial<Data>)
  | ({ status: "failed"; error: GopushError } & Partial<Data>);

/** A value that stays up to date while at least one function watches it. */
export interface Live<S> {
  /** The current state. Each change replaces the object, so `===` detects changes. */
  readonly state: S;
  /** Calls the listener now and after each change, until the returned function is called. */
  watch: (listener: (state: S) => void) => () => void;
}

/** The live values of one client. The client restarts all of them when it reconnects or closes. */
export interface Scope {
  /** The reason why the values must not start. With a temporary error, they stay "loading". */
  error?: GopushError;
  /** Maps the function that restarts a watched value to the function that only clears it. */
  values: Map<() => void, () => void>;
}

export const loading = { status: "loading" } as const;

export function closedError(): GopushError {
  return new GopushError("closed", "the client is closed");
}

/** Returns the state of a value that is not up to date, because of the error if there is one. */
export function interrupted(wasLoaded: boolean, error?: GopushError): State {
  if (error && !error.temporary) return { status: "failed", error };
  return { status: wasLoaded ? "reconnecting" : "loading", error };
}

/** Calls a function of the app. An exception is reported as uncaught, and disturbs nothing else. */
export function callSafely(callback: () => void): void {
  try {
    callback();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}

/** Returns the milliseconds to wait after a number of failures in a row. */
export function backoff(failures: number): number {
  return Math.min(250 * 2 ** failures, 10000) * (0.5 + Math.random() / 2);
}

/**
 * Creates a live value. The first watcher calls `start`, which reports states with `set`. The
 * signal aborts when the last watcher has left.
 */
export function createLive<S>(
  scope: Scope,
  start: (set: (state: S) => void, signal: AbortSignal) => void,
): Live<S> {
  const listeners = new Set<(state: S) => void>();
  let state = loading as S;
  let running: AbortController | undefined;

  const notify = () => listeners.forEach((listener) => callSafely(() => listener(state)));

  function clear() {
    running?.abort();
    state = (
      scope.error && !scope.error.temporary ? interrupted(false, scope.error) : loading
    ) as S;
  }

  function restart() {
    clear();
    const { signal } = (running = new AbortController());
    notify();
    if (scope.error || signal.aborted) return;
    start((next) => {
      if (signal.aborted || next === state) return;
      state = next;
      notify();
    }, signal);
  }

  return {
    get state() {
      return state;
    },
    watch(listener) {
      if (listeners.size === 0) {
        scope.values.set(restart, clear);
        restart();
      }
      // The wrapper lets the same function watch twice, and passes each state only once.
      let last: S | undefined;
      const entry = (next: S) => next !== last && listener((last = next));
      listeners.add(entry);
      callSafely(() => entry(state));
      return () => {
        if (!listeners.delete(entry) || listeners.size > 0) return;
        scope.values.delete(restart);
        running?.abort();
        state = loading as S;
      };
    },
  };
}
