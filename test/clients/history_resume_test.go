package clients

import (
	"net/http"
	"testing"

	"gopush/internal/testkit"
)

func TestHistorySettingAlsoLimitsResuming(t *testing.T) {
	t.Parallel()
	n := startPageNode(t, "--namespace", `[
		{"prefix":"", "subscribe":"users"},
		{"prefix":"meeting:", "history":"nobody"},
		{"prefix":"meeting:open:", "resume":"always"},
		{"prefix":"listed:", "history":"token"}]`)

	for key, mayResume := range map[string]bool{"chat": true, "meeting:1": false, "meeting:open:1": true, "listed:1": true, "listed:2": false} {
		n.Push(key, `"old"`, "")
		path := "/v1/sub/" + key + "?token=" + signPageToken("42", "listed:1")
		if mayResume {
			testkit.OpenStream(t, n.Public[0], path+"&after=0").Expect(key, `"old"`)
			continue
		}

		if got := testkit.DoHTTP(t, "GET", n.PublicURL(path+"&after=0"), ""); got.Status != http.StatusForbidden {
			t.Errorf("resuming in %s gets the status %d, want 403", key, got.Status)
		}
		present := testkit.OpenStream(t, n.Public[0], path)
		n.Push(key, `"new"`, "")
		present.Expect(key, `"new"`)
	}
}

func TestEventSourceReconnectsWhereItMayNotResume(t *testing.T) {
	t.Parallel()
	n := startPageNode(t, "--namespace", `[{"prefix":"", "subscribe":"everybody"}, {"prefix":"meeting:", "history":"nobody"}]`)
	const path = "/v1/sub?key=meeting:1&key=chat"
	position := testkit.OpenStream(t, n.Public[0], path, "Accept", testkit.EventStreamType).ReadStart()
	n.Push("meeting:1", `"hidden"`, "")
	n.Push("chat", `"missed"`, "")

	events := testkit.OpenStream(t, n.Public[0], path, "Accept", testkit.EventStreamType, "Last-Event-ID", position)
	events.ReadStart()
	events.ExpectLine("event: gap")
	if m := events.Next(); !m.Gap || m.Key != "meeting:1" {
		t.Fatalf("got %+v, want a gap notice for meeting:1", m)
	}
	events.Line() // the event's ID
	events.Expect("chat", `"missed"`)
	n.Push("meeting:1", `"new"`, "")
	events.Line()
	events.Expect("meeting:1", `"new"`)

	// The parameter of the polyfills has the same effect.
	lines := testkit.OpenStream(t, n.Public[0], "/v1/sub/meeting:1?lastEventId=0")
	if m := lines.Next(); !m.Gap {
		t.Fatalf("got %+v, want a gap notice", m)
	}
	n.Push("meeting:1", `"newest"`, "")
	lines.Expect("meeting:1", `"newest"`)

	// The node does not know what the client has missed in a key without messages.
	if m := testkit.OpenStream(t, n.Public[0], "/v1/sub/meeting:2?lastEventId=0").Next(); !m.Gap {
		t.Fatalf("got %+v, want a gap notice", m)
	}
}
