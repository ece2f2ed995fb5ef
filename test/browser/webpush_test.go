package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"gopush/internal/testkit"
)

// pushEventShim lets a page deliver a push event to the service worker, and answers with the
// notification that the worker shows. As on iOS, the worker must first close an earlier one.
const pushEventShim = `
self.addEventListener("message", ({ data, source }) => {
  let closed;
  self.registration.getNotifications = async ({ tag }) => [{ close: () => (closed = tag) }];
  self.registration.showNotification = async (title, { body, tag }) =>
    source.postMessage(closed === tag ? [title, body, tag].join("|") : "a second notification");
  const event = new PushEvent("push", { data });
  event.waitUntil = () => {};
  self.dispatchEvent(event);
});`

// The test replaces the functions with which the browser would contact its real push service.
func TestDocsWebPush(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		worker := testkit.DocsBlock(t, "docs/features/webpush.md", "js sw") + pushEventShim
		site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			content := "<!doctype html><title>Web Push</title>"
			if r.URL.Path == "/sw.js" {
				w.Header().Set("Content-Type", "text/javascript")
				content = worker
			}
			_, _ = io.WriteString(w, content)
		}))
		defer site.Close()
		service := testkit.StartPushService(t, nil)
		n, subscription := testkit.StartNode(t, service.Flags()...), service.NewBrowser()
		p := b.browse(t, site.URL)
		p.evaluate(fmt.Sprintf(`(async () => {
			Notification.requestPermission = async () => "granted";
			PushManager.prototype.subscribe = async () => (%s);
			%s
			await enableNotifications(%s, "inbox:42", %s);
			return "done";
		})()`, subscription.JSON(), testkit.DocsBlock(t, "docs/features/webpush.md", "js page"), quoteJS(n.PublicURL("")), quoteJS(n.RegisterToken("inbox:42", `{"user":"42"}`))))

		n.PushID("inbox:42", `{"title":"Ann","body":"Hello"}`, "?wake_after=1")
		got := p.evaluate(fmt.Sprintf(`new Promise(async (resolve) => {
			navigator.serviceWorker.onmessage = (event) => resolve(event.data);
			(await navigator.serviceWorker.ready).active.postMessage(%s);
		})`, quoteJS(subscription.Await(1)[0].Text)))
		if want := "Ann|Hello|inbox:42"; got != want {
			t.Errorf("the service worker shows %q, want %q", got, want)
		}
	})
}
