export function listen<E extends Event>(type: string, listener: (event: E) => void): void {
  window.addEventListener(type, listener as EventListener, { capture: true, passive: true });
}

/** Runs a function that uses a storage. It returns undefined if that storage is denied or full. */
export function tryStorage<T>(use: () => T): T | undefined {
  try {
    return use();
  } catch {
    return undefined;
  }
}
