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

/** Returns a scope that has no pages, so that the worker does not replace the app's own worker. */
function scopeOf(worker: string): string {
  return new URL("gopush-push/", new URL(worker, location.href)).href;
}

export async function enablePush(options: Options, key: string, { serviceWorker = defaultWorker }: PushOptions): Promise<void> {
  if (!globalThis.PushManager || !navigator.serviceWorker) {
    throw new GopushError("push_failed", "this page has no Web Push");
  }
  // Browsers ask only during a click, so nothing may be awaited before this call.
  if ((await Notification.requestPermission()) !== "granted") {
    throw new GopushError("push_denied", "notifications are not allowed");
  }
  const request = await authorize(options, key);
  const { public_key } = await (await request(resolveURL(options, "/v1/webpush"))).json();
  const subscription = await subscribe(serviceWorker, public_key).catch((error) => {
    throw wrapError("push_failed", error);
  });
  await request(pushURL(options, key), { method: "POST", body: JSON.stringify(subscription) });
}

export async function disablePush(options: Options, key: string, { serviceWorker = defaultWorker }: PushOptions): Promise<void> {
  const registration = typeof serviceWorker === "string" ? await navigator.serviceWorker?.getRegistration(scopeOf(serviceWorker)) : serviceWorker;
  const subscription = await registration?.pushManager?.getSubscription();
  if (!subscription) return;
  const request = await authorize(options, key);
  await request(pushURL(options, key), { method: "DELETE", body: JSON.stringify(subscription) });
}

function pushURL(options: Options, key: string): string {
  return resolveURL(options, `/v1/webpush/${encodeURIComponent(key)}`);
}

async function subscribe(worker: string | ServiceWorkerRegistration, applicationServerKey: string): Promise<PushSubscription> {
  const registration = typeof worker === "string" ? await navigator.serviceWorker.register(worker, { scope: scopeOf(worker) }) : worker;
  const starting = registration.installing ?? registration.waiting;
  while (!registration.active && starting && starting.state !== "redundant") {
    await new Promise((resolve) => starting.addEventListener("statechange", resolve, { once: true }));
  }
  const { pushManager } = registration;
  const options = { userVisibleOnly: true, applicationServerKey };
  return pushManager.subscribe(options).catch(async (error) => {
    if (error.name !== "InvalidStateError") throw error;
    // The browser has a subscription for an earlier VAPID key.
    await (await pushManager.getSubscription())?.unsubscribe();
    return pushManager.subscribe(options);
  });
}
