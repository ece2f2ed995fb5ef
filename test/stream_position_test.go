package test

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
)

const eventStreamType = "text/event-stream"

func TestLinesResumeFromThePositionHeader(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	n.push("a", `"before"`, "")
	header := openStream(t, n.public[0], "/v1/sub?key=a&key=b").header.Get("Gopush-Position")
	a, b, ok := strings.Cut(header, ",")
	if !ok {
		t.Fatalf("Gopush-Position is %q, want one position for each key", header)
	}
	n.push("a", `"missed"`, "")
	openStream(t, n.public[0], "/v1/sub?key=a&key=b&after="+a+"&after="+b).expect("a", `"missed"`)
}

// A position that the node has never assigned is replaced. The client must not learn the new
// position before the gap notice, because the connection may break in between.
func TestEventsKeepAnUnknownPositionUntilTheGapNotice(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	n.push("a", "1", "")
	unknown := message.FormatID(message.MidAt(time.Now().Add(24 * time.Hour)))
	s := openStream(t, n.public[0], "/v1/sub?key=a&key=b", "Accept", eventStreamType, "Last-Event-ID", "0-0,"+unknown)
	if got := s.readStart(); got != "0-0,"+unknown {
		t.Fatalf("the stream starts at %s, want the requested position 0-0,%s", got, unknown)
	}
	line := s.line()
	for ; line != "event: gap"; line = s.line() {
		if strings.HasPrefix(line, "id: ") && !strings.HasSuffix(line, unknown) {
			t.Fatalf("got %q before the gap notice, want the position %s for b", line, unknown)
		}
	}
	s.next()
	if line = s.line(); !strings.HasPrefix(line, "id: ") || strings.HasSuffix(line, unknown) {
		t.Errorf("the gap notice ends with %q, want an ID with the new position", line)
	}
}

func TestRefusedEventStreamKeepsItsPosition(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--max-subscribers-per-key", "1")
	position := openStream(t, n.public[0], "/v1/sub/k", "Accept", eventStreamType).readStart()
	s := openStream(t, n.public[0], "/v1/sub/k", "Accept", eventStreamType, "Last-Event-ID", position)
	if got := s.readStart(); got != position {
		t.Errorf("the refused stream has the position %s, want %s", got, position)
	}
	s.expectLine("retry: 5000")
	s.expectLine("event: end")
}

func TestEventsResumeFromTheParametersOfPolyfills(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	n.push("k", `"seen"`, "")
	seen := n.history("k", "").Messages[0].ID
	for query, want := range map[string]string{
		"&lastEventId=" + seen:                         seen,
		"&lastEventId=&r=8135":                         "0-0",
		"&evs_preamble=2056&evs_last_event_id=" + seen: seen,
	} {
		if got := openStream(t, n.public[0], "/v1/sub/k?after=0"+query, "Accept", eventStreamType).readStart(); got != want {
			t.Errorf("with %s, the stream starts at %s, want %s", query, got, want)
		}
	}
	s := openStream(t, n.public[0], "/v1/sub/k?lastEventId=0-0", "Accept", eventStreamType, "Last-Event-ID", seen)
	if got := s.readStart(); got != seen {
		t.Errorf("the stream starts at %s, want the header's position %s", got, seen)
	}
}
