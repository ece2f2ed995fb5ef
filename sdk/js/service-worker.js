// This service worker shows gopush's Web Push notifications. Serve it as /gopush-worker.js, or load
// it into your own service worker with importScripts.

self.addEventListener("push", (event) => {
  // The member "msg" is missing if the message is too large for a notification.
  const { key, id, msg, tag = key } = event.data.json();
  const {
    title = "New message",
    body,
    text = typeof body === "string" ? body : "",
    icon,
    url,
  } = typeof msg === "string" ? { text: msg } : (msg ?? {});
  // Safari withdraws the permission unless every push shows a notification. The tag makes the
  // notification replace the previous one of its key, or in an inbox, of its message.
  const options = {
    body: text,
    icon: ownURL(icon),
    tag,
    renotify: true,
    data: { key, id, url: ownURL(url) },
  };
  event.waitUntil(replaceNotification(title, options));
});

self.addEventListener("notificationclick", (event) => {
  if (!event.notification.data?.key) return; // The app's own code has shown this notification.
  event.notification.close();
  event.waitUntil(showPage(event.notification.data.url));
});

/** On iOS, a notification does not replace one with the same tag by itself. */
async function replaceNotification(title, options) {
  const previous = await self.registration.getNotifications({ tag: options.tag });
  for (const notification of previous) notification.close();
  await self.registration.showNotification(title, options);
}

/** Returns the absolute URL, unless it leads to another site. Clients may have written the URL. */
function ownURL(url) {
  try {
    const { origin, href } = new URL(url, self.location.origin);
    return url && origin === self.location.origin ? href : undefined;
  } catch {
    return undefined;
  }
}

/** Focuses a page that shows the URL, or opens one. Without a URL, any page of the site will do. */
async function showPage(url) {
  const pages = await self.clients.matchAll({ type: "window", includeUncontrolled: true });
  const page = pages.find((candidate) => !url || candidate.url === url);
  await (page ? page.focus() : self.clients.openWindow(url ?? "/"));
}
