package clients

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

func TestLinesResumeFromThePositionHeader(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	n.Push("a", `"before"`, "")
	header := testkit.OpenStream(t, n.Public[0], "/v1/sub?key=a&key=b").Header.Get("Gopush-Position")
	a, b, ok := strings.Cut(header, ",")
	if !ok {
		t.Fatalf("Gopush-Position is %q, want one position for each key", header)
	}
	n.Push("a", `"missed"`, "")
	testkit.OpenStream(t, n.Public[0], "/v1/sub?key=a&key=b&after="+a+"&after="+b).Expect("a", `"missed"`)
}

// If a client resumes at a position that the node has never assigned, the node sends it a gap
// notice and a new position. The new position must not come first. Otherwise, if the connection
// broke in between, the client would resume from the new position and never learn of the gap.
func TestEventsKeepAnUnknownPositionUntilTheGapNotice(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	n.Push("a", "1", "")
	unknown := message.FormatID(message.IDAt(time.Now().Add(24 * time.Hour)))
	s := testkit.OpenStream(t, n.Public[0], "/v1/sub?key=a&key=b", "Accept", testkit.EventStreamType, "Last-Event-ID", "0-0,"+unknown)
	if got := s.ReadStart(); got != "0-0,"+unknown {
		t.Fatalf("the stream starts at %s, want the requested position 0-0,%s", got, unknown)
	}
	line := s.Line()
	for ; line != "event: gap"; line = s.Line() {
		if strings.HasPrefix(line, "id: ") && !strings.HasSuffix(line, unknown) {
			t.Fatalf("got %q before the gap notice, want the position %s for b", line, unknown)
		}
	}
	s.Next()
	line = s.Line()
	if !strings.HasPrefix(line, "id: ") || strings.HasSuffix(line, unknown) {
		t.Errorf("the gap notice ends with %q, want an ID with the new position", line)
	}
}

func TestRefusedEventStreamKeepsItsPosition(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-subscribers-per-key", "1")
	position := testkit.OpenStream(t, n.Public[0], "/v1/sub/k", "Accept", testkit.EventStreamType).ReadStart()
	s := testkit.OpenStream(t, n.Public[0], "/v1/sub/k", "Accept", testkit.EventStreamType, "Last-Event-ID", position)
	if got := s.ReadStart(); got != position {
		t.Errorf("the refused stream has the position %s, want %s", got, position)
	}
	s.ExpectLine("retry: 5000")
	s.ExpectLine("event: end")
}

func TestEventsResumeFromTheParametersOfPolyfills(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	n.Push("k", `"seen"`, "")
	seen := n.History("k", "").Messages[0].ID
	for query, want := range map[string]string{
		"&lastEventId=" + seen:                         seen,
		"&lastEventId=&r=8135":                         "0-0",
		"&_=1797964219429&stream=messages":             "0-0",
		"&evs_preamble=2056&evs_last_event_id=" + seen: seen,
	} {
		if got := testkit.OpenStream(t, n.Public[0], "/v1/sub/k?after=0"+query, "Accept", testkit.EventStreamType).ReadStart(); got != want {
			t.Errorf("with %s, the stream starts at %s, want %s", query, got, want)
		}
	}
	s := testkit.OpenStream(t, n.Public[0], "/v1/sub/k?lastEventId=0-0", "Accept", testkit.EventStreamType, "Last-Event-ID", seen)
	if got := s.ReadStart(); got != seen {
		t.Errorf("the stream starts at %s, want the header's position %s", got, seen)
	}
}

func TestRoutesIgnoreTheParameterOfJQuery(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", `[{"prefix":"room:","presence":"everybody"}]`)
	for _, url := range []string{n.PublicURL("/v1/presence/room:1"), n.AdminURL("/v1/keys/k/messages")} {
		if got := testkit.DoHTTP(t, "GET", url+"?_=1797964219429", ""); got.Status != 200 {
			t.Errorf("GET %s: %d %s", url, got.Status, got.Body)
		}
	}
}
