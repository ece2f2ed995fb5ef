package demo

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestPusherRepeatsALineOnlyForUnacknowledgedRooms(t *testing.T) {
	t.Parallel()
	responses := make(chan string, 2)
	responses <- `{"results":[{"id":"1-0","stored":true},{"error":{"code":"internal","message":"try again"}}]}`
	responses <- `{"results":[{"id":"1-0","stored":true,"duplicate":true}]}` // The client expects a result for each push.
	close(responses)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, <-responses) }))
	defer node.Close()
	p, err := newPusher(node.Listener.Addr().String(), [][]byte{[]byte("line")}, newPushTimes(2, 1))
	if err != nil {
		t.Fatal(err)
	}

	if _, err := p.push(t.Context(), 0); err == nil || !isOutcomeUnknown(err) || p.done.Load() != 0 {
		t.Fatalf("the first push gives %v and completes %d lines, want an unknown outcome", err, p.done.Load())
	}
	if duplicates, err := p.push(t.Context(), 0); duplicates != 1 || err != nil || p.done.Load() != 1 {
		t.Errorf("the second push gives %d, %v and completes %d lines, want one duplicate and one line", duplicates, err, p.done.Load())
	}
}
