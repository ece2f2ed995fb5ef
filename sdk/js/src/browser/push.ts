import { GopushError, wrapError } from "./error.js";
import { authorize } from "./http.js";
import { resolveURL, type Options } from "./options.js";

export interface PushOptions {
  /**
   * The URL at which your site serves the package's service-worker.js, or the registration of your
   * own service worker. The default is "/gopush-worker.js".
   */
  serviceWorker?: string | ServiceWorkerRegistration;
}

const defaultWorker = "/gopush-worker.js";
const ownScope = "gopush-push/";

/** With a worker's scope, this names the item of `localStorage` that has the subscription's user. */
const ownerPrefix = "gopush.push ";

interface PushConfig extends PushOptions {
  /** Resolves when the browser may subscribe. */
  ready: Promise<unknown>;
  /** Returns the ID of the user, or an empty string if it is unknown. */
  findOwner(): string;
  /** Registers a subscription for all keys of the user. */
  register(subscription: PushSubscription): Promise<void>;
}

/** Returns a scope that has no pages, so that the worker does not replace the app's own worker. */
function scopeOf(worker: string): string {
  return new URL(ownScope, new URL(worker, location.href)).href;
}

export async function enablePush(
  options: Options,
  key: string | undefined,
  config: PushConfig,
): Promise<void> {
  const { serviceWorker = defaultWorker, ready, findOwner, register } = config;
  if (!globalThis.PushManager || !navigator.serviceWorker) {
    throw new GopushError("push_failed", "this page has no Web Push");
  }
  // Browsers ask only during a click, so nothing may be awaited before this call.
  if ((await Notification.requestPermission()) !== "granted") {
    throw new GopushError("push_denied", "notifications are not allowed");
  }
  const request = await authorize(options, key);
  const owner = findOwner();
  const { public_key } = await (
    await request(resolveURL(options, "/v1/webpush"))
  )
    .json()
    .catch((error) => {
      throw wrapError("offline", error);
    });
  await ready;
  const subscription = await subscribe(serviceWorker, public_key, owner).catch((error) => {
    throw wrapError("push_failed", error);
  });
  if (key === undefined) return register(subscription);
  await request(pushURL(options, key), { method: "POST", body: JSON.stringify(subscription) });
}

export async function disablePush(
  options: Options,
  key: string,
  { serviceWorker = defaultWorker }: PushOptions,
): Promise<void> {
  const registration =
    typeof serviceWorker === "string"
      ? await navigator.serviceWorker?.getRegistration(scopeOf(serviceWorker))
      : serviceWorker;
  const subscription = await registration?.pushManager?.getSubscription();
  if (!subscription) return;
  const request = await authorize(options, key);
  await request(pushURL(options, key), { method: "DELETE", body: JSON.stringify(subscription) });
}

/**
 * Ends the subscriptions that the package has made for the selected users, and closes their
 * notifications. The node is not asked: it forgets a subscription that the push service refuses.
 */
export async function endPush(isSelected: (owner: string) => boolean): Promise<void> {
  let registrations;
  try {
    registrations = await navigator.serviceWorker.getRegistrations();
  } catch {
    return; // This page cannot have service workers.
  }
  await Promise.all(
    registrations.map(async (registration) => {
      const { scope, pushManager } = registration;
      const isOwnWorker = scope.endsWith(ownScope);
      const owner = withStorage((storage) => storage.getItem(ownerPrefix + scope));
      if ((!isOwnWorker && typeof owner !== "string") || !isSelected(owner ?? "")) return;
      try {
        await (await pushManager.getSubscription())?.unsubscribe();
      } catch (error) {
        // Removing a worker also ends its subscription.
        if (!isOwnWorker || !(await registration.unregister().catch(() => false)))
          throw wrapError("push_failed", error);
      }
      withStorage((storage) => storage.removeItem(ownerPrefix + scope));
      (await registration.getNotifications().catch(() => [])).forEach((notification) =>
        notification.close(),
      );
    }),
  );
}

/** Returns the result of `use`, or undefined if the storage is blocked or full. */
function withStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}

function pushURL(options: Options, key: string): string {
  return resolveURL(options, `/v1/webpush/${encodeURIComponent(key)}`);
}

async function subscribe(
  worker: string | ServiceWorkerRegistration,
  applicationServerKey: string,
  owner: string,
): Promise<PushSubscription> {
  const registration =
    typeof worker === "string"
      ? await navigator.serviceWorker.register(worker, { scope: scopeOf(worker) })
      : worker;
  const starting = registration.installing ?? registration.waiting;
  while (!registration.active && starting && starting.state !== "redundant") {
    await new Promise((resolve) =>
      starting.addEventListener("statechange", resolve, { once: true }),
    );
  }
  const { pushManager, scope } = registration;
  withStorage((storage) => storage.setItem(ownerPrefix + scope, owner));
  const options = { userVisibleOnly: true, applicationServerKey };
  return pushManager.subscribe(options).catch(async (error) => {
    if (error.name !== "InvalidStateError") throw error;
    // The browser has a subscription for an earlier VAPID key.
    await (await pushManager.getSubscription())?.unsubscribe();
    return pushManager.subscribe(options);
  });
}
