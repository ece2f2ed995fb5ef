package browser

import (
	"net/http"
	"testing"

	"gopush/internal/testkit"
)

// The page of a key says that the key is a stream, and why the stream was closed.
func consoleStream(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	send := func(method, body string, header ...string) {
		t.Helper()
		header = append(header, "Content-Type", "application/json")
		if a := testkit.DoHTTP(t, method, n.AdminURL("/v1/stream/answer"), body, header...); a.Status >= http.StatusMultipleChoices {
			t.Fatalf("%s answers %d %s", method, a.Status, a.Body)
		}
	}
	send("PUT", "")
	send("POST", `{"delta":"Hello"}`)
	p := b.openConsoleTab(t, n.AdminURL("/#/key/answer"))
	p.awaitText(".title", "Stream (open)")
	p.awaitText(".payload", "the stream expires")

	send("POST", "", "Stream-Stop", "true")
	p.openConsole(n.AdminURL("/#/key/answer"))
	p.awaitText(".title", "Stream (stopped)")
	p.awaitText(".hint", "This key is a stream with 17 bytes of application/json. A reader has stopped it.")
	p.awaitList(".messages .text", "delta: Hello")
	p.expectClean(n.AdminURL(""))
}

// The page of a key shows the names of events, as text.
func consoleEventNames(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/orders?tag=event:%3Cb%3Eshipped"), "1"); a.Status != http.StatusOK {
		t.Fatalf("the push answers %d %s", a.Status, a.Body)
	}
	p := b.openConsoleTab(t, n.AdminURL("/#/key/orders"))
	p.awaitList(".messages .event", "<b>shipped")
	p.expectClean(n.AdminURL(""))
}
