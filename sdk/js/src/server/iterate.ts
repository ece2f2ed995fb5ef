import { abortable } from "./wait.js";

export type Source<T> = AsyncIterable<T> | Iterable<T> | ReadableStream<T>;

/**
 * Yields the values of a source. If the signal aborts, it throws at once, even while the source is
 * silent. A source that was not read to its end is cancelled.
 */
export async function* iterate<T>(source: Source<T>, signal?: AbortSignal): AsyncGenerator<T> {
  const iterator = toIterator(source);
  try {
    for (;;) {
      const { done, value } = await abortable(iterator.next(), signal);
      if (done) return;
      yield value;
    }
  } finally {
    // A generator returns only after its current step, so do not wait for it.
    iterator.return?.().catch(() => {});
  }
}

function toIterator<T>(source: Source<T>): AsyncIterator<T> {
  if (typeof source !== "object" || !("getReader" in source)) return delegate(source);
  // Unlike the stream's own iterator, a reader can cancel while a read is waiting.
  const reader = source.getReader();
  return {
    next: () => reader.read() as Promise<IteratorResult<T>>,
    return: async () => ({ done: true, value: await reader.cancel() }),
  };
}

async function* delegate<T>(source: AsyncIterable<T> | Iterable<T>) {
  yield* source;
}
