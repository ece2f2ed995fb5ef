// These are the differences between runtimes that matter when calls share something.

/** A Context runs functions with the values of AsyncLocalStorage that were set at its creation. */
export interface Context {
  runInAsyncScope<T>(run: () => T): T;
}

const { Deno, navigator, process } = globalThis as {
  Deno?: { permissions: { querySync(permission: object): { state: string } } };
  navigator?: { userAgent?: string };
  process?: {
    env?: Record<string, string>;
    versions?: { node?: string };
    getBuiltinModule?(name: string): { AsyncResource: new (type: string) => Context };
  };
};

/**
 * A Cloudflare Worker drops the timers and the I/O of a request that has ended. A call must
 * therefore never wait for anything that another request has started.
 */
export const isWorker = navigator?.userAgent === "Cloudflare-Workers";

/** Whether Next.js runs this code to render pages in advance. */
export const isNextBuild = readVariable("NEXT_PHASE") === "phase-production-build";

/** Returns an environment variable, or undefined if the program may not read it. */
function readVariable(variable: string): string | undefined {
  try {
    // In a terminal, Deno would stop and ask for a missing permission.
    const permission = Deno?.permissions.querySync({ name: "env", variable });
    return permission && permission.state !== "granted" ? undefined : process?.env?.[variable];
  } catch {
    return undefined;
  }
}

// An import would fail in a runtime without the modules of Node.js. In the edge runtime of Next.js,
// getBuiltinModule exists but throws.
const asyncHooks = process?.versions?.node && process.getBuiltinModule?.("node:async_hooks");

/** Returns the current context, or undefined if the runtime gives no access to it. */
export function captureContext(): Context | undefined {
  return asyncHooks ? new asyncHooks.AsyncResource("gopush") : undefined;
}

/**
 * Returns a context without values. No runtime has an API for that, so this deletes the private
 * field in which Node.js keeps them. In other runtimes, the result is the current context.
 */
export function emptyContext(): Context | undefined {
  const context = captureContext();
  if (!context) return undefined;
  for (const field of Object.getOwnPropertySymbols(context)) {
    if (field.description === "context_frame") Reflect.deleteProperty(context, field);
  }
  return context;
}
